/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the files of link.h share. All of it is for the I/O thread.
 *
 *   link.c          the life of a link, and the end of its connection
 *   link_connect.c  connecting, HELLO and the login
 *   link_cluster.c  which cluster the nodes must belong to
 *   link_send.c     the queue, its windows, and writing
 *   link_receive.c  reading, and matching replies to requests
 *   link_bypass.c   a second connection, beside a slow response
 *   link_health.c   the failure detector
 *   link_lag.c      the comparison of a late node with the others
 *   link_distance.c the round trip to the node
 *   link_renewal.c  connecting again with a renewed certificate
 *
 * What runs for each request is within one file, or inline here.
 */
#ifndef KV_CLIENT_LINK_INSIDE_H
#define KV_CLIENT_LINK_INSIDE_H

#include "base/clock.h"
#include "client/link/link.h"
#include "proto/opcode.h"

enum {
	LINK_FAILURES_MAX = 5, /* in a row, until the link is paused */
	LINK_QUIET_MS = 5000,  /* without a byte from the node, until the connection is verified before use */
	LINK_INPUT_SIZE = 64 << 10,
	LINK_DEAD_PEER_MS = 10000, /* unacknowledged bytes until the kernel gives the connection up */
};

/* Sent requests that the node should answer soon. */
static inline size_t link_owed_count(const struct link *link) { return link->sent.count - link->polls; }

static inline void link_heard(struct link *link)
{
	link->suspect = false;
	link->pinged_us = link->owed_since_us = 0;
	link->heard_us = clock_mono_us();
}

static inline void link_mark_dirty(struct link *link)
{
	if (!ilink_is_linked(&link->dirty))
		ilist_push_back(&link->set->dirty, &link->dirty);
}

static inline uint64_t link_epoch(const struct link *link) { return link->set->map ? link->set->map->epoch : 0; }
static inline bool is_operation(const struct link_try *t) { return opcode_has(t->msg->opcode, IS_OPERATION); }
static inline bool is_strong(const struct link_try *t)
{
	return is_operation(t) && request_level(t->msg) == LEVEL_STRONG;
}
static inline bool is_poll(const struct link_try *t) { return opcode_has(t->msg->opcode, IS_POLL); }
static inline struct link_try *try_of(struct ilink *l)
{
	return l ? container_of(l, struct link_try, in_queue) : NULL;
}

static inline struct link_try *try_in_flight(struct ilink *l)
{
	return l ? container_of(l, struct link_try, in_flight) : NULL;
}

static inline void link_forget_sent(struct link *link, struct link_try *t)
{
	hmap_remove(&link->sent, &t->by_id);
	link->queue.in_flight[t->lane]--;
	if (is_poll(t)) {
		link->polls--;
	} else {
		struct link_try *next = try_in_flight(ilist_next(&link->in_flight, &t->in_flight));
		if (next)
			next->moved_us = MAX(next->moved_us, t->moved_us);
		ilist_remove(&t->in_flight);
	}
	if (is_operation(t))
		congestion_ended(&link->congestion, t->msg->request.value.size);
}

/* link.c */

/** A new link, which is aside and belongs to SET; NULL if there are LINKS_MAX. */
struct link *link_add(struct link_set *set, const char *address);

/** Back to IDLE without a word to anyone. */
void link_close(struct link *link);

/** The connection is over, or never came to be. Tells every request of this link, unless the name has another address to try. */
void link_break(struct link *link, enum kv_status status, const char *format, ...) PRINTF_LIKE(3, 4);

/** link_break for an error of the transport. */
void link_lose(struct link *link);

/** Tells the sent requests that no reply will come; link->why is the reason. */
void link_lose_sent(struct link *link, enum kv_status status);

/** The queued requests are routed again. */
void link_requeue(struct link *link);

/* link_connect.c */

/** Begins an attempt to connect, or dials its next address. The link is IDLE. */
void link_start(struct link *link);
void link_on_writable(void *arg);

/** The replies to HELLO, AUTH and MAP, which are borrowed. */
void link_welcome(struct link *link, struct reply *reply);
void link_take_login(struct link *link, const struct msg_auth *a);
void link_take_map(struct link *link, const struct msg *m);

/** Goes on from the node's HELLO, once no vote is awaited. */
void link_admit(struct link *link);

/** A wrong password is wrong at every node, so its requests end here. Other refusals leave them to other nodes. */
void link_refuse_queue(struct link *link);

/* link_cluster.c */

#define OTHER_CLUSTER_TEXT "%s belongs to another cluster"

bool link_is_of_other_cluster(const struct link *link, const struct uuid *cluster);

/** False if the HELLO of LINK shows a node of another cluster. The link is then broken, before any login. */
MUST_USE bool link_check_hello(struct link *link);

/** link_break for a node of another cluster. */
void link_reject(struct link *link, const char *format, ...) PRINTF_LIKE(2, 3);

/** LINK begins to connect; has its HELLO, and must wait for link_admit if this is true; has failed. */
void link_vote_prepare(struct link *link);
MUST_USE bool link_vote(struct link *link);
void link_vote_changed(struct link *link);

/* link_send.c */

/** Writes as much of the output as the socket takes. May break the link. */
void link_write(struct link *link);

/** T, which was sent, has ended. If it has passed others, the queue stays in order for as long as its bytes have delayed them (send_queue.h). */
void link_pay_back(struct link *link, const struct link_try *t, size_t response_size);

/* link_receive.c */

/** ARG is the link. */
void link_on_readable(void *arg);

/** The sent request with that ID; NULL if it was given up. */
struct link_try *link_find_sent(const struct link *link, uint64_t id);

/* link_bypass.c */

/** More of link->incoming has arrived, but not all. Other requests may leave the link. */
void link_watch_transfer(struct link *link);

/* link_distance.c */

/** The node has taken a step of the handshake. */
void link_note_reached(struct link *link);
void link_note_hello(struct link *link, const struct msg_hello *hello, usec_t took_us);
void link_note_response(struct link *link, usec_t took_us);

/** A response that no request waits for, which may be that to the last PING. */
void link_note_pong(struct link *link, uint64_t id);

/* ---- link_survey.c ---- */

/** An operation has completed, and operation_latency includes it. May start a survey, or keep one going. */
void link_survey_operation(struct link *link, usec_t now_us);

/** Pings a few healthy nodes, once since the comparison of EXCEPT began, and connects to more if too few are open. */
void link_survey_others(struct link *except, usec_t now_us);

/* link_lag.c */

/** LINK has requests in flight. */
void link_lag_watch(struct link *link, usec_t now_us);

/* link_renewal.c */

/** A link has opened. From now on, connections are replaced after the certificate in cert_file is renewed. */
void link_watch_renewal(struct link_set *set);

/* link_health.c */

/** A request is about to use LINK. If it has been quiet, starts to verify it and all others that have. */
void link_verify(struct link *link);

/** The end of a pause with jitter, whose length was doubled DOUBLINGS times. */
usec_t link_backoff_until_us(struct link *link, uint32_t doublings);
void link_pause(struct link *link, uint32_t doublings);
void link_note_failure(struct link *link);

/** The node has answered a PING with PONG. */
void link_note_quorum(struct link *link, const struct msg_result *pong);

/** A request was given up that had waited since SINCE_US. */
void link_note_silence(struct link *link, usec_t since_us);

#endif

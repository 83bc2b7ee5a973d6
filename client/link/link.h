/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The way to one node: at most one connection, on which many requests are under way at once, and the queue of those that
 * wait for it or for room in its window.
 *
 *   IDLE -> RESOLVING -> CONNECTING -> GREETING -> OPEN -> IDLE ...
 *
 * A link is made for each endpoint and each node of the map and lives as long as its set. It connects when a request is
 * queued. After LINK_FAILURES_MAX failures in a row (connecting, or answers that did not come) it is paused for 100 ms to
 * 2 s, doubled and with jitter: others are preferred until then. A node that says GOAWAY finishes what it has
 * (draining) and gets nothing new on that connection.
 *
 * A node that is paused or cut off breaks no connection, so the link also has a failure detector. It is suspect from the moment
 * that connecting failed, a request was given up, or the node has owed an answer for longer than link_patience_us without sending
 * a byte; and until the node sends one. Other links are preferred meanwhile. A request that passes it by triggers a probe, a PING
 * or a new connection, so no user's request is spent on finding out, and an idle client sends nothing
 * unless it has polls parked.
 *
 * A firewall may forget an idle connection. TCP keep-alive prevents or detects that. A connection that has been silent for
 * LINK_QUIET_MS is also verified with a PING when it is used again, and replaced if it fails that. Writes wait meanwhile, so they
 * do not end in doubt.
 *
 * A node that answers much later than the others lags (link_lag.c, snitch.h). link_health is the one verdict of all these.
 *
 * Operations also wait for the congestion window (congestion.h). While the node is overloaded, one whose caller has left too little
 * time for an answer is not sent, because it would only end in doubt. It times out here, and newer ones pass it.
 *
 * With a user configured, GREETING includes the login. A refused login is not tried again for a second, or for as long
 * as the node asks; meanwhile requests get the same refusal. A suspect link stays so until its login has succeeded.
 *
 * An attempt to connect dials every address of the name in turn, beginning with the one that worked last. When the default
 * connect_timeout_ms has passed, the link is overdue: its requests may go elsewhere, but the attempt goes on, because the node may
 * only be far away. A name look-up becomes overdue too, and takes as long as the resolver does.
 *
 * Owned by the I/O thread. Frames are written by link_flush. A link knows its owner only through struct link_events.
 */
#ifndef KV_CLIENT_LINK_H
#define KV_CLIENT_LINK_H

#include <stdatomic.h>

#include "base/buf.h"
#include "base/hmap.h"
#include "base/iheap.h"
#include "base/ilist.h"
#include "base/rng.h"
#include "client/link/congestion.h"
#include "client/link/latency.h"
#include "client/link/loop.h"
#include "client/link/send_queue.h"
#include "client/link/snitch.h"
#include "client/model/endpoint.h"
#include "client/model/options.h"
#include "client/model/reply.h"
#include "client/model/report.h"
#include "net/tls.h"

struct link;
struct link_set;

/** Something due at a time, in the heap of a link_set. */
struct timer {
	struct iheap_item item;
	void (*fire)(struct timer *timer);
};

/** One try of a request, as a link sees it. The submitter owns it, and sets the fields up to `lane`. */
struct link_try {
	const struct msg *msg;
	usec_t deadline_us;
	uint32_t timeout_ms;
	bool parks; /* the node may keep it, so its silence means nothing */
	bool writes;
	bool blocks_caller; /* so it has no order with others that do */
	bool keeps_place;   /* in the queue of an overloaded node */
	bool is_retry; /* it passes the first tries of its lane: replicas tell the outcome of a write only for seconds */
	enum send_lane lane;
	uint64_t number; /* in the order of submission */
	bool has_passed; /* an older request of another lane */
	size_t size;     /* of its frame */
	usec_t queued_us, sent_us;
	usec_t moved_us; /* when the try that was sent just before it got its result */
	struct ilink in_queue, in_flight;
	struct hmap_node by_id;
	uint64_t frame_start; /* offset in the link's output */
};

/** All but the first two may be called inside any function of a link. A try that they are given has left its link. */
struct link_events {
	/* Around each callback of the event loop. If `enter` returns false, the callback does nothing. */
	bool (*enter)(struct link_set *set);
	void (*leave)(struct link_set *set);
	/* Any message, before it is handled. The node made it after ASKED_US, which is 0 if that is unknown. */
	void (*received)(struct link *link, const struct msg *m, usec_t asked_us);
	void (*opened)(struct link *link, const struct msg_hello *hello, bool unexpected_node);
	/* Appends the frame of T with that id to OUT, and T is back on the link. False: its request has ended. */
	bool (*encode)(struct link_try *t, uint64_t id, struct buf *out);
	void (*answered)(struct link_try *t, struct reply *reply); /* takes the reference */
	/* No connection, or it ended. SENT: bytes of T may have reached the node. */
	void (*lost)(struct link_try *t, bool sent, enum kv_status status, const char *why);
	void (*refused)(struct link_try *t, enum kv_status status, const char *why); /* as every node would */
	void (*returned)(struct link_try *t); /* unsent or a read, and nothing has failed */
	/* Its node lags. T is still on the link, and no other try may be taken off. */
	void (*lags)(struct link_try *t);
	/* True if T, which is still on the link, loses nothing by going on through a second link to its node, and has a small response. */
	bool (*may_bypass)(struct link_try *t);
	/* Such a try is to go on through BYPASS. T is still on the link, and no other try may be taken off. */
	void (*bypass)(struct link_try *t, struct link *bypass);
};

/** The links of one client, and what they share with their owner, who sets the first five fields and fires the timers. */
struct link_set {
	const struct link_events *events;
	struct kv_config *config;
	struct client_loop loop;
	int wake_fd;                /* written to when a name look-up is done */
	const struct map_desc *map; /* NULL: none yet */
	struct rng rng;
	struct iheap timers;
	struct ilist dirty; /* links to flush */
	struct link *all[LINKS_MAX];
	uint32_t count;
	uint32_t endpoint_count; /* the first of `all` */
	struct client_counters counters;
	struct tls *tls;    /* NULL: connections are not encrypted */
	usec_t tls_read_us; /* when certificates were read again last */
	usec_t span_us; /* read-only: the longest round trip between nodes that one has reported; 0: one data centre */
	bool spread;    /* read-only: some nodes are distant, from each other or from this client */
	atomic_uint stretch_ms; /* read-only, on any thread: what distance adds to the default timeout */

	usec_t quorum_us; /* read-only: the latest link_quorum_us of all */
	usec_t quorums_asked_us;

	/* Private to link_cluster.c. */
	struct uuid cluster; /* read-only; zero: not known yet */
	struct timer vote_timer;
	usec_t vote_widen_us, vote_end_us; /* the latter is 0 unless a vote is running */

	/* Private to link_survey.c. */
	struct snitch_survey survey;
	struct timer survey_timer;

	/* Private to link_renewal.c. */
	struct timer renewal_timer;
	struct link *renewing; /* read-only: it sends nothing new for the moment; or NULL */
	usec_t renewing_until_us;
	uint32_t renewal_next; /* the link to look at first */
};

#define DISTANCE_UNKNOWN       USEC_NEVER
#define LINK_TRANSFER_SIZE_MIN (16u << 10) /* of a value whose bytes show progress */

/** Private to client/link/. It outlasts the connection until the next one is greeted. */
struct link_distance {
	usec_t fastest_us; /* of all responses; 0: none yet */
	usec_t reached_us; /* before that: from dialling to the node's last sign of life */
	usec_t span_us;    /* from its HELLO */
	uint64_t ping_id;  /* of the PING that is being timed */
	usec_t pinged_us;
	usec_t ponged_us, pong_took_us; /* of the last that was answered */
	uint32_t pings;                 /* answered, up to DISTANCE_SAMPLES */
	bool unanswered;                /* the last PING */
	bool measuring;                 /* each response to a PING triggers the next */
};

enum link_state { LINK_IDLE, LINK_RESOLVING, LINK_CONNECTING, LINK_GREETING, LINK_OPEN };

struct link {
	struct link_set *set;           /* read-only */
	char address[ADDRESS_SIZE_MAX]; /* read-only */
	uint32_t number;                /* read-only: its index in the set */
	bool aside;                     /* read-only: only for requests that name this address */
	bool is_bypass;    /* read-only: a second link to a node, which tells nothing about it (link_bypass.c) */
	struct link *twin; /* read-only: its bypass, or the link whose bypass it is; NULL: none */
	enum link_state state; /* read-only */
	bool draining;         /* read-only */
	struct ilink dirty;    /* in the set's list */
	node_id expected;      /* node of the map that should answer here, or NODE_NONE */
	struct uuid node;      /* read-only: who answered last; zero: nobody yet */
	uint32_t region;       /* of the node, by region_id, from its HELLO or the map; 0: none, or not known */
	char redis_address[ADDRESS_SIZE_MAX + 1]; /* read-only: of the node's Redis port; empty: none */
	uint64_t owner;                           /* read-only: the user of this connection, for request IDs */
	bool foreign; /* read-only: its last greeting came from a node of another cluster */

	bool overdue; /* read-only: it has been connecting for longer than connect_timeout_ms */

	/* Private. */
	struct send_queue queue;
	struct timer backlog_timer;
	struct hmap sent;
	struct ilist in_flight; /* those of `sent` that are no polls, oldest first */
	usec_t served_us;       /* when one of them last got its result */
	usec_t quorum_served_us; /* the same, without the eventual requests that have passed while a quorum was awaited */
	bool awaits_quorum; /* a strong request was sent since the last one got its result, and since the link was idle */
	usec_t quorum_us;  /* when the node answered its last PING, if it then had all quorums; otherwise 0 */
	usec_t unsound_us; /* when the node answered its last PING, if it then advised another node; otherwise 0 */
	usec_t bytes_moved_us;
	struct timer lag_timer;
	usec_t compared_us; /* when link_lag.c began to compare the node with others; 0: it does not */
	usec_t excused_us;  /* of the time since then, in which this client was held up itself */
	uint32_t polls;     /* among `sent`; they take no place in the window */
	uint32_t abandoned; /* sent, given up, and not yet answered; without polls */
	uint32_t window;
	struct congestion congestion;
	bool held_back;  /* the congestion window is what the queue waits for */
	usec_t moved_us; /* when a request left the queue last */
	uint64_t next_id;
	struct timer timer; /* while connecting or verifying */
	bool verifying;     /* it was quiet, and its PING is unanswered */
	bool timed_out;     /* read-only: its last attempt to connect met only silence */
	usec_t dialled_us;
	struct endpoint_lookup *lookup; /* goes on when the time to connect is over */
	struct endpoint_addresses addresses;
	uint32_t address_first; /* where an attempt begins: the one that worked last */
	uint32_t address_index; /* tried before in this attempt */
	bool dial_next;         /* IDLE between two addresses of one attempt */
	enum kv_status refusal; /* of an address of this attempt that had connected; `why` is its reason */
	struct reply *hello;    /* the node's, until the link opens */
	uint16_t
		awaited; /* GREETING: the opcode of the next reply. OP_HELLO with `hello` set: that of other endpoints */
	struct uuid cluster; /* of the last HELLO; zero: none, or the node is gone */
	bool summoned;       /* it was dialled for the present vote */
	bool witness;        /* and for nothing else */
	enum kv_status login_refusal;
	usec_t login_at_us; /* until then login_refusal holds; `why` is its reason */
	struct transport transport;
	struct loop_source source;
	struct buf output; /* not yet written: from output_done on */
	size_t output_done;
	uint64_t written_total; /* bytes of this connection that left */
	uint8_t *input;
	size_t input_size;
	struct reply *incoming; /* frame whose body is being read */
	size_t incoming_size;
	usec_t incoming_us;    /* when its first bytes came */
	usec_t watch_again_us; /* link_bypass.c does not look at `incoming` before */
	usec_t upload_checked_us;
	bool is_uploading; /* as of then */
	uint32_t failures;
	usec_t paused_until_us;
	bool suspect;
	bool probe_wanted;    /* with the next flush */
	usec_t probe_at_us;   /* no new connection as a probe before */
	usec_t pinged_us;     /* when the unanswered PING was sent; 0: there is none */
	usec_t owed_since_us; /* when the first request was sent after the last byte came; 0: none was */
	usec_t heard_us;      /* when the last byte came */
	struct link_distance distance;
	struct latency latency;
	struct latency operation_latency; /* of writes too */
	uint32_t operations;              /* that it is made of, up to a few */
	struct snitch snitch;
	char why[200]; /* why connecting failed last */
};

/** Reads the password and the certificates, and adds the endpoints. KV_IO, KV_REFUSED, KV_INVALID: nothing is left behind. */
enum kv_status link_set_init(struct link_set *set, struct kv_error *err);

/** In the child of a fork: drops all timers, and the survey that waited for one. */
void link_set_forget(struct link_set *set);

/** The link to that address, made if need be; NULL if there are LINKS_MAX. */
struct link *link_to_address(struct link_set *set, const char *address);

/** Closes and frees it; no request is on it any more. */
void link_free(struct link *link);

/** In the child of a fork. The socket's number is pointed at STAND_IN; with -1 it is closed. */
void link_disown(struct link *link, int stand_in);

/** After link_disown: back to IDLE, without touching its requests. */
void link_forget(struct link *link);

void link_submit(struct link *link, struct link_try *t);

/**
 * Takes T, queued or sent here, off the link. GAVE_UP: its turn or its answer did not come in time.
 * Calls no link_events, so no request ends under the caller.
 */
void link_remove(struct link *link, struct link_try *t, bool gave_up);

/** No request has left the queue of this open link since T began to wait in it. */
bool link_is_stuck(const struct link *link, const struct link_try *t);

/** The node of this open link owes an answer, and has sent no byte for LEAST_US and for longer than is usual. */
bool link_is_silent(const struct link *link, usec_t least_us, usec_t now_us);

/** True if the reply M shows that its node is working through its requests. */
bool link_reply_is_progress(const struct msg *m);

/** When the last such reply came; 0: never. */
static inline usec_t link_served_us(const struct link *link) { return link->served_us; }

/** The same for the requests that were ahead of T, which is on the link or has just left it. */
usec_t link_ahead_moved_us(const struct link *link, const struct link_try *t);

/** When a large value was last seen crossing the connection, in either direction. Responses wait behind it. */
static inline usec_t link_bytes_moved_us(const struct link *link) { return link->bytes_moved_us; }

/** The same for whatever a try on LINK can wait behind: a second link shares the wire with the response that it bypasses. */
static inline usec_t link_wire_moved_us(const struct link *link)
{
	return link->is_bypass ? MAX(link->bytes_moved_us, link->twin->bytes_moved_us) : link->bytes_moved_us;
}

/** How much of the response to T, which was sent, has arrived; 0 only if nothing has. */
uint32_t link_arrived_pct(const struct link *link, const struct link_try *t);

/** The whole size of the large response to a batch or a transaction that is arriving; 0 if none is. */
size_t link_arriving_batch_size(const struct link *link);

/** Asks the kernel whether one is leaving now. */
bool link_check_upload(struct link *link, usec_t now_us);

/**
 * True if the node reports a request that it has no time for as `busy`, and has not said since SINCE_US that another node could do better.
 * It says that in its answer to a PING, so whoever relies on this calls link_check.
 */
bool link_is_sound(const struct link *link, usec_t since_us);

/** When the node said that it reaches a quorum for every key; 0 if it has taken that back. A node with a late request is pinged again and again (link_lag.c). */
static inline usec_t link_quorum_us(const struct link *link) { return link->quorum_us; }

/** True if the node's last answer to a PING said that some key has no quorum. */
bool link_lacks_quorum(const struct link *link);

/** The same, in a cluster in which other keys have other replicas, and so may still have theirs. */
bool link_serves_only_some_keys(const struct link *link);

/** Pings the nodes that can say so, unless that was done a moment ago. */
void link_ask_quorums(struct link_set *set, usec_t now_us);

/** True once the node has completed a few operations of this client. */
bool link_is_established(const struct link *link);

/** True if the node is near and has little to do for this client, so that it starts a request within milliseconds. */
bool link_is_quick(const struct link *link, usec_t now_us);

/** Connects if there is need, moves what fits from the queue to the socket. For the links in `dirty`. */
void link_flush(struct link *link);

/**
 * True if MAP, from the node of LINK, is that of the client's cluster. Otherwise breaks the link.
 * It may decide which cluster that is, and then opens or breaks each link according to its HELLO, LINK included.
 */
MUST_USE bool link_check_map(struct link *link, const struct map_desc *map);

/** Says what LINK, which is not open, is waiting for. */
void link_describe_wait(const struct link *link, char *text, size_t room);

/** At least how long ago the kernel received the last bytes of the connection; 0 if that was only just now. */
usec_t link_unread_us(const struct link *link);

/** Goes on with a name look-up that may be done. */
void link_poll_lookup(struct link *link);

static inline void timer_set(struct link_set *set, struct timer *timer, usec_t at_us)
{
	iheap_set(&set->timers, &timer->item, at_us);
}

static inline void timer_clear(struct link_set *set, struct timer *timer)
{
	if (iheap_contains(&timer->item))
		iheap_remove(&set->timers, &timer->item);
}

/** Takes new requests now. */
static inline bool link_is_open(const struct link *link) { return link->state == LINK_OPEN && !link->draining; }

/** It was opened before the map came, which lists another node at its address. */
static inline bool link_has_stranger(const struct link *link)
{
	return link_is_open(link) && link->expected != NODE_NONE &&
	       !uuid_equal(&link->node, &link->set->map->nodes[link->expected].uuid);
}

/** The node was in a cluster when it greeted this client. */
static inline bool link_is_of_member(const struct link *link) { return !uuid_is_zero(&link->cluster); }

/** The node has reported a backlog lately. */
static inline bool link_is_overloaded(const struct link *link, usec_t now_us)
{
	return congestion_is_recent(&link->congestion, now_us);
}

/** From best to worst. */
enum link_health {
	LINK_HEALTHY,
	LINK_SLOW,    /* by a few milliseconds, perhaps only from where this client is */
	LINK_LATE,    /* it lags, or is suspect but has not missed a probe: perhaps only busy */
	LINK_FAILING, /* the last resort */
};

enum link_health link_health(const struct link *link, usec_t now_us);

/** The node is much slower than others. Unlike silence, that is never true of all. */
static inline bool link_lags(const struct link *link)
{
	return link_is_open(link) && link->snitch.grade == SNITCH_VERY_SLOW;
}

/** Not to be preferred at NOW_US. */
static inline bool link_is_paused(const struct link *link, usec_t now_us)
{
	return link_health(link, now_us) >= LINK_LATE;
}

/** A request passed this link by. If it is suspect and a probe is due, the next flush sends one. */
void link_probe(struct link *link, usec_t now_us);

/** For a parked poll: pings a node that has been silent. False once it has missed the ping. */
MUST_USE bool link_keep_alive(struct link *link, usec_t now_us);

/** How long the node may be silent before that is unusual. */
usec_t link_patience_us(const struct link *link);

/** The round trip to the node: 0 if it is below FAR_US or not confirmed, DISTANCE_UNKNOWN if the node has never responded. */
usec_t link_distance_us(const struct link *link);

/** Routing depends on the distance of this link. Connects or pings with the next flush, unless the distance is settled. */
void link_measure(struct link *link, usec_t now_us);

/** Pings the node of an open link with the next flush, unless a PING is unanswered. */
void link_check(struct link *link);

/** Like link_check, but also connects an idle link, unless that has failed a moment ago. */
void link_reach(struct link *link, usec_t now_us);

/** When the node sent its last byte. */
static inline usec_t link_heard_us(const struct link *link) { return link->heard_us; }

#endif

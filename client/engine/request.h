/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One request in flight, from submission to its one completion.
 *
 *   NEW -> READY -> QUEUED (on a link) -> SENT -> DONE
 *             \-> PARKED (until a newer map)   \-> PAUSED (before a retry) -> READY
 *
 * A write stays NEW while it waits for earlier writes of its keys (order.h). One that was sent behind others (chain.h) is BEHIND while its
 * next try, or its completion, waits for them.
 *
 * The submitter owns the memory, fills the public fields after request_init, and does not touch them until `done` runs:
 * exactly once, on the I/O thread, also on time-out and close; from inside `done` on the memory is the submitter's
 * again. In between everything belongs to the I/O thread. Events only record what happened and move the request to a list;
 * the engine's turn does the rest, so nothing here calls back into who called it.
 */
#ifndef KV_CLIENT_REQUEST_H
#define KV_CLIENT_REQUEST_H

#include <kv/client.h>

#include "client/engine/chain.h"
#include "client/engine/order.h"
#include "client/engine/progress.h"
#include "client/engine/session.h"
#include "client/link/link.h"
#include "proto/lanes.h"
#include "proto/retry.h"

struct engine;
struct request;

enum { POLL_AT_ONCE_MS = 1 }; /* park_ms of a poll that only learns whether a node serves it */

/* A write that is older may be too old for a repeat: replicas tell its outcome only for about ten seconds, whatever its timeout. */
#define REPEAT_AGE_US_MAX (2 * USEC_PER_SEC)

enum request_target {
	TARGET_KEY,     /* replicas of the partition of `key_hash`, then any node */
	TARGET_ROW,     /* replicas of `partition`, or a node that passes it on to them */
	TARGET_ANY,     /* any node */
	TARGET_NODE,    /* node `node` of the map */
	TARGET_ADDRESS, /* the node at `address` */
	TARGET_MAP,     /* nobody: ends when there is a cluster map */
	TARGET_CLOCK,   /* nobody: ends with rid and t0 when the cluster's clock is known */
};

enum request_phase {
	REQUEST_NEW,
	REQUEST_READY,
	REQUEST_QUEUED,
	REQUEST_SENT,
	REQUEST_PAUSED,
	REQUEST_PARKED,
	REQUEST_BEHIND,
	REQUEST_DONE,
};

struct answer {
	enum kv_status status;
	bool in_doubt;
	bool busy; /* as in msg_result */
	uint32_t retry_after_ms;
	struct slice message;
};

/** How a kind of request waits for a node, and takes its refusals. */
struct request_policy {
	bool budgeted; /* its outcomes count in the engine's retry budgets */
	usec_t (*attempt_end_us)(const struct request *r, usec_t now_us);
	void (*attempt_passed)(struct request *r); /* it is SENT, and that time has come */
	uint32_t (*node_deadline_ms)(const struct request *r, uint32_t left_ms); /* NULL: all that is left */
	void (*refused)(struct request *r, struct link *from, const struct answer *a);
};

extern const struct request_policy request_policy_usual;

struct request {
	/* Public: filled by the submitter, read by it from `done` on. */
	struct msg
		msg; /* id, epoch, deadline_ms, attempt and, unless given, rid and t0 are filled here when it is sent */
	enum request_target target;
	bool mapless; /* it has waited for a map, to find a near node, and goes on without */
	enum retry_safety safety;
	const struct request_policy *policy;
	uint32_t timeout_ms; /* 0: the client's default (progress.h) */
	bool shares_default; /* timeout_ms is a part of that default, or the default of its kind of call */
	bool blocks_caller;  /* it is the only request of a blocking call */
	bool could_hold;     /* the option may_hold applies to it, or would */
	bool increments;     /* its command adds to an integer */
	bool returns_items;  /* its command may have a reply that is too long for a record to keep */
	bool takes_items;    /* and what it returns cannot be read again, as after a pop */
	uint32_t tries_max;
	uint32_t delay_ms; /* it starts that much later */
	uint32_t park_ms;  /* a poll (long_poll.h): the part of the time-out for which a node may keep it */
	const atomic_bool *cancelled; /* a poll: see engine_cancel_polls; NULL: never */
	struct link *prefer;          /* go here first; cleared when used */
	struct reply *applied;        /* owned: the outcome, should the keeper not return the value; NULL: none */
	struct link *keeper;          /* has left the update in doubt, and so keeps what it returns; NULL: none */
	uint16_t partition;           /* TARGET_ROW */
	node_id node;                 /* TARGET_NODE */
	const char *address;          /* TARGET_ADDRESS; borrowed until done */
	uint64_t key_hash;            /* TARGET_KEY; for TARGET_CLOCK, see record_place_saved */
	uint32_t
		attempts_before; /* of a write whose rid and t0 are given; of a poll, its replies that had no room */
	bool id_given;           /* by the caller, so the write may have been sent before */
	usec_t limit_us;         /* of a poll: waiting for room ends by then; 0: never */
	struct kv_session *session; /* NULL: none; a reference, the submitter's to unref */
	uint8_t *session_token; /* NULL, or SESSION_ASK_SIZE bytes; the submitter's to free with that reference */
	uint32_t batch_size;    /* of the kv_mget, kv_mput or kv_mdel that it is part of; 0: none */
	uint64_t session_since; /* the answer is no older than what the session had seen at so many evictions */
	void (*done)(struct request *r);

	/* Public: the outcome. */
	struct kv_error error;
	struct reply *reply;    /* the last answer, with KV_OK always; the submitter's to unref */
	struct reply *timed;    /* the last other answer that had a timeline, or NULL; the submitter's to unref */
	struct link *served_by; /* of the last answer */
	uint32_t sent_count;    /* times it was sent */
	usec_t took_us;         /* from the last sending to its answer */

	/* Private to the I/O thread. */
	struct engine *engine;
	enum request_phase phase;
	struct ilink place;      /* in the list of its phase */
	struct ilink active;     /* in the engine's list of all */
	struct link_try on_link; /* while QUEUED or SENT */
	struct timer timer;      /* end of pause or attempt, or deadline */
	struct order_places order;
	struct chain_seat seat;
	bool keeps_answer;        /* `reply` is its outcome, which is reported after those of earlier members */
	struct link *at;          /* while QUEUED or SENT */
	struct request *hedge;    /* the copy of this read that is in flight, see hedge.h */
	bool hedged;              /* there was one, or this is one */
	bool known_large;         /* a sample has shown that a copy of this batch would gain no time */
	struct request *question; /* for the outcome of this write, see refused_retry.h */
	bool internal;            /* the engine's own, not submitted */
	usec_t attempt_end_us;    /* while QUEUED or SENT */
	usec_t late_us;           /* then a hedge or a roll call is due; USEC_NEVER: none is */
	usec_t began_us, deadline_us;
	struct progress progress;
	bool expired_in_line; /* its time was up when its turn came */
	uint32_t stretch_ms;  /* what the distance of the nodes has added to a default timeout so far */
	usec_t no_quorum_us; /* when a node refused it for lack of a quorum across regions, or in its own; 0: none did */
	usec_t refused_before_map_us; /* of such a refusal while the regions were unknown; 0: none is open */
	usec_t unready_us;            /* when it first found a node not ready; 0: never */
	usec_t roll_call_us;          /* when its last roll call began; 0: it had none */
	bool has_time;                /* rid and t0 are set */
	struct lane lane;             /* held while rid is made from it */
	bool maybe_applied;           /* a write that was sent once without a definite answer */
	bool answered_in_round;       /* some node answered since `tried` was last cleared */
	bool timed_out_in_round;      /* some attempt to connect met only silence since then */
	bool last_round;              /* it ends with its last answer once every node was tried */
	uint32_t tries;               /* answered attempts and rounds without a connection */
	uint32_t refused_count;       /* of sent_count: the tries that a node refused */
	uint32_t contentions;         /* answers that others were quicker */
	uint32_t detours;             /* nodes passed by, because they start, stop or lag */
	uint64_t tried[(LINKS_MAX + 63) / 64]; /* a link's number a bit: not again in this round */
};

/** Zeroes R and sets what each kind of request needs. */
void request_init(struct request *r, uint16_t opcode, enum request_target target, enum retry_safety safety,
		  void (*done)(struct request *r));

static inline bool request_is_write(const struct request *r) { return r->safety != RETRY_READ; }

/** True for a get, and for several that share a TXN. Those take no locks, so any node may serve them beside another. */
static inline bool request_is_get(const struct request *r)
{
	return r->msg.opcode == OP_GET || (r->msg.opcode == OP_TXN && r->msg.request.apart);
}

static inline bool request_is_poll(const struct request *r) { return r->park_ms > 0; }

static inline bool request_has_default_timeout(const struct request *r)
{
	return r->progress.kind == TIMEOUT_DEFAULT;
}

/** True if a key's record keeps the whole result of the write R for a retry. write_is_recoverable is the nodes' side of this. */
static inline bool request_is_recoverable(const struct request *r)
{
	const struct msg_update *u = &r->msg.request.update;
	return !u->want_old && u->action != UPDATE_INCR_FLOAT && !r->returns_items;
}

/** It waits for earlier writes. */
static inline bool request_is_in_line(const struct request *r)
{
	return r->phase == REQUEST_NEW || r->phase == REQUEST_BEHIND;
}

static inline bool request_may_be_held(const struct request *r)
{
	return (r->msg.opcode == OP_PUT || r->msg.opcode == OP_DEL) && r->msg.request.acks == ACKS_ANY;
}

/** It cannot go anywhere, or end, without a cluster map. */
static inline bool request_needs_map(const struct request *r)
{
	return r->target == TARGET_MAP || r->target == TARGET_CLOCK || r->target == TARGET_ROW ||
	       r->target == TARGET_NODE;
}

/** Names the write that R repeats or asks about. */
void request_set_id(struct request *r, const struct kv_write_id *id);

/** For a request that was not accepted: makes ERR (may be NULL) say so if it is in doubt all the same. */
void request_not_accepted(const struct request *r, struct kv_error *err);

/** The name of a write once it has a time; zero before, and for other requests. */
struct kv_write_id request_write_id(const struct request *r);

/** Begins: the engine has just taken it over. */
void request_start(struct request *r, struct engine *engine);

/** R has waited for earlier writes, and may go on now. */
void request_take_turn(struct request *r);

/** Finds a link for a READY request, or pauses, parks or ends it. */
void request_route(struct request *r);

/** LINK has opened after a login, or from far away. That is progress if R has waited for it. */
void request_note_opened(struct request *r, const struct link *link);

/** Sends R to LINK, which is open, if it is waiting for another one to open. */
void request_move_if_waiting(struct request *r, struct link *link);

/** Gives rid and t0 to a write once the cluster's clock is known. */
void request_assign_time(struct request *r);

static inline struct request *request_of(struct link_try *t) { return container_of(t, struct request, on_link); }

/* For struct link_events. */
MUST_USE bool request_encode(struct link_try *t, uint64_t id, struct buf *out);
void request_answered(struct link_try *t, struct reply *reply);
void request_lost(struct link_try *t, bool sent, enum kv_status status, const char *why);
void request_refused(struct link_try *t, enum kv_status status, const char *why);
void request_requeue(struct link_try *t);
void request_lags(struct link_try *t);
bool request_may_bypass(struct link_try *t);
void request_bypass(struct link_try *t, struct link *bypass);

/** For policies: R goes on at RESUME_US. */
void request_pause_until(struct request *r, usec_t resume_us);

/** For policies: R waits on its link until END_US, or until a hedge or a roll call is due. */
void request_wait_for_node(struct request *r, usec_t now_us, usec_t end_us);

/** When a try that is sent at NOW_US is given up. */
usec_t request_try_end_us(const struct request *r, usec_t now_us);

/** R does not go to LINK (may be NULL) or its twin again in this round. */
void request_mark_tried(struct request *r, const struct link *link);

/** Ends R, from any phase, with the outcome and the reply of its copy HEDGE. */
void request_adopt(struct request *r, struct request *hedge);

/** Ends R from any phase. in_doubt is added here if a write was sent. FORMAT makes the message. */
void request_fail(struct request *r, enum kv_status status, const char *format, ...) PRINTF_LIKE(3, 4);

#endif

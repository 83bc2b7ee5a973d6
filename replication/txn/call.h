/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A strong GET or a REWRITE that this core asks of a replica of the key, which may be this core or another one of this node.
 *
 * Both can be repeated safely. So a call is sent again, and to other replicas, until it has a final response, its deadline has
 * passed, or no replica reaches a quorum. After an error a REWRITE may still take effect.
 *
 * A command on a key goes to this node's own replica or the nearest one, which saves a hop. If it meets a rival there, the key counts as contended for a
 * while, and its commands go to its preferred coordinator, where all nodes' transactions wait in one queue.
 *
 * A command that meets a linked record (model/txn_record.h) aborts the parent's attempt, resolves the link by the parent's verdict, and
 * is sent again. So no REWRITE returns a linked record.
 *
 * The caller embeds a zeroed struct txn_call, and cancels it before freeing it. A call that is not under way can serve as a timer.
 */
#ifndef KV_REPLICATION_TXN_CALL_H
#define KV_REPLICATION_TXN_CALL_H

#include "replication/core/call.h"
#include "replication/model/rewrite.h"
#include "replication/txn/txns.h"

#define TXN_LATE_TEXT      "the deadline passed before the replicas of the transaction's keys confirmed"
#define TXN_PREEMPTED_TEXT "other transactions held one of the keys until the deadline; retry, or allow more time"

struct txn_call;
struct txn_detour;

/** Called once, never within the function that starts the call. RESULT is borrowed, and NULL for txn_call_sleep. */
typedef void txn_call_fn(struct node_core *core, struct txn_call *call, const struct msg_result *result);

/**
 * Limits the calls in flight that share it, so that a large transaction leaves room for others. The rest waits in order.
 *
 * Delay-based congestion control: a slow call halves the limit, and prompt ones raise it again. Otherwise the calls would queue
 * behind each other on a busy node until their tries time out, and the retries would add to the load.
 */
struct txn_window {
	struct ilist waiting; /* private, all */
	struct core_timer refill;
	uint32_t count, limit;
	uint32_t prompt; /* calls since the limit last changed */
	usec_t halved_us;
	size_t bytes;
};

static inline void txn_window_init(struct txn_window *window)
{
	*window = (struct txn_window){.limit = TXN_WINDOW_CALLS};
	ilist_init(&window->waiting);
}

/** Its calls have ended, or are cancelled. */
static inline void txn_window_release(struct node_core *core, struct txn_window *window)
{
	KV_ASSERT(window->count == 0 && ilist_is_empty(&window->waiting));
	timer_cancel(core, &window->refill);
}

/** What a call without a command asks for. */
enum call_plain {
	CALL_GET,
	CALL_CHECK,  /* a GET without the value */
	CALL_PEEK,   /* an eventual GET */
	CALL_DELETE, /* of a key that is never written again, so that a repeat does no harm */
};

struct txn_call {
	struct txn_window *window; /* set by the caller while the call is idle; NULL: none */
	bool lenient;         /* the same: time spent waiting for the window does not count towards the deadline */
	uint32_t stored_size; /* the same: of a large value that it reads, or stores again; 0: none is known */
	/* The rest is private. */
	struct ilink window_link;
	size_t window_bytes;       /* what it takes of the window; 0: nothing */
	struct txn_detour *detour; /* while a link is resolved */
	struct core_call request;  /* in flight */
	struct core_timer pause;   /* before the next one, or a check during a long one */
	txn_call_fn *done;
	uint32_t bucket;
	struct blob *key;     /* NULL: it only sleeps */
	struct blob *command; /* NULL: `plain` */
	enum call_plain plain;
	struct version expected; /* CALL_DELETE: its condition, if any */
	bool anywhere;           /* there are no rivals to meet at the key's preferred coordinator */
	bool queues;             /* it is a LOCK */
	bool nearby;             /* there may be, and the own replica is tried first */
	usec_t started_us, sent_us, deadline_us;
	uint32_t position; /* of the replica that was asked last */
	uint32_t avoided;  /* bits: replicas that failed */
	uint32_t failures, unavailable;
	bool preempted; /* the last response was KV_CONFLICT */
};

/* Each of these cancels what CALL was doing. KEY gets a reference of its own. */
void txn_call_get(struct node_core *core, struct txn_call *call, uint32_t bucket, struct blob *key,
		  usec_t deadline_us, txn_call_fn *done);
void txn_call_key(struct node_core *core, struct txn_call *call, uint32_t bucket, struct blob *key,
		  const struct rewrite *cmd, usec_t deadline_us, txn_call_fn *done);

void txn_call_plain(struct node_core *core, struct txn_call *call, enum call_plain plain, uint32_t bucket,
		    struct slice key, usec_t deadline_us, txn_call_fn *done);

/** Deletes KEY if it has the version EXPECTED. KV_CONDITION_FAILED may also mean that an earlier try has done so. */
void txn_call_delete_version(struct node_core *core, struct txn_call *call, uint32_t bucket, struct slice key,
			     struct version expected, usec_t deadline_us, txn_call_fn *done);

/** For the record of the transaction cmd->name. */
void txn_call_record(struct node_core *core, struct txn_call *call, const struct rewrite *cmd, usec_t deadline_us,
		     txn_call_fn *done);
void txn_call_get_record(struct node_core *core, struct txn_call *call, struct request_id rid, usec_t deadline_us,
			 txn_call_fn *done);
void txn_call_sleep(struct node_core *core, struct txn_call *call, usec_t until_us, txn_call_fn *done);
void txn_call_cancel(struct node_core *core, struct txn_call *call);

/** True if a command of this core has lately met a rival on KEY. */
bool txn_key_is_contended(const struct node_core *core, uint32_t bucket, struct slice key);
void txn_key_note_contention(struct node_core *core, uint32_t bucket, struct slice key);

static inline bool txn_call_awaits_window(const struct txn_call *call)
{
	return ilink_is_linked(&call->window_link);
}

static inline bool txn_call_succeeded(const struct msg_result *result)
{
	return result->status == KV_OK || result->status == KV_NOT_FOUND;
}

#endif

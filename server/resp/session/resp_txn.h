/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands that run as one OP_TXN, and the state of a connection between WATCH or MULTI and EXEC.
 *
 * A command adds steps and starts them. Its tasks then only hold its place in the order of each key, and the last one
 * to get its turn sends the transaction (resp_task.h). After MULTI a copy of each command is queued. EXEC runs the
 * copies, which yield their steps in place of tasks, sends all steps as one transaction, and lets each copy write its
 * reply from the results of its own steps. WATCH notes versions, which become conditions. If a queued command has
 * RESP_RUNS, its steps are not known beforehand, and EXEC is an optimistic run instead (resp_run.h).
 */
#ifndef KV_SERVER_RESP_TXN_H
#define KV_SERVER_RESP_TXN_H

#include "base/buf.h"
#include "proto/msg.h"

struct resp_call;
struct resp_session;

/** Takes one result for each step of the call. EXEC gets NULL if a watched key has changed. */
typedef void resp_take_fn(struct resp_call *call, const struct step_result *results);

/** The transaction of a call. Zero-initialised is none. */
struct resp_txn {
	struct buf steps;  /* of struct txn_step; they borrow from the call's arguments */
	struct buf stores; /* the same for resp_run_store, but their values are copies */
	resp_take_fn *take;
	/* With these no request is sent: the call is told when all its keys have their turn, and when its tasks have ended. */
	void (*take_turn)(struct resp_call *call), (*finish)(struct resp_call *call);
	uint32_t awaited; /* keys on which earlier commands are still at work */
	bool ended;
	bool may_split; /* each key could get a request of its own */
};

static inline struct msg_txn resp_txn_of(const struct buf *steps)
{
	return (struct msg_txn){.count = (uint32_t)(steps->size / sizeof(struct txn_step)),
				.steps = (const struct txn_step *)(const void *)steps->data};
}

static inline struct msg_txn resp_txn_steps(const struct resp_txn *txn) { return resp_txn_of(&txn->steps); }

void resp_txn_release(struct resp_txn *txn);

/** Appends STEP for KEY in the call's bucket. */
void resp_txn_add(struct resp_call *call, struct slice key, struct txn_step step);

/** The same for `stores`. */
void resp_txn_store(struct resp_call *call, struct slice key, struct txn_step step);

/** Runs the call's steps. Its plan, opcode and tasks are set. In a queued call, EXEC does that. */
void resp_txn_start(struct resp_call *call, resp_take_fn *take);

/** Runs the requests of resp_call_ask as a transaction if they can be one, or must. False: the tasks are to send them. */
MUST_USE bool resp_txn_try(struct resp_call *call);

/** Takes the result of the call's transaction, whose status is KV_OK or KV_CONDITION_FAILED. */
void resp_txn_answered(struct resp_call *call, const struct msg_result *result);

/** True if each key is to get a request of its own, now that the transaction was refused with STATUS. */
bool resp_txn_splits(const struct resp_call *call, enum kv_status status);

/** Fails the call with CODE and the reason, and returns false, unless the selected bucket has strong writes. */
MUST_USE bool resp_txn_check_bucket(struct resp_call *call, const char *code);

/* ---- cmd_multi.c ---- */

struct resp_multi;

/** Queues a copy of CALL, which came after MULTI, and replies QUEUED or fails it. */
void resp_multi_queue(struct resp_call *call);

/** A command after MULTI was refused, so EXEC will abort. */
void resp_multi_spoil(struct resp_session *s);

/** The part of the session's size that only EXEC or DISCARD can free: queued commands and watched keys. */
size_t resp_multi_size(const struct resp_session *s);

/** Forgets MULTI, its commands and the watched keys. */
void resp_multi_end(struct resp_session *s);

#endif

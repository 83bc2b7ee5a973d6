/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A command on keys as an operation of the engine.
 *
 * The command's function only describes it, so the same description serves the gate, and runs alone, in an EXEC or in a
 * script. Its plan may get results several times over, so it keeps its state in `tally` and `reply`, which are reset.
 */
#ifndef KV_SERVER_REDIS_STEPS_H
#define KV_SERVER_REDIS_STEPS_H

#include "server/redis/session/resp_call.h"

/** Describes CALL as one step of KIND for each of its keys, otherwise like call->step. Fails it for an invalid key or value. */
void resp_steps_for_keys(struct resp_call *call, enum step_kind kind, const struct resp_plan *plan);

/** The other way: append each STEP, for KEY in the call's bucket, and then end the list. Such steps are always atomic. */
void resp_steps_add(struct resp_call *call, struct slice key, struct txn_step step);
void resp_steps_end(struct resp_call *call, const struct resp_plan *plan);

/** Appends a STEP that has its bucket and its key. */
void resp_steps_add_in(struct resp_call *call, struct txn_step step);

/** Declares a key that a command which computes may read and change. */
extern const struct txn_step resp_step_changes;

/** Calls the function of CALL, which is queued or a script's, in the selected bucket. False if it has its reply already. */
bool resp_steps_describe(struct resp_call *call);

/** Why STEPS cannot be one transaction (static storage), or NULL. */
const char *resp_steps_flaw(const struct buf *steps);

/** Gives the operation of CALL, which has passed the gate, to the pipeline. The call ends with it. */
void resp_steps_submit(struct resp_call *call);

/** Evaluates it on VIEW at op->now, as resp_view_run does. */
enum resp_progress resp_steps_run(struct resp_op *op, struct resp_view *view);

/* Its events, for operations that are made of calls. */
struct txn_step resp_steps_at(struct resp_op *op, uint32_t index);
void resp_steps_rewind(struct resp_op *op);
void resp_steps_done(struct resp_op *op, const struct msg_result *failure);

static inline struct resp_call *resp_call_of_op(struct resp_op *op)
{
	return container_of(op, struct resp_call, op);
}

/** Counts SIZE more bytes of the replies of CALL, an EXEC or a script. Fails it beyond RESP_REPLIES_SIZE_MAX. */
void resp_steps_count_reply(struct resp_call *call, size_t size);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/** What op_update.c, the rounds of a ballot, and op_decide.c, what they lead to, share. */
#ifndef KV_REPLICATION_OP_UPDATE_INSIDE_H
#define KV_REPLICATION_OP_UPDATE_INSIDE_H

#include "replication/op/claim.h"
#include "replication/op/op.h"

/** A strong read that needs a ballot: it writes no value of its own. */
static inline bool update_is_read(const struct op *op) { return op->opcode == OP_GET; }

/** change_evaluate with this node's limits. A time to live starts now, since the ballot may have been promised long ago. */
MUST_USE static inline bool update_change(struct node_core *core, struct op *op, const struct record *m,
					  bool visible, uint64_t fence, struct change *ret)
{
	struct change_limits limits = {
		.fence = fence, .now_ms = hlc_ms(core_clock(core)), .value_size_max = core->config.value_size_max};
	if (!change_evaluate(op, m, visible, &limits, ret))
		return false;
	if (core->hooks.claim && ret->status == KV_OK &&
	    !op_claim(core, op,
		      op_key_bytes(op, !ret->tombstone, blob_slice(ret->value).size) -
			      op_key_bytes(op, visible, m->value_size)))
		*ret = (struct change){.status = KV_NO_SPACE, .text = QUOTA_FULL_TEXT};
	return true;
}

/** Next ballot after a while, unless no majority can be reached or time is up. */
void update_again(struct node_core *core, struct op *op);

/** M's life ends before the ballot: whoever says so must first make it so, for a lower ballot may have seen it alive. */
bool update_is_expired(const struct op *op, const struct record *m);

/** Gives R the content of M, for the ballot; a tombstone if M is absent or its life has ended. */
void update_fill_same(const struct op *op, const struct record *m, struct record *r);

/** The record that is to be written anew must be whole; asks for it, and returns false, if not. */
MUST_USE bool update_has_value(struct node_core *core, struct op *op, const struct record *m);

/** True if M is absent, or a majority holds it strongly. */
bool update_is_stable(const struct op *op, const struct record *m);

/** C is about to be sent as OP's attempt under VERSION. */
void update_note_attempt(struct node_core *core, struct op *op, const struct change *c, struct version version);

/** Has a majority accept, on top of M: with C the operation's own attempt (a failed C: M and that outcome), else M itself. */
void update_accept(struct node_core *core, struct op *op, const struct record *m, enum accept_kind kind,
		   const struct change *c);

/** A majority has promised: decides what follows. */
void update_evaluate(struct node_core *core, struct op *op);

/** Answers a read from what a majority holds at the ballot, or asks again if time decides otherwise. */
void update_answer_read(struct node_core *core, struct op *op);

/** Answers that the condition does not hold, with what is there instead. */
void update_answer_failed(struct node_core *core, struct op *op);

#endif

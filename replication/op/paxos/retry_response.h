/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The response to an UPDATE or a refused write, recalled for the attempt that took effect.
 *
 * For example, n1 commits an append and dies before it responds. The retry at n2 finds the request ID in the record, and responds
 * with the size that is stored beside it.
 *
 * The effective attempt need not be the last one, nor one of this coordinator, and a record keeps only 8 bytes of its
 * result. A previous value or a float does not always fit there, so the response comes from the first of these:
 *
 *   1. the coordinator's notes on its own attempts;
 *   2. the 8 bytes: a size, a sum, an integer reply, or whether the key existed together with a value of up to 7 bytes;
 *   3. the greatest record, if it still holds what the attempt wrote and that is also what it returns.
 *
 * If none has the value, the response says `lost`. Its status is always certain. Only the notes have the version and value that
 * a refusal found; without them, the library reads the key (client/engine/recheck.h).
 */
#ifndef KV_REPLICATION_RECALL_H
#define KV_REPLICATION_RECALL_H

#include "replication/op/op.h"

/** True if an attempt of OP with RESULT has a response that its record cannot give. The functions below take no other. */
static inline bool retry_response_covers(const struct op *op, uint64_t result)
{
	return op->opcode == OP_UPDATE || (result == RESULT_FAILED && op->opcode != OP_OUTCOME);
}

/** Notes the response to C, the attempt under op->version. The operation owns the notes until retry_response_release. */
void retry_response_note(struct node_core *core, struct op *op, const struct write_effect *c);
void retry_response_release(struct node_core *core, struct op *op);

/** Completes M, which has the status for RESULT, as the response to ATTEMPT. */
void retry_response_fill(struct node_core *core, const struct op *op, struct version attempt, uint64_t result,
			 struct msg *m);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The response to an UPDATE, recalled for the attempt that took effect.
 *
 * The effective attempt need not be the last one, nor one of this coordinator, and a record keeps only 8 bytes of its
 * result. A previous value or a float does not always fit there, so the response comes from the first of these:
 *
 *   1. the coordinator's notes on its own attempts;
 *   2. the 8 bytes: a size, a sum, or whether the key existed together with a value of up to 7 bytes;
 *   3. the greatest record, if it still holds what the attempt wrote and that is also what it returns.
 *
 * If none has the value, the response says `lost`. Its status is always certain.
 */
#ifndef KV_REPLICATION_RECALL_H
#define KV_REPLICATION_RECALL_H

#include "replication/op/op.h"

/** What a record keeps of a sum. The two lowest sums are taken by refusals, so they share a result with the third. */
static inline uint64_t recall_pack_sum(int64_t sum) { return (uint64_t)MAX(sum, RESULT_SUM_MIN); }

/** What a record keeps of a response that has VALUE, if EXISTS. VALUE is NULL if the client did not ask for it. */
uint64_t recall_pack_value(bool exists, const struct slice *value);

/** Notes the response to C, the attempt under op->version. The operation owns the notes until recall_release. */
void recall_note(struct node_core *core, struct op *op, const struct change *c);
void recall_release(struct node_core *core, struct op *op);

/** Completes M, which has the status for RESULT, as the response to ATTEMPT. */
void recall_fill(struct node_core *core, const struct op *op, struct version attempt, uint64_t result,
		 struct msg *m);

#endif

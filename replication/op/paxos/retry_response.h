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
 *   1. the coordinator's notes on its own attempts, also those of an earlier try that ran out of time;
 *   2. the 8 bytes: a size, a sum, an integer reply, a stream ID, a short float or small bit fields (packed_reply.h), or whether
 *      the key existed together with a value of up to 7 bytes;
 *   3. the reply that the attempt's coordinator has stored before it sent the attempt (txn/stored_reply.h), which becomes a note;
 *   4. the greatest record, if it still holds what the attempt wrote and that is also what it returns.
 *
 * If none has the value, the response says `lost`. Its status is always certain. Only the notes have the version and value that
 * a refusal found; without them, the library reads the key (client/engine/recheck.h).
 */
#ifndef KV_REPLICATION_OP_PAXOS_RETRY_RESPONSE_H
#define KV_REPLICATION_OP_PAXOS_RETRY_RESPONSE_H

#include "replication/op/op.h"

struct kept_responses;

/** The tag of a command that has changed nothing and replies 0. */
enum { PACKED_UNCHANGED = PACKED_INTEGER + 1 };

/** True if an attempt of OP with RESULT has a response that its record cannot give. The functions below take no other. */
static inline bool retry_response_covers(const struct op *op, uint64_t result)
{
	return op->opcode == OP_UPDATE || (result == RESULT_FAILED && op->opcode != OP_OUTCOME);
}

/** True if the response to a retry of OP may have to come from the key's value. The reply of a command never does. */
static inline bool retry_response_needs_value(const struct op *op)
{
	return op->write.update.action != UPDATE_COLLECTION && !write_is_recoverable(&op->write);
}

/** What the record keeps of C. For a command that has changed nothing and replies 0, that includes the reply. */
uint64_t retry_response_stored(const struct node_core *core, const struct op *op, const struct write_effect *c);

/** True if the stored RESULT of an attempt of OP lacks its reply. */
bool retry_response_is_omitted(const struct op *op, uint64_t result);

/** RESULT as it is stored if LATER attempts follow in its ballot. One that omits its reply has room to say so. */
uint64_t retry_response_combined(const struct op *op, uint64_t result, uint32_t later);

/** The ballot that has carried ATTEMPT, whose stored RESULT omits its reply. */
struct version retry_response_ballot(struct version attempt, uint64_t result);

/** The reply that has to be stored before the attempt under op->version is sent, or NULL. It is borrowed. */
struct blob *retry_response_to_store(const struct op *op);

/** True if OP has to look for the stored reply of ATTEMPT before it responds. */
bool retry_response_is_missing(const struct node_core *core, const struct op *op, struct version attempt,
			       uint64_t result);

/** That search has found VALUE, which is copied. NULL: no reply is stored. */
void retry_response_recalled(struct node_core *core, struct op *op, struct version attempt,
			     const struct slice *value);

/** True if the stored RESULT says so. OP is a retry of that write, or asks for its outcome. */
bool retry_response_is_unchanged(const struct op *op, uint64_t result);

/** Notes the response to C, the attempt under op->version. The operation owns the notes until retry_response_release. */
void retry_response_note(struct node_core *core, struct op *op, const struct write_effect *c);
void retry_response_release(struct node_core *core, struct op *op);

/** OP ends in doubt. The core takes over the notes that its retry could not do without, for as long as replicas remember attempts. */
void retry_response_keep(struct node_core *core, struct op *op);

/** Frees those that are too old at NOW_US, or beyond the limits. */
void retry_responses_sweep(struct kept_responses *kept, usec_t now_us);

/** Completes M, which has the status for RESULT, as the response to ATTEMPT. */
void retry_response_fill(struct node_core *core, const struct op *op, struct version attempt, uint64_t result,
			 struct msg *m);

/** M is another node's response to OP. Puts a lost value back if this core made the attempt, before its disk stalled for example. */
void retry_response_restore(struct node_core *core, const struct op *op, struct msg *m);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * OP_REWRITE: a ballot that applies a command of a transaction (model/rewrite.h) to the greatest record.
 *
 * It takes its turn and uses ballots promised ahead like any strong write, but it keeps no attempts: a command may be applied
 * twice. So every error leaves it in doubt, and the caller sends it again. op->write.value is the encoded command.
 */
#ifndef KV_REPLICATION_OP_REWRITE_H
#define KV_REPLICATION_OP_REWRITE_H

#include "replication/model/rewrite.h"
#include "replication/op/op.h"

/** Why the request R is invalid, or NULL. Static storage. */
const char *op_rewrite_flaw(const struct msg_request *r);

/** The command of OP, which is not answered yet. */
struct rewrite op_rewrite_command(const struct op *op);

/** Takes over OP and answers it. */
void op_rewrite_start(struct node_core *core, struct op *op);

/* For the rounds of the ballot (ballot.c). */

/** A majority has promised, and M is the greatest record. */
void op_rewrite_evaluate(struct node_core *core, struct op *op, const struct record *m);

/** True if the command changes BASE. Only that can be done under a ballot that was promised ahead. */
bool op_rewrite_changes(const struct op *op, const struct record *base);

/** Applies the command to R, which is about to be accepted. Its value then lies in op->paxos.made. */
void op_rewrite_fill(struct node_core *core, struct op *op, const struct record *base, struct record *r);

/**
 * Somebody waits for the turn of OP, which may be any operation. UNLOCK and FINISH let their writes wait for another fsync; a
 * read of the key makes the replicas sync now.
 */
void op_rewrite_hurry(struct node_core *core, struct op *op);

/** Answers from op->best, which a majority holds. */
void op_rewrite_answer(struct node_core *core, struct op *op);

#endif

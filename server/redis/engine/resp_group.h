/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The optimistic method: optimistic concurrency control with group commit (decision 0191).
 *
 * Operations are evaluated on a view (resp_view.h), and one request then checks the versions that were read and stores the
 * final values. After a conflict they start again. No lock is held meanwhile, and this node knows every reply before the
 * write can take effect, so no failover loses one.
 *
 * The problem: of the operations that read a hot key at the same time only one could commit. So the batches of a shard that
 * begin with the same key form a line. A group evaluates those that wait one after the other, and commits them together:
 * they all take effect at that instant, in that order. Those that arrive too late form the next attempt.
 *
 *   - A first attempt reads the nearest copy. After a conflict it reads strongly. After another, batches that can take
 *     locks leave, and the others claim the key (resp_claims.h). Programs wait for older claims before they run.
 *   - Waiting for an interpreter would limit a hot key. So all scripts start together, and one that has called as many commands
 *     as is usual is presumed to have ended. That is confirmed before the commit; otherwise the attempt is repeated.
 *   - An operation that is slow leaves the line with its batch, so that it delays no other connection.
 *     Only if its inputs are large does it claim them after a conflict, and renew the claims while it runs.
 *   - One that finds no memory (resp_room.h) leaves too. It drops its view, waits, and starts again.
 *   - If a commit is refused, as for a quota, its members are repeated in halves, so that only the one at fault fails.
 *   - If that one is too large and deletes keys, it leaves the line and runs with a deletion list (resp_deletions.h). Its attempts are
 *     long, so it claims a key after its first conflict, and renews the claim.
 *
 * The operations of a batch stay in one group and in their order. The engine owns the groups.
 */
#ifndef KV_SERVER_REDIS_GROUP_H
#define KV_SERVER_REDIS_GROUP_H

#include "server/redis/engine/resp_op.h"

#define RESP_GROUP_PROGRAMS 128u                 /* programs that share a commit */
#define RESP_GROUP_US       (20 * USEC_PER_MSEC) /* members start for this long after the first has ended, */
#define RESP_GROUP_COMMANDS                                                                                        \
	1024u /* or until they have run as many commands as an idle machine does in that time, */
#define RESP_GROUP_MAX_US (400 * USEC_PER_MSEC) /* but not for longer than this */

/** Takes COUNT operations from FIRST on. No event comes from inside this call. */
void resp_group_enter(struct resp_op *first, uint32_t count);

/** The program of OP can go on. It may have ended when this returns. Not from inside a core's reply. */
void resp_group_resume(struct resp_op *op);

/** OP is dropped. A commit that was sent goes on. */
void resp_group_leave(struct resp_op *op);

/** For resp_engine_release. */
void resp_group_free_all(struct resp_engine *e);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Attempts at optimistic runs (resp_run.h), and group commit for those on the same key.
 *
 * The problem: a rate limiter is one key. Of the runs that read it at the same time only one could commit, and each commit
 * takes a round trip and an fsync.
 *
 * So the runs of a shard that name the same first key form a line. A batch executes those that are waiting one after the
 * other on one view, and commits the view with one request: they all take effect at that instant, in that order. Runs
 * that arrive too late for that form the next batch.
 *
 *   - A first attempt reads the nearest copy, which is usually this node's. After a conflict it reads strongly, and then
 *     it claims the key (resp_claims.h).
 *   - Waiting for the interpreter would limit a hot key. So all scripts start together, and one that has called as many commands
 *     as is usual is presumed to have ended. That is confirmed before the commit; otherwise the attempt is repeated.
 *   - A script that is slow leaves the line, so that it delays nobody.
 *   - If a batch is refused, as for a quota, its runs are repeated one at a time, so that only the one at fault fails.
 *
 * A batch outlives the connections of its runs. For the shard's thread.
 */
#ifndef KV_SERVER_RESP_BATCH_H
#define KV_SERVER_RESP_BATCH_H

#include "server/resp/program/resp_program.h"

/** Takes RUN, and later ends its call's tasks, or postpones them if it strays. Allowed from inside a reply. */
void resp_batch_enter(struct resp_run *run);

/** RUN, which may be in no batch, is about to be freed. */
void resp_batch_leave(struct resp_run *run);

/** The shard's loop has ended, but is not yet released. NULL is allowed. */
void resp_batches_free(struct resp_batches *batches);

#endif

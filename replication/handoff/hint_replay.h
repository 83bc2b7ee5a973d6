/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Telling a node that is back what it missed: passes over the partitions of which it is owed something.
 *
 * A pass asks the target for credit, reads hints in pages and pushes them (replication/handoff/hint_push.h). Pages are
 * pipelined: the next one is read while the target commits those before it, across partitions too. After a partition's
 * hints come, if it is marked dirty, an exchange with the target, or all its records where there can be none: this node is no
 * replica any more, or exchanges keep failing. A tree that is not ready, here or there, is waited for.
 * What stays undelivered waits for the next pass.
 *
 * A pass for this node itself pushes nothing: it repairs the hinted keys, and exchanges marked partitions with the other replicas.
 */
#ifndef KV_REPLICATION_HINT_REPLAY_H
#define KV_REPLICATION_HINT_REPLAY_H

#include "replication/handoff/handoff_limits.h"
#include "replication/op/hints.h"

/** At start: counts the target's hints on disk. */
void hint_replay_count(struct node_core *core, struct hint_target *target);

/** Frees what passes hold; the targets are the caller's. */
void hint_replay_release(struct node_core *core);

void hint_replay_tick(struct node_core *core);

/** A push to the target has ended: goes on with the pass, if there is one. */
void hint_replay_continue(struct node_core *core, struct hint_target *target);

/** Sets the target down at the start of a partition; WHOLE: at its records, not its hints. */
void hint_replay_at(struct hint_target *target, uint32_t partition, bool whole);

/** Starts to read the next page of where the target stands, in PHASE. */
void hint_replay_read(struct node_core *core, struct hint_target *target, enum hint_phase phase);

/** ROW was the last that a page brought. */
void hint_replay_remember(struct hint_target *target, const struct disk_key *key);

#endif

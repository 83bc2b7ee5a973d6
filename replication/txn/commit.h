/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Two-phase locking for one transaction, or for a group of them (commit_queue.h).
 *
 * An attempt locks all keys at once, which also returns their values. It runs the steps on these, and proposes the response and
 * the writes to its record. That succeeds only if nobody has aborted the attempt, which proves that it still holds every lock. The
 * clients get their responses then, and the keys are rewritten afterwards (release.h). An aborted attempt is followed by another of the
 * same age, which takes over the locks that are left. So is one that yields to an older transaction (probe.h).
 *
 * If the steps lack pages of a large collection, these are loaded under the locks, where no flush can replace them, and the steps run again.
 *
 * The locks are journalled (locks/locks.h), or intents until the cluster is finalized (intent_locks.h). The record is the one that the
 * client has named, or a private one (private_record.h). The first may have other replicas than the keys, so nothing is proposed to it
 * before a quorum of them has responded.
 *
 * Two kinds of records leave the decision to that one (model/txn_record.h), and it is proposed only when all of them are linked:
 *
 *   - A group has a record of its own. Its members' records are linked while the keys are locked, so that a retry or TXN_OUTCOME
 *     elsewhere finds the group. A member whose link fails, or whose deadline passes, leaves before the steps run.
 *   - A large transaction links its parts (parts.h) once their writes are known. That takes one more round.
 *
 * A proposal goes on for a while after its clients were told of their doubt, so that its locks end in the usual way.
 *
 * A commit frees itself, and answers or passes on every transaction that it was given. If a group cannot lock, each member tries alone,
 * so that nobody fails for the keys of another.
 */
#ifndef KV_REPLICATION_TXN_COMMIT_H
#define KV_REPLICATION_TXN_COMMIT_H

#include "replication/txn/txn.h"

void commit_start_alone(struct node_core *core, struct txn *txn);

/** Empties WAITING, a list of struct txn: the first ones commit together, and the rest waits for them. */
void commit_start_group(struct node_core *core, struct ilist *waiting);

/** Leaves their transactions to txn_free_all. */
void commit_free_all(struct node_core *core);

/** The part of txns_broken_invariant (txn_invariants.h) that is about commits. */
const char *commits_broken_invariant(const struct node_core *core);

#endif

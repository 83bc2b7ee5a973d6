/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs the commands that may read a whole large collection, such as LREM and SUNIONSTORE, a slice at a time.
 *
 * The problem: a write or a transaction is evaluated within one step of the core, and such a command would stop its shard for seconds.
 *
 * The algorithm is memoization. A command that does not end within one slice keeps its progress and a copy of its inputs in the page
 * set, and its write counts as lacking pages. The loader (txn/page_load.h) runs the other slices. When the write is evaluated again on
 * the same inputs, it gets the stored result. A transaction's locks ensure that. A single write may find its key changed. It then runs
 * without a pause, so that it cannot starve, but passes over what it has searched in vain (collection/sieve.h).
 */
#ifndef KV_REPLICATION_MODEL_EVALUATION_H
#define KV_REPLICATION_MODEL_EVALUATION_H

#include "collection/command.h"
#include "replication/model/page_set.h"

/** Whether a command with FLAGS runs in slices, if its keys have a page set, a root and no drafts. */
static inline bool evaluation_is_sliced(uint32_t flags) { return flags & (COLL_SEARCHES | COLL_STORES); }

/** Runs the valid OPERAND on its KEY_COUNT KEYS, as coll_run does without an effort. False if it has to wait: see page_set_waits. */
MUST_USE bool evaluation_run(struct slice operand, uint32_t size_max, uint64_t now_ms, struct coll_key *keys,
			     uint32_t key_count, struct buf *out);

/** Rewinds SET, and runs the next slice of its `pending` evaluation. */
void evaluation_resume(struct page_set *set);

/** About how many bytes the evaluations of SET hold. */
size_t evaluation_memory(const struct page_set *set);

/** For page_set_release. */
void evaluation_free_all(struct page_set *set);

#endif

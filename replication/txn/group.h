/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The keys that the members of a group share, and what each member makes of them (commit_queue.h). Nothing here sends or stores anything.
 *
 * Each member sees what those before it wrote, and gets a version of its own for each key that it writes. These versions count up from
 * the ballot of the key's lock, in the low bits of the ID, and so stay below any later ballot. Only the last one is stored.
 */
#ifndef KV_REPLICATION_TXN_GROUP_H
#define KV_REPLICATION_TXN_GROUP_H

#include "replication/txn/txn.h"

/** How many transactions at the start of WAITING fit into one record: at least one. RET gets their keys; the caller releases it. */
uint32_t group_choose(const struct ilist *waiting, struct steps *ret);

/**
 * Runs TXN on SHARED, which is locked, and sets its response. The bytes that it writes and returns are added to *SIZE. False, and SHARED
 * stays as it is, if a quota refuses it.
 */
MUST_USE bool group_run(struct node_core *core, struct steps *shared, struct txn *txn, struct page_set *pages,
			size_t *size);

/** Appends the responses of MEMBERS, as the group's record keeps them. */
void group_append_responses(struct node_core *core, const struct ilist *members, struct buf *out);

#endif

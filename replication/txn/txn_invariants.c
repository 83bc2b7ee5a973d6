/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/txn_invariants.h"

#include "replication/txn/commit.h"

static const char *broken_in_txn(const struct txn *txn)
{
	uint32_t places = ilink_is_linked(&txn->queue_link) + call_is_running(&txn->delegation) +
			  (txn->snapshot || txn->batch_read);
	if (places > 1)
		return "a transaction is queued, delegated or read without locks, but only one of these";
	if (places == 0 && !txn->record.done && !iheap_contains(&txn->deadline.item))
		return "a transaction waits for something that will end it";
	if (txn->commit && txn->unconfirmed)
		return "a transaction locks only in confirmed buckets";
	if (txn->linking && (!txn->commit || !txn_has_own_record(txn)))
		return "only a member of a group that has a request ID links its record";
	return NULL;
}

const char *txns_broken_invariant(const struct node_core *core)
{
	const struct txns *all = core->txns;
	uint64_t count = 0, bytes = 0;
	for (struct ilink *l = ilist_first(&all->running); l; l = ilist_next(&all->running, l)) {
		const struct txn *txn = container_of(l, struct txn, link);
		const char *broken = broken_in_txn(txn);
		if (broken)
			return broken;
		count++;
		bytes += txn->size + txn->steps.found_size;
	}
	if (count != all->count || bytes > all->bytes)
		return "the limits count every transaction, and its values";
	return commits_broken_invariant(core);
}

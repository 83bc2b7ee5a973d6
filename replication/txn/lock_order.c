/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/lock_order.h"

enum { DELTA_PAGE_SHARE = 32 }; /* a collection below this part of a page goes into the record whole */

/* Giving up wastes the locks. So a transaction asks at most once, and for all of its keys. */
bool lock_order_has_room(struct node_core *core, const struct lock_order *order, size_t size, uint32_t pending)
{
	struct txn *txn = lock_order_first(order);
	core->txns->locked_size = (3 * core->txns->locked_size + size) / 4;

	/* It has had its turn, or has come here to wait for one busy key. */
	if (!txn || txn->room > 0 || txn->reserved_size > 0 || txn->from != NODE_NONE)
		return true;

	size_t found_size = order->keys->found_size + size;
	if (size == 0 || txn_has_room(core, txn, found_size))
		return true;

	txn->lacked_size = (uint32_t)MIN(found_size + size * pending, (size_t)VALUE_SIZE_MAX) * TXN_VALUE_COPIES;
	return false;
}

void lock_order_allow(struct lock_order *order, uint64_t size)
{
	struct txn *lone = order->is_group ? NULL : lock_order_first(order);
	if (!lone || !(lone->wishes & WISH_PATIENT))
		return;

	order->deadline_us += MIN(size * USEC_PER_SEC / TXN_BYTES_PER_SEC, DEADLINE_MAX_MS * USEC_PER_MSEC);
	lone->deadline_us = order->deadline_us;
}

void lock_order_note(const struct node_core *core, struct step_key *key, size_t size)
{
	const struct key_value *found = &key->now;
	KV_ASSERT(!key->base);

	key->found_bytes = found->exists ? (uint32_t)(key->key->size + size) : 0;

	/* A command usually leaves most of a collection as it is, whereas a string is replaced. */
	if (found->type != VALUE_STRING && blob_slice(found->value).size >= core_page_size(core) / DELTA_PAGE_SHARE)
		key->base = blob_ref(found->value);
}

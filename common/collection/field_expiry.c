/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/field_expiry.h"

uint64_t coll_first_expiry_ms(enum value_type type, struct slice value)
{
	struct coll_root root;
	if (!coll_has_expiry(type, value))
		return 0;
	if (coll_root_read(value, &root))
		return root.expiring.first_ms;

	uint64_t first_ms = 0;
	struct coll_item item;
	for (struct coll_iter it = coll_iter_of(type, value); coll_iter_next(&it, &item);) {
		if (first_ms == 0 || coll_item_has_expired(&item, first_ms))
			first_ms = item.expires_ms;
	}
	return first_ms;
}

uint64_t coll_lapse_ms(enum value_type type, struct slice value, uint64_t now_ms)
{
	struct coll_root root;
	if (!coll_has_expiry(type, value))
		return 0;
	if (coll_root_read(value, &root))
		return root.expiring.count == root.count && root.expiring.last_ms <= now_ms ? root.expiring.last_ms
											    : 0;

	uint64_t last_ms = 0;
	struct coll_iter it = coll_iter_of(type, value);
	for (struct coll_item item; coll_iter_next(&it, &item);) {
		if (!coll_item_has_expired(&item, now_ms))
			return 0;
		last_ms = MAX(last_ms, item.expires_ms);
	}
	return it.in.failed ? 0 : last_ms;
}

bool coll_live_fields(struct slice hash, uint64_t now_ms, bool keeps_times, struct buf *out)
{
	uint64_t first_ms = coll_first_expiry_ms(VALUE_HASH, hash),
		 lapse_ms = coll_lapse_ms(VALUE_HASH, hash, now_ms);
	if (lapse_ms != 0)
		now_ms = lapse_ms - 1;
	if (first_ms == 0 || (keeps_times && first_ms > now_ms))
		return false;

	size_t start = out->size;
	uint32_t count = 0;
	struct coll_iter it = coll_iter_of(VALUE_HASH, hash);
	coll_append_header(out, 0);
	for (struct coll_item item; coll_iter_next(&it, &item);) {
		if (coll_item_has_expired(&item, now_ms))
			continue;
		if (!keeps_times)
			item.expires_ms = 0;
		coll_append_to_value(out, start, VALUE_HASH, &item);
		count++;
	}
	if (it.in.failed) {
		out->size = start;
		return false;
	}
	KV_ASSERT(count > 0);
	store_le32(out->data + start + 1, count);
	return true;
}

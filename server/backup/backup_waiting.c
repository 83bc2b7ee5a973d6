/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/backup_waiting.h"

#include "proto/keyhash.h"
#include "replication/model/held_row.h"
#include "replication/replica/rescue.h"
#include "schema/stored.h"
#include "storage/keyspace.h"

_Static_assert(STORED_WAITING == (STORED_BIT(HELD) | STORED_BIT(RESCUE)), "each kind needs a reader here");

/** Keeps VALUE as the write of KEY, unless a later one is kept. */
static enum kv_status keep(struct backup_waiting *w, struct slice key, struct slice value)
{
	struct record found, kept;
	struct slice before;
	if (record_peek(value, &found) != KV_OK)
		return KV_CORRUPT;
	if (!omap_get(&w->rescues, key, &before) ||
	    (record_peek(before, &kept) == KV_OK && version_less(kept.org, found.org)))
		omap_set(&w->rescues, key, value);
	return KV_OK;
}

static enum kv_status read_rescued(struct backup_waiting *w, uint32_t partitions, struct slice first,
				   struct slice end)
{
	CLEANUP(buf_release) struct buf encoded = BUF_INIT;
	struct store_row row;
	enum kv_status status = store_scan_open(w->store, STORE_META, slice_str(META_PREFIX(META_RESCUE)),
						slice_str(META_END(META_RESCUE)), &w->scan);
	while (status == KV_OK && store_scan_next(w->store, w->scan, &row, &status)) {
		struct keyspace_key key = {0};
		if (!rescue_row_parse(row.key, &key.bucket, &key.key))
			return KV_CORRUPT;
		key.partition = hash_partition(key_hash(key.key), partitions);
		key.leaf = hash_leaf(key_hash(key.key), partitions);
		buf_clear(&encoded);
		keyspace_data_key(&encoded, &key);
		if (slice_compare(buf_slice(&encoded), first) >= 0 &&
		    (end.size == 0 || slice_compare(buf_slice(&encoded), end) < 0))
			status = keep(w, buf_slice(&encoded), row.value);
	}
	store_scan_close(w->store, TAKE_PTR(w->scan));
	return status;
}

static enum kv_status read_one_held(struct backup_waiting *w)
{
	struct store_row row;
	struct held_row held;
	enum kv_status status = KV_OK;
	buf_clear(&w->next_key);
	buf_clear(&w->next_value);
	if (!store_scan_next(w->store, w->scan, &row, &status))
		return status;
	if (!held_row_parse(row.key, &held))
		return KV_CORRUPT;
	const struct keyspace_key key = {
		.partition = held.partition, .leaf = held.leaf, .bucket = held.bucket, .key = held.key};
	keyspace_data_key(&w->next_key, &key);
	buf_append_slice(&w->next_value, row.value);
	w->next_partition = held.partition;
	return KV_OK;
}

enum kv_status backup_waiting_open(struct backup_waiting *w, struct store *store, uint32_t partitions,
				   struct slice first, struct slice end)
{
	CLEANUP(buf_release) struct buf first_name = BUF_INIT, end_name = BUF_INIT;
	buf_append_str(&first_name, META_PREFIX(META_HELD));
	buf_append_slice(&first_name, first);
	buf_append_str(&end_name, end.size > 0 ? META_PREFIX(META_HELD) : META_END(META_HELD));
	buf_append_slice(&end_name, end);
	*w = (struct backup_waiting){.store = store};
	omap_init(&w->rescues, /* seed= */ 0);
	enum kv_status status = read_rescued(w, partitions, first, end);
	if (status == KV_OK)
		status = store_scan_open(store, STORE_META, buf_slice(&first_name), buf_slice(&end_name), &w->scan);
	if (status == KV_OK)
		status = read_one_held(w);
	return status == KV_OK ? backup_waiting_next(w) : status;
}

/** A partition without an intact summary has no known lead. */
static enum kv_status take_held(struct backup_waiting *w)
{
	CLEANUP(buf_release) struct buf stored = BUF_INIT;
	uint8_t name[HELD_SUM_NAME_SIZE];
	struct held_sum sum;
	struct slice charges;
	enum kv_status status = store_get(w->store, STORE_META, held_sum_name(w->next_partition, name),
					  /* cache_only= */ false, &stored);
	if (status != KV_OK && status != KV_NOT_FOUND)
		return status;
	if (!held_sum_decode(buf_slice(&stored), &sum, &charges))
		sum = (struct held_sum){0};
	buf_clear(&w->held_value);
	buf_append_slice(&w->held_value, buf_slice(&w->next_value));
	if (!held_entry_decode(buf_slice(&w->held_value), &w->held))
		return KV_CORRUPT;
	w->lead = sum.lead;
	return read_one_held(w);
}

enum kv_status backup_waiting_next(struct backup_waiting *w)
{
	struct omap_row first;
	const struct slice held_key = buf_slice(&w->next_key);
	bool is_rescued = omap_seek(&w->rescues, slice_str(""), /* after= */ false, &first) &&
			  (held_key.size == 0 || slice_compare(first.key, held_key) <= 0);
	w->rescued = (struct record){0};
	w->held.count = 0;
	buf_clear(&w->key);
	buf_append_slice(&w->key, is_rescued ? first.key : held_key);
	if (is_rescued) {
		buf_clear(&w->rescued_value);
		buf_append_slice(&w->rescued_value, first.value); /* aligned, as a record is read */
		bool removed = omap_remove(&w->rescues, buf_slice(&w->key));
		KV_ASSERT(removed);
		if (record_decode(buf_slice(&w->rescued_value), &w->rescued) != KV_OK)
			return KV_CORRUPT;
	}
	return held_key.size > 0 && slice_equal(buf_slice(&w->key), held_key) ? take_held(w) : KV_OK;
}

void backup_waiting_release(struct backup_waiting *w)
{
	if (w->scan)
		store_scan_close(w->store, w->scan);
	omap_release(&w->rescues);
	buf_release(&w->key);
	buf_release(&w->next_key);
	buf_release(&w->next_value);
	buf_release(&w->rescued_value);
	buf_release(&w->held_value);
	*w = (struct backup_waiting){0};
}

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
	if (!omap_get(&w->ahead, key, &before) ||
	    (record_peek(before, &kept) == KV_OK && version_less(kept.org, found.org)))
		omap_set(&w->ahead, key, value);
	return KV_OK;
}

static enum kv_status read_rescued(struct backup_waiting *w, uint32_t partitions)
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
	buf_clear(&w->held_key);
	if (!store_scan_next(w->store, w->scan, &row, &status))
		return status;
	if (!held_row_parse(row.key, &held))
		return KV_CORRUPT;
	const struct keyspace_key key = {
		.partition = held.partition, .leaf = held.leaf, .bucket = held.bucket, .key = held.key};
	keyspace_data_key(&w->held_key, &key);
	return keep(w, buf_slice(&w->held_key), row.value);
}

enum kv_status backup_waiting_open(struct backup_waiting *w, struct store *store, uint32_t partitions)
{
	*w = (struct backup_waiting){.store = store};
	omap_init(&w->ahead, /* seed= */ 0);
	enum kv_status status = read_rescued(w, partitions);
	if (status == KV_OK)
		status = store_scan_open(store, STORE_META, slice_str(META_PREFIX(META_HELD)),
					 slice_str(META_END(META_HELD)), &w->scan);
	if (status == KV_OK)
		status = read_one_held(w);
	return status == KV_OK ? backup_waiting_next(w) : status;
}

enum kv_status backup_waiting_next(struct backup_waiting *w)
{
	struct omap_row first;
	buf_clear(&w->key);
	buf_clear(&w->value);
	if (!omap_seek(&w->ahead, slice_str(""), /* after= */ false, &first))
		return KV_OK;
	buf_append_slice(&w->key, first.key);
	buf_append_slice(&w->value, first.value); /* aligned, as a record is read */
	bool removed = omap_remove(&w->ahead, buf_slice(&w->key));
	KV_ASSERT(removed);
	if (record_decode(buf_slice(&w->value), &w->record) != KV_OK)
		return KV_CORRUPT;
	return slice_equal(buf_slice(&w->key), buf_slice(&w->held_key)) ? read_one_held(w) : KV_OK;
}

void backup_waiting_release(struct backup_waiting *w)
{
	if (w->scan)
		store_scan_close(w->store, w->scan);
	omap_release(&w->ahead);
	buf_release(&w->key);
	buf_release(&w->held_key);
	buf_release(&w->value);
	*w = (struct backup_waiting){0};
}

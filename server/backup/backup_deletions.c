/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/backup_deletions.h"

#include "proto/keyhash.h"
#include "replication/model/cluster_map.h"
#include "replication/model/deletion_list.h"

struct backup_deletions_entry {
	struct hmap_node node;
	struct deletion deletion;
};

bool backup_deletions_cover(const struct backup_deletions *d, uint32_t bucket, struct slice key,
			    struct version origin)
{
	struct hmap_node *node = d->keys.count > 0 ? hmap_first_same(&d->keys, hash64_seeded(key, bucket)) : NULL;
	for (; node; node = hmap_next_same(node)) {
		const struct deletion *found = &container_of(node, struct backup_deletions_entry, node)->deletion;
		if (found->bucket == bucket && slice_equal(found->key, key) &&
		    deletion_covers(found->newest, origin))
			return true;
	}
	return false;
}

static void add_chunk(struct backup_deletions *d, struct slice chunk, hlc_t cutoff)
{
	struct reader in = reader_of(chunk);
	for (struct deletion deletion; deletion_take(&in, cutoff, &deletion);) {
		if (backup_deletions_cover(d, deletion.bucket, deletion.key, deletion.newest))
			continue; /* each replica of the head leads here */
		struct backup_deletions_entry *e = arena_alloc(&d->arena, sizeof *e);
		deletion.key = arena_copy(&d->arena, deletion.key);
		KV_ASSERT(e && deletion.key.data);
		e->deletion = deletion;
		hmap_add(&d->keys, &e->node, hash64_seeded(deletion.key, deletion.bucket));
	}
}

static enum kv_status add_list(struct backup_deletions *d, const struct backup_source *sources, size_t count,
			       struct deletion_name name, struct error *err)
{
	struct deletion_head head = {0};
	for (uint32_t number = DELETION_HEAD; number <= head.chunk_count; number++) {
		CLEANUP(buf_release) struct buf value = BUF_INIT;
		uint8_t key[DELETION_KEY_SIZE];
		enum kv_status status = backup_merge_read(sources, count, deletion_key_bucket(name, number),
							  deletion_key_make(name, number, key), &value, err);
		if (number == DELETION_HEAD)
			head = deletion_head_decode(buf_slice(&value));
		if (status != KV_OK || head.cutoff == 0)
			return status;
		if (number != DELETION_HEAD)
			add_chunk(d, buf_slice(&value), head.cutoff);
	}
	return KV_OK;
}

/** It does nothing unless ROW_KEY is that of a head. */
static enum kv_status add_list_at(struct backup_deletions *d, const struct backup_source *sources, size_t count,
				  struct slice row_key, struct error *err)
{
	struct keyspace_key key;
	struct deletion_name name;
	uint32_t number;

	if (!keyspace_data_parse(row_key, &key) || !deletion_key_parse(key.bucket, key.key, &name, &number) ||
	    number != DELETION_HEAD)
		return KV_OK;
	return add_list(d, sources, count, name, err);
}

/** Adds the lists whose heads are in one leaf. */
static enum kv_status load_leaf(struct backup_deletions *d, const struct backup_source *sources, size_t count,
				uint16_t partition, uint16_t leaf, struct error *err)
{
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT;
	enum kv_status status = KV_OK;
	keyspace_leaf_range(partition, leaf, &first, &end);
	for (const struct backup_source *s = sources; s != sources + count && status == KV_OK; s++) {
		struct store_scan *scan = NULL;
		enum kv_status read =
			store_scan_open(s->store, STORE_DATA, buf_slice(&first), buf_slice(&end), &scan);
		for (struct store_row row;
		     read == KV_OK && status == KV_OK && store_scan_next(s->store, scan, &row, &read);)
			status = add_list_at(d, sources, count, row.key, err);
		store_scan_close(s->store, scan);

		/* A head may be only in the record of the transaction that has created it. */
		const struct backup_lock_range locks =
			backup_locks_between(&s->locks, buf_slice(&first), buf_slice(&end));
		for (const struct backup_lock *lock = locks.first; lock != locks.end && status == KV_OK; lock++)
			status = add_list_at(d, sources, count, lock->row_key, err);

		if (read != KV_OK)
			status = error_set(err, read, "cannot read %.120s: %s", s->name, status_text(read));
	}
	return status;
}

enum kv_status backup_deletions_load(struct backup_deletions *d, const struct backup_source *sources, size_t count,
				     struct error *err)
{
	uint64_t hash = key_hash(slice_str(DELETION_HEAD_PREFIX));
	uint32_t partitions = sources->map->desc.partitions;
	d->arena = ARENA_INIT(SIZE_MAX);
	enum kv_status status =
		load_leaf(d, sources, count, hash_partition(hash, partitions), hash_leaf(hash, partitions), err);
	for (uint32_t partition = 0; partition < partitions && status == KV_OK; partition++)
		status = load_leaf(d, sources, count, (uint16_t)partition, DELETION_LEAF, err);
	return status;
}

void backup_deletions_release(struct backup_deletions *d)
{
	hmap_release(&d->keys);
	arena_release(&d->arena);
}

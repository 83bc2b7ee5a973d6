/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/cluster/plant.h"

#include "base/hash.h"
#include "proto/codec.h"
#include "replication/model/record.h"
#include "schema/stored.h"
#include "storage/keyspace.h"
#include "storage/store_rocks.h"
#include "tests/cluster/harness.h"

static struct store *open_store(const struct process *p)
{
	char path[PROCESS_PATH_MAX + 8];
	struct store *store;
	struct error err;
	KV_ASSERT(p->pid == 0);
	snprintf(path, sizeof path, "%s/store", p->data_dir);
	if (store_rocks_open(&(struct rocks_config){.path = path}, &store, &err) != KV_OK)
		fail_msg("%s: %s", path, err.message);
	return store;
}

static void take_away(struct store *store, struct slice key)
{
	const struct store_op op = {.table = STORE_DATA, .remove = true, .key = key};
	assert_int_equal(store_write(store, &op, 1, /* sync: */ true), KV_OK);
}

/** An eventual write of before, as it would be here if the newer one had never come. */
static void make_older(struct store *store, struct slice key, struct slice stored)
{
	static const char value[] = "older";
	struct record now, before = {0};
	assert_int_equal(record_peek(stored, &now), KV_OK);
	before.ver = before.org = (struct version){.hlc = now.ver.hlc - 1000, .id = now.ver.id};
	before.has_value = true;
	before.value = slice_of(value, sizeof value - 1);
	before.value_hash = hash64(before.value);
	struct blob *blob = record_encode(&before);
	assert_non_null(blob);
	const struct store_op op = {.table = STORE_DATA, .key = key, .value = blob_slice(blob)};
	assert_int_equal(store_write(store, &op, 1, /* sync: */ true), KV_OK);
	blob_unref(blob);
}

/** Trees that were changing are then built from the records, and the next scrub is due. */
static void lose_journals_and_scrub(struct store *store)
{
	static const uint8_t first = KEYSPACE_JOURNAL, end = KEYSPACE_JOURNAL + 1;
	assert_int_equal(store_remove_range(store, STORE_TREE, slice_of(&first, 1), slice_of(&end, 1)), KV_OK);
	assert_int_equal(store_remove_range(store, STORE_META, slice_str(META_PREFIX(META_SCRUB)),
					    slice_str(META_END(META_SCRUB))),
			 KV_OK);
}

void plant_differences(const struct process *p, const struct fill *f, unsigned count)
{
	static const struct slice all = {NULL, 0};
	struct store *store = open_store(p);
	struct store_scan *scan;
	struct store_row row;
	enum kv_status status;
	unsigned planted = 0, seen = 0;
	assert_int_equal(store_scan_open(store, STORE_DATA, all, all, &scan), KV_OK);
	while (planted < 2 * count && store_scan_next(store, scan, &row, &status)) {
		struct keyspace_key key;
		assert_true(keyspace_data_parse(row.key, &key));
		/* Not all in a few partitions. */
		if (key.key.size <= strlen(f->prefix) || memcmp(key.key.data, f->prefix, strlen(f->prefix)) != 0 ||
		    seen++ % MAX(f->count / (3 * count), 1u) != 0)
			continue;
		if (planted++ % 2)
			make_older(store, row.key, row.value);
		else
			take_away(store, row.key);
	}
	store_scan_close(store, scan);
	lose_journals_and_scrub(store);
	store_close(store);
	assert_int_equal(planted, 2 * count);
}

void plant_feature_level(const struct process *p, uint64_t level)
{
	CLEANUP(buf_release) struct buf stored = BUF_INIT, planted = BUF_INIT;
	struct store *store = open_store(p);
	assert_int_equal(store_get(store, STORE_META, slice_str(META_MAP), /* cache_only: */ false, &stored),
			 KV_OK);

	CLEANUP(arena_release) struct arena arena = ARENA_INIT(codec_arena_max(stored.size));
	struct map_desc map;
	assert_int_equal(codec_map_decode(buf_slice(&stored), &arena, &map), KV_OK);
	map.feature_level = level;
	assert_int_equal(codec_map_encode(&map, &planted), KV_OK);

	const struct store_op op = {.table = STORE_META, .key = slice_str(META_MAP), .value = buf_slice(&planted)};
	assert_int_equal(store_write(store, &op, 1, /* sync: */ true), KV_OK);
	store_close(store);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/tree_store.h"

#include "replication/core/actions.h"
#include "replication/index/unfinished_row.h"
#include "replication/tree/tree_journal.h"
#include "server/disk/diskkey.h"
#include "server/disk/lock_replay.h"
#include "server/disk/unfinished_replay.h"

struct tree_store {
	struct store *store;
	enum kv_status status; /* the first failure, after which the store is left alone */
	struct actions memory; /* of the rows or puts of one call */
	struct disk_row *rows;
	uint32_t count;
	bool damaged;
};

static void take_row(void *owner, const struct store_row *row)
{
	struct tree_store *s = owner;
	struct disk_row *to = &s->rows[s->count++];
	s->damaged |= !diskkey_decode(DISK_TREE, row->key, &to->key);
	to->value = actions_copy_slice(&s->memory, row->value);
}

static uint32_t read_tree(void *owner, uint16_t partition, const struct disk_row **ret_rows)
{
	struct tree_store *s = owner;
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT;
	keyspace_data_range(partition, &first, &end);
	const struct row_read query = {.table = STORE_TREE,
				       .first = buf_slice(&first),
				       .end = buf_slice(&end),
				       .filter = &(struct row_filter){0},
				       .rows_max = LEAVES_PER_PARTITION,
				       .bytes_max = SCAN_SIZE_MAX};
	bool done = false;
	actions_reset(&s->memory);
	*ret_rows = s->rows = actions_alloc(&s->memory, query.rows_max * sizeof *s->rows);
	s->count = 0;
	s->damaged = false;
	if (s->status == KV_OK)
		s->status = row_read(s->store, &query, take_row, s, &done);
	return s->status == KV_OK && done && !s->damaged ? s->count : 0;
}

static void write_tree(void *owner, const struct disk_put *puts, uint32_t count)
{
	struct tree_store *s = owner;
	CLEANUP(buf_release) struct buf key = BUF_INIT;
	actions_reset(&s->memory);
	struct store_op *ops = actions_alloc(&s->memory, count * sizeof *ops);
	for (uint32_t i = 0; i < count; i++) {
		buf_clear(&key);
		diskkey_encode(&key, &puts[i].key);
		ops[i] = (struct store_op){.table = STORE_TREE,
					   .remove = puts[i].remove,
					   .key = actions_copy_slice(&s->memory, buf_slice(&key)),
					   .value = puts[i].value};
	}
	/* Writes survive in order, and the removal of the journals is synced. */
	if (s->status == KV_OK)
		s->status = store_write(s->store, ops, count, /* sync= */ false);
}

enum kv_status tree_store_replay(struct store *store)
{
	enum kv_status status = lock_replay(store);
	if (status == KV_OK)
		status = unfinished_replay(store);
	if (status != KV_OK)
		return status;

	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT;
	diskkey_range(&(struct disk_scan){.table = DISK_JOURNAL}, &first, &end);
	struct tree_store s = {.store = store};
	struct store_scan *scan = NULL;
	struct store_row row;
	struct disk_key key;
	bool any = false;
	actions_init(&s.memory);
	struct tree_replay *replay = tree_replay_new((struct tree_replay_disk){read_tree, write_tree, &s});
	s.status = store_scan_open(store, STORE_TREE, buf_slice(&first), buf_slice(&end), &scan);
	while (s.status == KV_OK && store_scan_next(store, scan, &row, &s.status)) {
		any = diskkey_decode(DISK_JOURNAL, row.key, &key);
		KV_ASSERT(any); /* every key of the range is one */
		if (!unfinished_row_is(&key) && !lock_journal_parse(&key, &(struct lock_place){0}))
			tree_replay_take(replay, key.key, row.value);
	}
	store_scan_close(store, scan);
	tree_replay_end(replay, /* complete= */ s.status == KV_OK);
	actions_release(&s.memory);
	if (s.status != KV_OK || !any)
		return s.status;
	return store_remove_range(store, STORE_TREE, buf_slice(&first), buf_slice(&end));
}

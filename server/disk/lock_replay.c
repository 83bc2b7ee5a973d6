/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/lock_replay.h"

#include "replication/core/actions.h"
#include "server/disk/diskkey.h"

enum kv_status lock_journals_read(struct store *store, lock_row_fn *take, void *owner)
{
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT, entries = BUF_INIT;
	CLEANUP(actions_release) struct actions memory;
	actions_init(&memory);
	const struct disk_key first_key = lock_journal_key(&memory, (struct lock_place){0, 0});
	const struct disk_key end_key = lock_journal_key(&memory, (struct lock_place){UINT32_MAX, UINT32_MAX});
	diskkey_encode(&first, &first_key);
	diskkey_encode(&end, &end_key);

	struct store_scan *scan = NULL;
	enum kv_status status = store_scan_open(store, STORE_TREE, buf_slice(&first), buf_slice(&end), &scan);
	uint32_t journal = 0;
	bool is_whole = true;
	for (struct store_row row; status == KV_OK && store_scan_next(store, scan, &row, &status);) {
		struct disk_key key;
		struct lock_place place;
		if (!diskkey_decode(DISK_JOURNAL, row.key, &key) || !lock_journal_parse(&key, &place))
			continue;

		if (place.journal != journal) {
			is_whole &= lock_journal_replay(journal, buf_slice(&entries), take, owner);
			buf_clear(&entries);
			journal = place.journal;
		}

		if (place.number == LOCK_JOURNAL_CLOSED)
			buf_clear(&entries);
		else
			buf_append_slice(&entries, row.value);
	}
	store_scan_close(store, scan);
	if (status != KV_OK)
		return status;

	is_whole &= lock_journal_replay(journal, buf_slice(&entries), take, owner);
	return is_whole ? KV_OK : KV_CORRUPT;
}

struct lock_rows {
	struct actions memory; /* of their names and values */
	struct buf ops;        /* of struct store_op */
};

static void add_row(void *owner, const struct lock_row *lock)
{
	struct lock_rows *rows = owner;
	const struct disk_put put = lock_row_put(&rows->memory, lock, /* remove= */ false);
	const struct store_op op = {.table = STORE_META, .key = put.key.key, .value = put.value};

	buf_append(&rows->ops, &op, sizeof op);
}

enum kv_status lock_replay(struct store *store)
{
	struct lock_rows rows = {0};
	actions_init(&rows.memory);

	enum kv_status status = lock_journals_read(store, add_row, &rows);
	const struct store_op *ops = (const void *)rows.ops.data;
	if (status == KV_OK && rows.ops.size > 0)
		status = store_write(store, ops, rows.ops.size / sizeof *ops, /* sync= */ true);

	buf_release(&rows.ops);
	actions_release(&rows.memory);
	return status;
}

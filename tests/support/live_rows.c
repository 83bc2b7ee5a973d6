/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/live_rows.h"

#include "replication/gc/gc_limits.h"
#include "replication/index/due.h"
#include "replication/index/index_limits.h"
#include "replication/index/lock_row.h"
#include "replication/index/unfinished_row.h"
#include "replication/model/record.h"
#include "replication/replica/ledger_row.h"
#include "replication/tree/tree_inside.h"
#include "replication/txn/txn_limits.h"
#include "server/disk/diskkey.h"

enum { DUE_NAME_BUCKET_AT = 9, INDEX_FIRST_BYTE = 0xff, HIDDEN_FIRST_BYTE = 0xff };

struct sorted_row {
	enum stored_kind kind;
	uint32_t bucket; /* 0 also if it has none */
	bool is_dead;
};

static const struct sorted_row unknown_row = {.kind = STORED_UNKNOWN};

/* ---- what a row is ---- */

static struct sorted_row sort_record(struct live_rows *l, struct store_row row)
{
	struct disk_key key;
	struct record rec;
	if (!diskkey_decode(DISK_DATA, row.key, &key) || record_peek(row.value, &rec) != KV_OK)
		return unknown_row;

	enum stored_kind kind = stored_kind_of_key(key.bucket, key.key);
	if (kind == STORED_KEY && (key.bucket == TXN_BUCKET || key.key.data[0] == HIDDEN_FIRST_BYTE))
		return unknown_row;

	l->records++;
	if (rec.tombstone || rec.expires_ms != 0)
		l->mortals++;
	return (struct sorted_row){kind, key.bucket,
				   due_is_unfinished(&key, &rec) || due_purge_time(&rec).ms < l->ended_ms};
}

static struct sorted_row sort_meta(struct slice name)
{
	struct sorted_row sorted = {.kind = stored_kind_of_name(name)};
	if (sorted.kind != STORED_FEED_NOTE && sorted.kind != STORED_FEED_STATE)
		return sorted;

	size_t bucket_at = strlen(stored_rules(sorted.kind)->name) + 1;
	if (name.size < bucket_at + sizeof sorted.bucket)
		return unknown_row;
	sorted.bucket = load_be32(name.data + bucket_at);
	return sorted;
}

static struct sorted_row sort_due(struct live_rows *l, const struct disk_key *key)
{
	uint64_t journal;
	if (unfinished_anchor_parse(key, &journal)) {
		l->anchors++;
		return (struct sorted_row){.kind = STORED_UNFINISHED};
	}

	if (key->key.size == 1) {
		l->due_marks++;
		return (struct sorted_row){.kind = STORED_DUE};
	}

	if (key->key.size <= DUE_NAME_BUCKET_AT + sizeof key->bucket)
		return unknown_row;
	return (struct sorted_row){.kind = STORED_DUE, .bucket = load_be32(key->key.data + DUE_NAME_BUCKET_AT)};
}

static struct sorted_row sort_index(struct live_rows *l, struct store_row row)
{
	struct keyspace_key key;
	if (keyspace_index_parse(row.key, row.value, &key))
		return (struct sorted_row){.kind = STORED_INDEX, .bucket = key.bucket};

	if (row.key.size <= INDEX_KEY_PREFIX_SIZE || row.key.data[1] != DISK_INDEX_BUILD)
		return unknown_row;
	l->index_marks++;
	return (struct sorted_row){.kind = STORED_INDEX};
}

static struct sorted_row sort_tree(struct live_rows *l, struct store_row row)
{
	struct disk_key key;
	if (row.key.data[0] == INDEX_FIRST_BYTE)
		return sort_index(l, row);

	if (diskkey_decode(DISK_DUE, row.key, &key))
		return sort_due(l, &key);

	if (diskkey_decode(DISK_JOURNAL, row.key, &key)) {
		if (lock_journal_parse(&key, &(struct lock_place){0})) {
			l->lock_journal_size += row.value.size;
			return (struct sorted_row){.kind = STORED_LOCK_JOURNAL};
		}
		if (!unfinished_row_is(&key))
			return (struct sorted_row){.kind = STORED_TREE_JOURNAL};
		l->unfinished_size += row.value.size;
		return (struct sorted_row){.kind = STORED_UNFINISHED};
	}

	if (!diskkey_decode(DISK_TREE, row.key, &key))
		return unknown_row;
	if (key.leaf == TREE_MARK_LEAF)
		l->tree_marks++;
	return (struct sorted_row){.kind = STORED_TREE};
}

static struct sorted_row sort_ledger(const struct live_rows *l, struct store_row row)
{
	struct keyspace_key key;
	struct ledger_row entry;
	if (!keyspace_data_parse(row.key, &key) || ledger_row_decode(row.value, &entry) != KV_OK)
		return unknown_row;
	return (struct sorted_row){entry.kept ? STORED_LOSER : STORED_LEDGER, key.bucket,
				   entry.ends_ms < l->ended_ms};
}

static struct sorted_row sort_row(struct live_rows *l, enum store_table table, struct store_row row)
{
	struct keyspace_key key;
	switch (table) {
	case STORE_DATA:
		return sort_record(l, row);
	case STORE_META:
		return sort_meta(row.key);
	case STORE_TREE:
		return sort_tree(l, row);
	case STORE_HINT:
		return keyspace_hint_parse(row.key, &key) ? (struct sorted_row){.kind = STORED_HINT} : unknown_row;
	case STORE_LEDGER:
		return sort_ledger(l, row);
	default:
		return unknown_row;
	}
}

enum stored_kind live_rows_add(struct live_rows *l, enum store_table table, struct store_row row)
{
	struct sorted_row sorted = sort_row(l, table, row);
	for (uint32_t i = 0; i < l->dropped_count; i++)
		sorted.is_dead |= sorted.bucket == l->dropped[i];

	l->rows[sorted.kind]++;
	if (sorted.is_dead)
		l->dead[sorted.kind]++;
	return sorted.kind;
}

/* ---- how many there may be ---- */

/** Each shard has at most one journal, which has an anchor and a limited size. */
static uint64_t unfinished_max(const struct live_rows *l)
{
	bool is_bounded = l->anchors <= l->shards && l->unfinished_size <= l->anchors * UNFINISHED_JOURNAL_SIZE;
	return is_bounded ? UINT64_MAX : 0;
}

/** There is no default, so that a new kind needs a bound. */
static uint64_t rows_max(const struct live_rows *l, enum stored_kind kind)
{
	switch (kind) {
	/* Each is live until it has ended. */
	case STORED_KEY:
	case STORED_PAGE:
	case STORED_STAGING:
	case STORED_DELETION_LIST:
	case STORED_TXN_RECORD:
	case STORED_LOSER:
		return UINT64_MAX;

	/* Work that a rest completes, and what is of no kind. */
	case STORED_HELD:
	case STORED_HELD_SUM:
	case STORED_RESCUE:
	case STORED_HINT:
	case STORED_LOCK:
	case STORED_UNKNOWN:
		return 0;

	case STORED_IDENTITY:
	case STORED_MAP:
	case STORED_MAP_VOTE:
	case STORED_HEARD:
	case STORED_LIVES:
	case STORED_PROGRESS:
	case STORED_CATALOG:
	case STORED_CATALOG_LOG:
	case STORED_ARCHIVE:
		return 1;

	/* An earlier start may have had more shards. */
	case STORED_HLC_LIMIT:
	case STORED_SCRUB:
		return SHARDS_MAX;

	case STORED_PARTITION:
		return PARTITIONS_MAX;
	case STORED_FEED_STATE:
		return (uint64_t)l->shards * BUCKET_NUMBERS_MAX;
	case STORED_FEED_NOTE:
		return l->rows[STORED_FEED_STATE] > 0 ? UINT64_MAX : 0;
	case STORED_LEDGER:
		return (uint64_t)l->shards * LEDGER_ENTRIES_MAX;
	case STORED_TREE_JOURNAL:
		return (uint64_t)l->shards * TREE_TRIM_CHANGES;
	case STORED_LOCK_JOURNAL:
		return l->lock_journal_size <= (uint64_t)l->shards * LOCK_JOURNAL_SIZE ? UINT64_MAX : 0;
	case STORED_UNFINISHED:
		return unfinished_max(l);

	case STORED_TREE:
		return l->tree_marks + l->records;
	case STORED_INDEX:
		return l->index_marks + l->records - l->rows[STORED_TXN_RECORD];
	case STORED_DUE:
		return l->due_marks + PRUNE_COUNT_RATIO * l->mortals;
	}
	KV_UNREACHABLE("stored kind");
}

uint64_t live_rows_excess(const struct live_rows *l, enum stored_kind kind)
{
	uint64_t beyond = l->rows[kind] - MIN(l->rows[kind], rows_max(l, kind));
	return MAX(beyond, l->dead[kind]);
}

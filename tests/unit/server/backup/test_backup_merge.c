/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "proto/codec.h"
#include "proto/keyhash.h"
#include "replication/model/held_row.h"
#include "replication/model/txn_record.h"
#include "replication/model/value_delta.h"
#include "schema/stored.h"
#include "server/backup/backup_merge.h"
#include "storage/store_mem.h"

enum { NODES = 4, PARTITIONS = 16, REPLICAS = 3, NOW_MS = 5000 };

static uint64_t clock_ms, take_ms; /* what the time is, and how long it takes to write a value */
static uint64_t fence;             /* of the records that put_record writes */

static const char *const names[NODES] = {"n0", "n1", "n2", "n3"};

struct fixture {
	struct map_node nodes[NODES];
	node_id rows[PARTITIONS * REPLICAS];
	uint64_t epochs[PARTITIONS];
	struct map_desc map;
	struct backup_source sources[NODES];
	size_t count;
	struct buf got; /* "bucket/key=value@ttl " of each value */
	struct error err;
};

static void put(struct fixture *f, node_id node, enum store_table table, struct slice key, struct slice value)
{
	const struct store_op op = {.table = table, .key = key, .value = value};
	assert_int_equal(store_write(f->sources[node].store, &op, 1, /* sync= */ true), KV_OK);
}

static void put_map(struct fixture *f, node_id node)
{
	CLEANUP(buf_release) struct buf stored = BUF_INIT;
	assert_int_equal(codec_map_encode(&f->map, &stored), KV_OK);
	put(f, node, STORE_META, slice_str(META_MAP), buf_slice(&stored));
}

/** Partition p lives on p, p + 1 and p + 2, on a ring of four. */
static int set_up(void **state)
{
	struct fixture *f = xcalloc(1, sizeof *f);
	clock_ms = NOW_MS;
	take_ms = 0;
	fence = 0;
	for (node_id i = 0; i < NODES; i++)
		f->nodes[i] = (struct map_node){.index = i,
						.uuid = {.bytes = {(uint8_t)(i + 1)}},
						.state = NODE_NORMAL,
						.name = slice_str(names[i]),
						.peer_address = slice_str("h:1"),
						.client_address = slice_str("h:2")};
	for (uint32_t p = 0; p < PARTITIONS; p++) {
		f->epochs[p] = 1;
		for (uint32_t r = 0; r < REPLICAS; r++)
			f->rows[p * REPLICAS + r] = (node_id)((p + r) % NODES);
	}
	f->map = (struct map_desc){
		.cluster = {.bytes = {1}},
		.name = slice_str("test"),
		.epoch = 7,
		.partitions = PARTITIONS,
		.replicas = REPLICAS,
		.node_count = NODES,
		.nodes = f->nodes,
		.rows = f->rows,
		.config_epochs = f->epochs,
		.voter_count = 3,
		.voters = {0, 1, 2},
	};
	f->count = NODES;
	for (node_id i = 0; i < NODES; i++) {
		f->sources[i] = (struct backup_source){
			.name = names[i], .store = store_mem_new(i), .node = f->nodes[i].uuid};
		put_map(f, i);
	}
	*state = f;
	return 0;
}

static int tear_down(void **state)
{
	struct fixture *f = *state;
	for (size_t i = 0; i < NODES; i++) {
		backup_source_release(&f->sources[i]);
		store_close(f->sources[i].store);
	}
	buf_release(&f->got);
	free(f);
	return 0;
}

/** A record of partition 0, which nodes 0, 1 and 2 have. VALUE NULL: a deletion. */
static void put_record(struct fixture *f, node_id node, const char *key, uint64_t version, const char *value,
		       uint64_t expires_ms)
{
	CLEANUP(buf_release) struct buf encoded = BUF_INIT;
	const struct record record = {.ver = {version, 1},
				      .org = {version, 1},
				      .tombstone = !value,
				      .has_value = value,
				      .expires_ms = expires_ms,
				      .fence = fence,
				      .value_hash = value ? hash64(slice_str(value)) : 0,
				      .value_size = value ? (uint32_t)strlen(value) : 0,
				      .value = value ? slice_str(value) : slice_of(NULL, 0)};
	struct blob *blob = record_encode(&record);
	assert_non_null(blob);
	keyspace_data_key(&encoded, &(struct keyspace_key){.leaf = 3, .bucket = 9, .key = slice_str(key)});
	put(f, node, STORE_DATA, buf_slice(&encoded), blob_slice(blob));
	blob_unref(blob);
}

/** As in docs/internals/storage-format.md. */
static void put_drop_floor(struct fixture *f, node_id node, uint64_t version)
{
	uint8_t row[68] = {1};
	store_le64(row + 20, version);
	store_le64(row + 28, UINT64_MAX);
	store_le64(row + 60, hash64(slice_of(row, 60)));
	put(f, node, STORE_META, slice_str("partition/0000"), slice_of(row, sizeof row));
}

static uint64_t now_ms(void *arg) { return clock_ms; }

static bool take(void *arg, const struct keyspace_key *key, const struct record *record, uint64_t ttl_ms)
{
	struct fixture *f = arg;
	if (record->tombstone && record->fence == 0) {
		assert_int_not_equal(record->expires_ms, 0);
		return true;
	}
	buf_printf(&f->got, "%u/%.*s=%.*s@%llu ", key->bucket, (int)key->key.size, (const char *)key->key.data,
		   (int)record->value.size, (const char *)record->value.data, (unsigned long long)ttl_ms);
	if (record->fence != 0)
		buf_printf(&f->got, "%s#%llu ", record->tombstone ? "deleted" : "",
			   (unsigned long long)record->fence);
	clock_ms += take_ms;
	return true;
}

static void lose(void *arg, const struct keyspace_key *key, const struct record *held)
{
	struct fixture *f = arg;
	if (held)
		buf_printf(&f->got, "(not %.*s) ", (int)held->value.size, held->value.data);
	else
		buf_append_str(&f->got, "lost:");
}

static void open_all(struct fixture *f)
{
	for (size_t i = 0; i < f->count; i++) {
		if (backup_source_open(&f->sources[i], &f->err) != KV_OK)
			fail_msg("%s", f->err.message);
	}
}

static void assert_merged(struct fixture *f, const char *expected)
{
	open_all(f);
	if (backup_merge(f->sources, f->count, now_ms, take, lose, f, &f->err) != KV_OK)
		fail_msg("%s", f->err.message);
	assert_string_equal(buf_cstr(&f->got), expected);
}

static void the_newest_version_of_each_key_is_taken(void **state)
{
	struct fixture *f = *state;
	put_record(f, 0, "a", 10, "old", 0);
	put_record(f, 1, "a", 11, "new", 0);
	put_record(f, 2, "a", 9, "older", 0);
	put_record(f, 2, "b", 1, "alone", 0);
	put_record(f, 0, "c", 5, "", 0);
	assert_merged(f, "9/a=new@0 9/b=alone@0 9/c=@0 ");
}

static void a_deletion_newer_than_a_value_wins_and_an_older_one_does_not(void **state)
{
	struct fixture *f = *state;
	put_record(f, 0, "gone", 10, "value", 0);
	put_record(f, 1, "gone", 11, NULL, 0);
	put_record(f, 0, "here", 11, "value", 0);
	put_record(f, 1, "here", 10, NULL, 0);
	assert_merged(f, "9/here=value@0 ");
}

static void expired_values_are_left_out_and_do_not_uncover_older_ones(void **state)
{
	struct fixture *f = *state;
	put_record(f, 0, "a", 10, "for ever", 0);
	put_record(f, 1, "a", 11, "over", NOW_MS);
	put_record(f, 1, "b", 11, "lives", NOW_MS + 1);
	assert_merged(f, "9/b=lives@1 ");
}

static void values_that_expire_while_others_are_written_are_left_out(void **state)
{
	struct fixture *f = *state;
	take_ms = 20;
	put_record(f, 0, "a", 1, "lives", NOW_MS + 10);
	put_record(f, 0, "b", 1, "over by then", NOW_MS + 10);
	put_record(f, 0, "c", 1, "lives", NOW_MS + 50);
	assert_merged(f, "9/a=lives@10 9/c=lives@30 ");
}

static void a_deletion_that_was_dropped_everywhere_does_not_come_back(void **state)
{
	struct fixture *f = *state;
	/* Node 0 was copied before it heard of the deletion, node 1 after all had dropped it. */
	put_record(f, 0, "gone", 10, "value", 0);
	put_record(f, 0, "later", 12, "value", 0);
	put_record(f, 0, "both", 10, "value", 0);
	put_record(f, 1, "both", 10, "value", 0);
	put_drop_floor(f, 1, 11);
	f->count = 2;
	assert_merged(f, "9/both=value@0 9/later=value@0 ");
}

static void what_a_node_has_of_partitions_that_are_not_its_own_does_not_count(void **state)
{
	struct fixture *f = *state;
	put_record(f, 3, "left", 10, "value", 0);
	put_drop_floor(f, 3, 99);
	put_record(f, 0, "a", 10, "value", 0);
	assert_merged(f, "9/a=value@0 ");
}

static void the_highest_fencing_token_is_taken_and_outlives_its_value(void **state)
{
	struct fixture *f = *state;
	put_record(f, 0, "a", 11, "new", 0);
	fence = 7;
	put_record(f, 1, "a", 10, "old", 0);
	put_record(f, 1, "b", 10, NULL, 0);
	put_record(f, 1, "c", 10, "over", NOW_MS);
	assert_merged(f, "9/a=new@0 #7 9/b=@0 deleted#7 9/c=@0 deleted#7 ");
}

static void a_damaged_record_names_its_source(void **state)
{
	struct fixture *f = *state;
	CLEANUP(buf_release) struct buf key = BUF_INIT;
	keyspace_data_key(&key, &(struct keyspace_key){.key = slice_str("a")});
	put(f, 1, STORE_DATA, buf_slice(&key), slice_str("no record"));
	open_all(f);
	assert_int_equal(backup_merge(f->sources, f->count, now_ms, take, lose, f, &f->err), KV_CORRUPT);
	assert_non_null(strstr(f->err.message, "n1"));
}

static uint32_t lacks(struct fixture *f)
{
	uint32_t partitions;
	open_all(f);
	uint32_t count = backup_merge_lacks(f->sources, f->count, &partitions);
	assert_int_equal(partitions, PARTITIONS);
	return count;
}

static void a_majority_of_every_partition_is_told_from_less(void **state)
{
	struct fixture *f = *state;
	f->count = 3; /* of four: two replicas of each partition at least */
	assert_int_equal(lacks(f), 0);
	for (size_t i = 0; i < f->count; i++)
		backup_source_release(&f->sources[i]);
	f->count = 2; /* nodes 0 and 1 are together in rows 0 and 3 of each four */
	assert_int_equal(lacks(f), PARTITIONS / 2);
}

static void a_store_from_before_a_partition_moved_does_not_count_for_it(void **state)
{
	struct fixture *f = *state;
	f->count = 3;
	/* Partition 2 was on 2, 3 and 0 when nodes 1 and 2 were copied, and on 2, 3 and 1 when node 0 was. */
	f->map.epoch = 9;
	f->epochs[2] = 9;
	f->rows[2 * REPLICAS + 2] = 1;
	put_map(f, 0);
	assert_int_equal(lacks(f), 1);
}

static void stores_from_both_sides_of_a_move_count_if_each_replica_set_has_a_quorum(void **state)
{
	struct fixture *f = *state;
	f->count = 3;
	/* Partition 0 was on 0, 1 and 2 when nodes 1 and 2 were copied, and is on 0, 1 and 3 since. */
	f->map.epoch = 9;
	f->epochs[0] = 9;
	f->rows[2] = 3;
	put_map(f, 0);
	assert_int_equal(lacks(f), 0);
}

static const struct txn_name attempt = {.rid = {.client = 3, .seq = 4}, .t0 = 5, .attempt = {6, 1}};

static void put_at(struct fixture *f, node_id node, const struct keyspace_key *key, struct record record)
{
	CLEANUP(buf_release) struct buf encoded = BUF_INIT;
	record.has_value = record.strong = true;
	record.value_size = (uint32_t)record.value.size;
	record.value_hash = hash64(record.value);
	struct blob *blob = record_encode(&record);
	keyspace_data_key(&encoded, key);
	put(f, node, STORE_DATA, buf_slice(&encoded), blob_slice(blob));
	blob_unref(blob);
}

/** KEY with the committed VALUE (NULL: absent), locked by `attempt`. */
static void put_locked(struct fixture *f, const char *key, const char *value)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	buf_append_str(&bytes, value ? value : "");
	intent_encode(&(struct intent){.holder = attempt, .version = {20, 1}}, buf_extend(&bytes, INTENT_SIZE));
	put_at(f, 0, &(struct keyspace_key){.leaf = 3, .bucket = 9, .key = slice_str(key)},
	       (struct record){.ver = {20, 1},
			       .org = {10, 1},
			       .intent = value ? INTENT_ON_VALUE : INTENT_ON_ABSENT,
			       .value = buf_slice(&bytes)});
}

#define LONG_VALUE "a value that is worth a delta"

/** The record of `attempt` on one of its replicas. It writes a and c, deletes b, and extends LONG_VALUE in e. */
static void put_decision(struct fixture *f, uint32_t replica, uint64_t version, enum txn_state state)
{
	CLEANUP(buf_release) struct buf writes = BUF_INIT, value = BUF_INIT;
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	struct txn_write write = {.bucket = 9, .key = slice_str("b"), .version = {20, 1}, .tombstone = true};
	txn_write_append(&writes, &write);
	write = (struct txn_write){
		.bucket = 9, .key = slice_str("a"), .version = {20, 1}, .value = slice_str("new")};
	txn_write_append(&writes, &write);
	write.key = slice_str("c");
	write.expires_ms = NOW_MS + 7;
	txn_write_append(&writes, &write);
	CLEANUP(buf_release) struct buf delta = BUF_INIT;
	assert_true(value_delta_make(slice_str(LONG_VALUE), slice_str(LONG_VALUE "!"), &delta));
	write.key = slice_str("e");
	write.value = buf_slice(&delta);
	write.is_delta = true;
	txn_write_append(&writes, &write);
	if (state != TXN_DECIDED)
		buf_clear(&writes);
	txn_record_append(&value,
			  &(struct txn_record){.state = state, .name = attempt, .writes = buf_slice(&writes)});
	struct keyspace_key key = {.bucket = TXN_BUCKET, .key = txn_record_key(attempt.rid, bytes)};
	key.partition = hash_partition(key_hash(key.key), PARTITIONS);
	key.leaf = hash_leaf(key_hash(key.key), PARTITIONS);
	put_at(f, f->rows[key.partition * REPLICAS + replica], &key,
	       (struct record){.ver = {version, 1}, .org = {version, 1}, .value = buf_slice(&value)});
}

static void lock_keys(struct fixture *f)
{
	put_locked(f, "a", "old");
	put_locked(f, "b", "old");
	put_locked(f, "c", NULL);
	put_locked(f, "d", "only read");
}

static void locked_keys_get_the_writes_of_a_transaction_that_committed(void **state)
{
	struct fixture *f = *state;
	lock_keys(f);
	put_decision(f, 0, 30, TXN_ABORTED);
	put_decision(f, 1, 31, TXN_DECIDED);
	put_locked(f, "e", LONG_VALUE);
	assert_merged(f, "9/a=new@0 9/c=new@7 9/d=only read@0 9/e=" LONG_VALUE "!@7 ");
}

static void a_delta_that_does_not_fit_is_reported(void **state)
{
	struct fixture *f = *state;
	put_decision(f, 1, 31, TXN_DECIDED);
	put_locked(f, "e", "older");
	assert_merged(f, "lost:9/e=older@0 ");
}

static void locked_keys_keep_their_values_if_the_newest_record_is_an_abort(void **state)
{
	struct fixture *f = *state;
	lock_keys(f);
	put_decision(f, 0, 31, TXN_ABORTED);
	put_decision(f, 1, 30, TXN_DECIDED);
	assert_merged(f, "9/a=old@0 9/b=old@0 9/d=only read@0 ");
}

static void locked_keys_keep_their_values_without_a_record(void **state)
{
	struct fixture *f = *state;
	lock_keys(f);
	assert_merged(f, "9/a=old@0 9/b=old@0 9/d=only read@0 ");
}

enum row_kind { STORED, RESCUED, HELD };

/** A write of KEY in bucket 9, on NODE. A stored one is a strong copy with the version 100, on all nodes. */
static void put_write(struct fixture *f, node_id node, enum row_kind kind, const char *key, uint64_t origin,
		      const char *value)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct slice bytes = value ? slice_str(value) : slice_of(NULL, 0);
	const struct record record = {.ver = {kind == STORED ? 100 : origin, 1},
				      .org = {origin, 1},
				      .strong = kind == STORED,
				      .tombstone = !value,
				      .has_value = value,
				      .fence = kind == STORED ? fence : 0,
				      .value_hash = value ? hash64(bytes) : 0,
				      .value_size = (uint32_t)bytes.size,
				      .value = bytes};
	uint64_t hash = key_hash(slice_str(key));
	const struct held_row row = {hash_partition(hash, PARTITIONS), hash_leaf(hash, PARTITIONS), 9,
				     slice_str(key)};
	if (kind == STORED) {
		keyspace_data_key(&name, &(struct keyspace_key){0, row.partition, row.leaf, row.bucket, row.key});
	} else if (kind == HELD) {
		held_row_name(&name, &row);
	} else {
		buf_append_str(&name, "rescue/");
		buf_append_le64(&name, origin);
		buf_append_le64(&name, 1);
		buf_append_le32(&name, row.bucket);
		buf_append_str(&name, key);
	}
	struct blob *blob = record_encode(&record);
	for (node_id i = 0; i < NODES; i++) {
		if (kind == STORED || i == node)
			put(f, i, kind == STORED ? STORE_DATA : STORE_META, buf_slice(&name), blob_slice(blob));
	}
	blob_unref(blob);
}

static void a_rescued_write_replaces_an_older_value_under_a_newer_version(void **state)
{
	struct fixture *f = *state;
	put_write(f, 0, STORED, "{t}later", 30, "kept");
	put_write(f, 0, RESCUED, "{t}later", 20, "lost");
	put_write(f, 0, STORED, "{t}deleted", 10, "old");
	put_write(f, 1, RESCUED, "{t}deleted", 20, NULL);
	fence = 7;
	put_write(f, 0, STORED, "{t}a", 10, "old");
	put_write(f, 0, RESCUED, "{t}a", 20, "rescued");
	assert_merged(f, "9/{t}a=rescued@0 #7 9/{t}later=kept@0 ");
}

/** A strong operation on NODE has stored the value with ORIGIN again, under the version 100. */
static void put_renewed(struct fixture *f, node_id node, const char *key, uint64_t origin, const char *value)
{
	put_at(f, node, &(struct keyspace_key){.leaf = 3, .bucket = 9, .key = slice_str(key)},
	       (struct record){.ver = {100, 1}, .org = {origin, 1}, .strong = true, .value = slice_str(value)});
}

static void an_eventual_write_that_is_yet_to_be_rescued_lands_too(void **state)
{
	struct fixture *f = *state;
	put_renewed(f, 0, "a", 10, "old");
	put_record(f, 1, "a", 20, "acknowledged", 0);
	put_renewed(f, 0, "deleted", 10, "old");
	put_record(f, 1, "deleted", 20, NULL, 0);
	put_renewed(f, 0, "later", 30, "kept");
	put_record(f, 1, "later", 20, "replaced", 0);
	put_renewed(f, 0, "sealed", 10, "kept");
	put_record(f, 1, "sealed", 14, "from an outdated part", 0);
	put_drop_floor(f, 0, 15);
	assert_merged(f, "9/a=acknowledged@0 9/later=kept@0 9/sealed=kept@0 ");
}

/** NODE holds a write of KEY that depends on having read the origin BASE. UINT64_MAX: it is blind. */
static void put_derived(struct fixture *f, node_id node, const char *key, uint64_t base, uint64_t origin,
			const char *value)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	const struct version version = version_of_request(origin, (struct request_id){.client = node});
	const struct slice bytes = slice_str(value);
	uint64_t hash = key_hash(slice_str(key));
	held_row_name(&name, &(struct held_row){hash_partition(hash, PARTITIONS), hash_leaf(hash, PARTITIONS), 9,
						slice_str(key)});
	struct blob *blob = held_row_encode(&(struct held_write){.rec = {.ver = version,
									 .org = version,
									 .has_value = true,
									 .value_hash = hash64(bytes),
									 .value_size = (uint32_t)bytes.size,
									 .value = bytes},
								 .derived = base != UINT64_MAX,
								 .base = {base, base != 0}});
	put(f, node, STORE_META, buf_slice(&name), blob_slice(blob));
	blob_unref(blob);
}

static void a_derived_write_lands_only_on_the_value_that_it_read(void **state)
{
	struct fixture *f = *state;
	put_write(f, 0, STORED, "{t}a", 10, "read");
	put_derived(f, 0, "{t}a", 10, 30, "landed");
	put_write(f, 0, STORED, "{t}changed", 20, "kept");
	put_derived(f, 0, "{t}changed", 10, 30, "lost");
	put_write(f, 0, STORED, "{t}deleted", 20, NULL);
	put_derived(f, 0, "{t}deleted", 10, 30, "revived");
	put_derived(f, 0, "{t}new", 0, 30, "landed");
	put_write(f, 0, STORED, "{t}rescued", 10, "read");
	put_write(f, 0, RESCUED, "{t}rescued", 20, "kept");
	put_derived(f, 0, "{t}rescued", 10, 30, "lost");
	put_write(f, 0, STORED, "{t}two", 15, "read");
	put_derived(f, 0, "{t}two", 15, 30, "landed");
	put_derived(f, 1, "{t}two", 10, 40, "lost");
	assert_merged(f, "9/{t}a=landed@0 (not lost) 9/{t}changed=kept@0 (not revived) 9/{t}new=landed@0 "
			 "(not lost) 9/{t}rescued=kept@0 (not lost) 9/{t}two=landed@0 ");
}

static void a_held_write_from_a_clock_that_was_ahead_yields(void **state)
{
	struct fixture *f = *state;
	uint8_t name[HELD_SUM_NAME_SIZE];
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	const struct held_sum sum = {.count = 2, .lead.window = {.ms = 30, .until = hlc_from_ms(100)}};
	held_sum_append(&sum, /* charges= */ slice_of(NULL, 0), &value);
	put(f, 0, STORE_META, held_sum_name(hash_partition(key_hash(slice_str("{t}")), PARTITIONS), name),
	    buf_slice(&value));
	put_write(f, 0, STORED, "{t}after", hlc_from_ms(40), "kept");
	put_derived(f, 0, "{t}after", UINT64_MAX, hlc_from_ms(50), "lost");
	put_write(f, 0, STORED, "{t}before", hlc_from_ms(10), "old");
	put_derived(f, 0, "{t}before", UINT64_MAX, hlc_from_ms(50), "landed");
	assert_merged(f, "(not lost) 9/{t}after=kept@0 9/{t}before=landed@0 ");
}

static void the_latest_held_or_rescued_write_of_any_node_lands(void **state)
{
	struct fixture *f = *state;
	static const char *const keys[NODES] = {"{t}a", "{t}b", "{t}c", "{t}d"};
	for (node_id i = 0; i < NODES; i++) {
		put_write(f, i, i % 2 ? HELD : RESCUED, keys[i], 22, "new");
		put_write(f, i, i % 2 ? RESCUED : HELD, keys[i], 21, "old");
		put_write(f, (node_id)((i + 1) % NODES), HELD, keys[i], 20, NULL);
	}
	assert_merged(f, "9/{t}a=new@0 9/{t}b=new@0 9/{t}c=new@0 9/{t}d=new@0 ");
}

int main(void)
{
#define WITH_STORES(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	static const struct CMUnitTest tests[] = {
		WITH_STORES(the_newest_version_of_each_key_is_taken),
		WITH_STORES(locked_keys_get_the_writes_of_a_transaction_that_committed),
		WITH_STORES(a_delta_that_does_not_fit_is_reported),
		WITH_STORES(locked_keys_keep_their_values_if_the_newest_record_is_an_abort),
		WITH_STORES(locked_keys_keep_their_values_without_a_record),
		WITH_STORES(a_deletion_newer_than_a_value_wins_and_an_older_one_does_not),
		WITH_STORES(expired_values_are_left_out_and_do_not_uncover_older_ones),
		WITH_STORES(values_that_expire_while_others_are_written_are_left_out),
		WITH_STORES(a_deletion_that_was_dropped_everywhere_does_not_come_back),
		WITH_STORES(what_a_node_has_of_partitions_that_are_not_its_own_does_not_count),
		WITH_STORES(the_highest_fencing_token_is_taken_and_outlives_its_value),
		WITH_STORES(a_rescued_write_replaces_an_older_value_under_a_newer_version),
		WITH_STORES(an_eventual_write_that_is_yet_to_be_rescued_lands_too),
		WITH_STORES(a_derived_write_lands_only_on_the_value_that_it_read),
		WITH_STORES(a_held_write_from_a_clock_that_was_ahead_yields),
		WITH_STORES(the_latest_held_or_rescued_write_of_any_node_lands),
		WITH_STORES(a_damaged_record_names_its_source),
		WITH_STORES(a_majority_of_every_partition_is_told_from_less),
		WITH_STORES(a_store_from_before_a_partition_moved_does_not_count_for_it),
		WITH_STORES(stores_from_both_sides_of_a_move_count_if_each_replica_set_has_a_quorum),
	};
	return test_run("backup_merge", tests);
}

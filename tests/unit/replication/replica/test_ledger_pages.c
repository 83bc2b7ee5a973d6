/* SPDX-License-Identifier: Apache-2.0 */
/* The conflict ledger as clients list it. */
#include "tests/support/test.h"

#include "proto/keyhash.h"
#include "replication/model/intent.h"
#include "tests/unit/replication/ledger_bench.h"

static void pages_of_any_size_show_every_entry_once(void **state)
{
	struct bench *b = bench_new();
	bench_conflicts(b, 200, 10);
	for (uint32_t limit = 1; limit < 9; limit += 3) {
		bool shown[200] = {false};
		assert_int_equal(bench_list(b, NULL, limit), 200);
		for (uint32_t i = 0; i < 200; i++) {
			unsigned number;
			assert_int_equal(sscanf(buf_cstr(&b->seen[i].key), "key-%u", &number), 1);
			assert_true(number < 200 && !shown[number]);
			shown[number] = true;
		}
	}
	bench_free(b);
}

static void a_page_of_one_key_or_beginning_shows_that_alone(void **state)
{
	struct bench *b = bench_new();
	/* One tag, so one partition and leaf: the keys stand side by side on disk. */
	static const char *const keys[] = {"{t}", "{t}a", "{t}ab", "{t}\x01", "{t}b"};
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		bench_push(b, keys[i], 1, 0, "a");
		bench_push(b, keys[i], 2, 10, "b");
		bench_push(b, keys[i], 3, 20, "c");
	}
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		for (uint32_t limit = 0; limit < 3; limit++) {
			assert_int_equal(bench_list(b, keys[i], limit), 2);
			assert_slice_equal(buf_slice(&b->seen[0].key), slice_str(keys[i]));
			assert_slice_equal(buf_slice(&b->seen[1].key), slice_str(keys[i]));
			assert_true(b->seen[0].item.ver.hlc < b->seen[1].item.ver.hlc);
		}
	}
	assert_int_equal(bench_list(b, "{t}c", 0), 0);
	bench_forget_seen(b);
	bench_ask(b, hash_partition(key_hash(slice_str("t")), PARTITIONS), slice_of(NULL, 0), slice_str("{t}a"), 1);
	assert_int_equal(b->seen_count, 4); /* {t}a, {t}ab */
	bench_free(b);
}

static void a_page_shows_its_bucket_alone(void **state)
{
	struct bench *b = bench_new();
	for (uint64_t client = 1; client <= 2; client++) {
		struct record rec = bench_value(client, client, slice_str(client == 1 ? "a" : "b"));
		struct msg m = bench_write(b, OP_PUSH, "k", &rec);
		m.replica.bucket = 9;
		bench_tell(b, &m);
	}
	assert_int_equal(bench_stats(b).ledger_entries, 1);
	assert_int_equal(bench_list(b, NULL, 0), 0);
	assert_int_equal(bench_list(b, "k", 0), 0);
	bench_free(b);
}

static void conflict(struct bench *b, const char *key)
{
	bench_push(b, key, 1, 0, "a");
	bench_push(b, key, 2, 10, "b");
}

/* The rows of "{t}" go on with a version, whose first byte the second prefix has too. */
static void no_page_depends_on_the_entries_of_other_keys(void **state)
{
	const uint8_t with_version[] = {'{', 't', '}', (uint8_t)(bench_version(0).hlc >> 56)};
	const struct slice prefixes[] = {slice_str("{t}m"), slice_of(with_version, sizeof with_version)};
	struct bench *b = bench_new();
	conflict(b, "{t}");
	bench_push(b, "{t}", 3, 20, "c");
	conflict(b, "{t}a");
	conflict(b, "{t}m");
	conflict(b, "{t}y");
	conflict(b, "{t}z");
	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
		uint32_t before = b->replies;
		bench_ask(b, hash_partition(key_hash(slice_str("t")), PARTITIONS), slice_of(NULL, 0), prefixes[i],
			  1);
		assert_int_equal(b->replies, before + 1);
		assert_int_equal(b->seen_count, 1);
	}
	bench_free(b);
}

/* The IDs contain a hash tag, so the records of the transactions follow "{t}a" in its leaf. */
static void no_cursor_of_a_scan_names_the_record_of_a_transaction(void **state)
{
	struct bench *b = bench_new();
	bench_push(b, "{t}a", 1, 0, "v");
	for (uint64_t seq = 1; seq <= 2; seq++) {
		uint8_t key[TXN_RECORD_KEY_SIZE];
		struct record rec = bench_value(seq, seq, slice_str("v"));
		struct msg m = bench_write(b, OP_PUSH, "{t}", &rec);
		m.replica.bucket = TXN_BUCKET;
		m.replica.key =
			txn_record_key((struct request_id){load_le64((const uint8_t *)"{t}12345"), seq}, key);
		bench_tell(b, &m);
	}
	const struct msg scan = {.opcode = OP_SCAN,
				 .id = 1,
				 .request = {.partition = hash_partition(key_hash(slice_str("t")), PARTITIONS),
					     .all_buckets = true,
					     .limit = 2}};
	bench_step(b, &(struct node_event){.kind = EV_REQUEST, .request = {CLIENT, &scan, b->mono_us}});
	bench_settle(b);
	assert_int_equal(b->seen_count, 1);
	assert_int_equal(b->cursor.size, 0);
	bench_free(b);
}

static void what_no_page_can_answer_is_refused(void **state)
{
	struct bench *b = bench_new();
	struct msg m = {.opcode = OP_LEDGER, .id = 1, .request = {.partition = PARTITIONS}};
	struct node_event ev = {.kind = EV_REQUEST, .request = {.client = CLIENT, .msg = &m}};
	ev.request.arrived_us = b->mono_us;
	bench_step(b, &ev);
	assert_int_equal(b->status, KV_INVALID);
	m.request = (struct msg_request){.cursor = slice_str("1234561234567890123456")}; /* no key in it */
	bench_step(b, &ev);
	assert_int_equal(b->status, KV_INVALID);
	assert_int_equal(b->replies, 2);
	bench_free(b);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(pages_of_any_size_show_every_entry_once),
		cmocka_unit_test(a_page_of_one_key_or_beginning_shows_that_alone),
		cmocka_unit_test(a_page_shows_its_bucket_alone),
		cmocka_unit_test(no_page_depends_on_the_entries_of_other_keys),
		cmocka_unit_test(no_cursor_of_a_scan_names_the_record_of_a_transaction),
		cmocka_unit_test(what_no_page_can_answer_is_refused),
	};
	return test_run("ledger_pages", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "collection/page_key.h"
#include "replication/model/record.h"
#include "server/disk/packer.h"
#include "storage/packed_row.h"
#include "storage/store_mem.h"

enum { LARGE_SIZE = 4 * PACKER_LOOP_SIZE_MAX, WRITES = 30 };

static struct packer packer;
static bool disk_tight;
static struct loop loop;
static size_t done_count;

static int set_up(void **state)
{
	packer = (struct packer){.pool = reader_new(2)};
	disk_tight = false;
	return loop_init(&loop, NULL) == KV_OK ? 0 : -1;
}

static int tear_down(void **state)
{
	reader_free(packer.pool);
	loop_release(&loop);
	return 0;
}

static struct blob *encode(struct record rec, size_t size)
{
	static uint8_t zeros[LARGE_SIZE];
	rec.ver = rec.org = (struct version){1, 1};
	rec.has_value = true;
	rec.value = slice_of(zeros, size);
	return record_encode(&rec);
}

static bool wants(struct packer *p, struct slice key, struct record rec, usec_t now_us)
{
	struct blob *bytes = encode(rec, PACKED_ROW_VALUE_MIN);
	const struct disk_put put = {.key = {.table = DISK_DATA, .key = key}, .value = blob_slice(bytes)};
	bool wanted = packer_wants(p, &put, disk_tight, now_us);
	blob_unref(bytes);
	return wanted;
}

static void only_records_that_are_likely_to_last_are_compressed(void **state)
{
	const struct record string = {0};
	const struct slice key = slice_str("k");
	uint8_t page[PAGE_KEY_SIZE];
	assert_false(wants(&(struct packer){0}, key, string, 0));
	assert_false(wants(&packer, page_key_make(1, 1, page), string, 0));
	assert_false(wants(&packer, key, (struct record){.type = VALUE_HASH}, 0));
	assert_false(wants(&packer, key, (struct record){.intent = INTENT_ON_ABSENT}, 0));

	assert_true(wants(&packer, key, string, 0));
	assert_false(wants(&packer, key, string, 1));
	assert_true(wants(&packer, slice_str("other"), string, 1));
	assert_true(wants(&packer, key, string, 1 + PACKER_HOT_US));

	disk_tight = true;
	assert_true(wants(&packer, key, string, 2 + PACKER_HOT_US));
}

struct write {
	struct commit_write commit;
	struct store_op op;
	struct packing *packing;
	size_t number;
};

static void on_done(struct loop_item *item, bool live)
{
	struct write *w = container_of(item, struct write, commit.done);
	assert_int_equal(w->number, done_count);
	packing_unref(w->packing);
	if (++done_count == WRITES)
		loop_stop(&loop);
}

static void writes_keep_their_order_whichever_thread_compresses_them(void **state)
{
	struct store *store = store_mem_new(1);
	struct commit *commit = commit_new(store);
	const struct record string = {0};
	struct blob *records[] = {encode(string, LARGE_SIZE), encode(string, PACKED_ROW_VALUE_MIN)};
	static struct write writes[WRITES];
	for (size_t i = 0; i < WRITES; i++) {
		struct write *w = &writes[i];
		w->number = i;
		w->op = (struct store_op){.table = STORE_DATA,
					  .key = slice_of(&w->number, sizeof w->number),
					  .value = blob_slice(records[i % 2])};
		w->commit = (struct commit_write){.done.run = on_done, .owner = &loop, .ops = &w->op, .count = 1};
		w->packing = packer_pack(&packer, &w->commit, &w->op);
		commit_submit(commit, &w->commit);
	}

	commit_wait(commit);
	for (size_t i = 0; i < WRITES; i++) {
		CLEANUP(buf_release) struct buf row = BUF_INIT;
		assert_int_equal(
			store_get(store, STORE_DATA, slice_of(&i, sizeof i), /* cache_only= */ false, &row), KV_OK);
		assert_true(packed_row_is(buf_slice(&row)));
		packed_row_unpack(&row);
		assert_true(slice_equal(buf_slice(&row), blob_slice(records[i % 2])));
	}

	loop_run(&loop);
	commit_free(commit);
	store_close(store);
	blob_unref(records[0]);
	blob_unref(records[1]);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(only_records_that_are_likely_to_last_are_compressed, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(writes_keep_their_order_whichever_thread_compresses_them, set_up,
						tear_down),
	};
	return test_run("packer", tests);
}

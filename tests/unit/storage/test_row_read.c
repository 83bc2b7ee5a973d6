/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "storage/keyspace.h"
#include "storage/row_read.h"
#include "storage/store_mem.h"

enum { PARTITION = 3, COPIES = 2 * ROW_READ_STEPS_MAX };

static const uint16_t leaves[] = {0, 255, 256};
static const uint32_t buckets[] = {0, 255, 256, UINT32_MAX};
static const char *const names[] = {"a", "b", "b/", "b0", "\xff"};

struct want {
	bool all_buckets;
	uint32_t bucket;
	const char *prefix;
};

static bool is_wanted(const struct want *w, const struct keyspace_key *key)
{
	size_t size = strlen(w->prefix);
	return (w->all_buckets || key->bucket == w->bucket) && key->key.size >= size &&
	       memcmp(key->key.data, w->prefix, size) == 0;
}

/** With ONLY, the store has no other keys than those. */
static struct store *fill(const struct want *only)
{
	struct store *s = store_mem_new(1);
	for (size_t i = 0; i < ARRAY_SIZE(leaves) * ARRAY_SIZE(buckets) * ARRAY_SIZE(names) * COPIES; i++) {
		size_t group = i / COPIES, leaf = group / ARRAY_SIZE(names) / ARRAY_SIZE(buckets);
		char name[16];
		snprintf(name, sizeof name, "%s%.0zu", names[group % ARRAY_SIZE(names)], i % COPIES);
		const struct keyspace_key key = {.partition = PARTITION,
						 .leaf = leaves[leaf],
						 .bucket = buckets[group / ARRAY_SIZE(names) % ARRAY_SIZE(buckets)],
						 .key = slice_str(name)};
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		keyspace_data_key(&bytes, &key);
		const struct store_op op = {.table = STORE_DATA, .key = buf_slice(&bytes), .value = key.key};
		if (!only || is_wanted(only, &key))
			assert_int_equal(store_write(s, &op, 1, /* sync= */ true), KV_OK);
	}
	return s;
}

struct pages {
	struct buf all;  /* the keys, and a mark after each page */
	struct buf next; /* where the next page begins */
};

static void take(void *owner, const struct store_row *row)
{
	struct pages *p = owner;
	buf_append_slice(&p->all, row->key);
	buf_clear(&p->next);
	buf_append_slice(&p->next, row->key);
	buf_append_u8(&p->next, 0);
}

static struct buf read_pages(struct store *s, const struct row_filter *filter, uint32_t rows_max)
{
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT;
	struct pages p = {0};
	keyspace_data_range(PARTITION, &p.next, &end);
	for (bool done = false; !done; buf_append_u8(&p.all, '|')) {
		buf_clear(&first);
		buf_append_slice(&first, buf_slice(&p.next));
		const struct row_read query = {STORE_DATA, buf_slice(&first), buf_slice(&end),
					       filter,     rows_max,          500};
		assert_int_equal(row_read(s, &query, take, &p, &done), KV_OK);
	}
	buf_release(&p.next);
	return p.all;
}

static void pages_are_those_of_a_store_without_the_other_keys(void **state)
{
	static const struct want wants[] = {
		{false, 0, ""},  {false, 255, "b"}, {false, 256, "b/"},          {false, 7, ""},    {false, 0, "c"},
		{true, 0, "b/"}, {true, 0, "\xff"}, {false, UINT32_MAX, "\xff"}, {true, 0, "b/63"}, {true, 0, ""}};
	struct store *full = fill(NULL);
	for (const struct want *w = wants; w < wants + ARRAY_SIZE(wants); w++) {
		struct store *own = fill(w);
		struct row_filter filter = row_filter_of(w->all_buckets, w->bucket, slice_str(w->prefix), 0);
		for (uint32_t rows_max = 1; rows_max <= COPIES; rows_max *= 4) {
			CLEANUP(buf_release) struct buf got = read_pages(full, &filter, rows_max);
			CLEANUP(buf_release)
			struct buf expected = read_pages(own, &(struct row_filter){0}, rows_max);
			assert_slice_equal(buf_slice(&got), buf_slice(&expected));
		}
		buf_release(&filter.bytes);
		store_close(own);
	}
	store_close(full);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(pages_are_those_of_a_store_without_the_other_keys),
	};
	return test_run("row_read", tests);
}

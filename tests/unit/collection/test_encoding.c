/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "collection/builder.h"

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)
#define ONE            "\0\0\0\0\0\0\xf0\x3f"
#define TWO            "\0\0\0\0\0\0\0\x40"

static void add(struct coll_builder *b, const char *member, const char *value, double score)
{
	coll_builder_add(
		b, &(struct coll_item){.member = slice_str(member), .value = slice_str(value), .score = score});
}

static void assert_builds(enum value_type type, struct slice expected)
{
	CLEANUP(coll_builder_release) struct coll_builder b = coll_builder_of(type);
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	assert_int_equal(coll_builder_finish(&b, &out), 0);
	add(&b, "b", "old", 3);
	add(&b, "", "x", 2);
	add(&b, "b", "", 1);
	assert_int_equal(coll_builder_finish(&b, &out), expected.data[1]);
	assert_true(slice_equal(buf_slice(&out), expected));
	assert_null(coll_flaw(type, expected));
	for (size_t size = 0; size < expected.size; size++)
		assert_non_null(coll_flaw(type, slice_of(expected.data, size)));
}

static void the_stored_bytes_never_change(void **state)
{
	assert_builds(VALUE_HASH, BYTES("\1\2\0\0\0\0\1x\1b\0"));
	assert_builds(VALUE_SET, BYTES("\1\2\0\0\0\0\1b"));
	assert_builds(VALUE_ZSET, BYTES("\1\2\0\0\0\1b" ONE "\0" TWO));
	assert_builds(VALUE_LIST, BYTES("\1\3\0\0\0\1b\0\1b"));
}

static void a_collection_has_only_one_encoding(void **state)
{
	assert_non_null(coll_flaw(VALUE_SET, BYTES("\2\1\0\0\0\1a")));
	assert_non_null(coll_flaw(VALUE_SET, BYTES("\1\0\0\0\0")));
	assert_non_null(coll_flaw(VALUE_SET, BYTES("\1\xff\xff\xff\xff\1a")));
	assert_non_null(coll_flaw(VALUE_SET, BYTES("\1\1\0\0\0\1ab")));
	assert_non_null(coll_flaw(VALUE_SET, BYTES("\1\1\0\0\0\x81\0a")));
	assert_non_null(coll_flaw(VALUE_SET, BYTES("\1\2\0\0\0\1b\1a")));
	assert_non_null(coll_flaw(VALUE_SET, BYTES("\1\2\0\0\0\1a\1a")));
	assert_non_null(coll_flaw(VALUE_ZSET, BYTES("\1\2\0\0\0\1a" ONE "\1a" TWO)));
	assert_non_null(coll_flaw(VALUE_ZSET, BYTES("\1\2\0\0\0\1a" TWO "\1b" ONE)));
	assert_non_null(coll_flaw(VALUE_ZSET, BYTES("\1\1\0\0\0\1a\0\0\0\0\0\0\xf8\x7f")));
}

static void long_items_are_read_back(void **state)
{
	static const uint8_t zeros[16384];
	static const size_t sizes[] = {127, 128, 16383, 16384};
	for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
		CLEANUP(buf_release) struct buf out = BUF_INIT;
		struct coll_item item = {.member = slice_of(zeros, sizes[i])}, read;
		coll_append_header(&out, 1);
		coll_append_item(&out, VALUE_LIST, &item);
		assert_int_equal(out.size, COLL_HEADER_SIZE + coll_item_size(VALUE_LIST, &item));
		struct coll_iter it = coll_iter_of(VALUE_LIST, buf_slice(&out));
		assert_true(coll_iter_next(&it, &read) && slice_equal(read.member, item.member));
		assert_false(coll_iter_next(&it, &read));
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_stored_bytes_never_change),
		cmocka_unit_test(a_collection_has_only_one_encoding),
		cmocka_unit_test(long_items_are_read_back),
	};
	return test_run("coll_encoding", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "resp/resp_failure.h"

static void expect(const char *reply, enum failure_kind kind, const char *reason)
{
	struct slice found = {0};
	assert_int_equal(resp_failure_decode(slice_str(reply), &found), kind);
	assert_true(slice_equal(found, slice_str(reason)));
}

static void every_kind_keeps_its_bytes_on_the_wire(void **state)
{
	static const char *const replies[] = {
		[FAILURE_INVALID] = "-ERR a b\r\n",        [FAILURE_WRONG_TYPE] = "-WRONGTYPE a b\r\n",
		[FAILURE_TOO_LARGE] = "-TOOLARGE a b\r\n", [FAILURE_CORRUPT] = "-CORRUPT a b\r\n",
		[FAILURE_NO_GROUP] = "-NOGROUP a b\r\n",   [FAILURE_GROUP_EXISTS] = "-BUSYGROUP a b\r\n",
	};
	for (enum failure_kind kind = FAILURE_INVALID; kind < ARRAY_SIZE(replies); kind++) {
		CLEANUP(buf_release) struct buf out = BUF_INIT;
		resp_failure_encode(&out, kind, "a\nb");
		assert_string_equal(buf_cstr(&out), replies[kind]);
		expect(replies[kind], kind, "a b");
	}
}

static void any_error_is_a_failure_and_nothing_else_is(void **state)
{
	expect("-NEWER TOOLARGE x\r\n", FAILURE_INVALID, "TOOLARGE x");
	expect("-word\r\n", FAILURE_INVALID, "word");
	expect("-\r\n", FAILURE_INVALID, "");
	expect("-\r", FAILURE_NONE, "");
	expect("", FAILURE_NONE, "");
	expect(":-1\r\n", FAILURE_NONE, "");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_kind_keeps_its_bytes_on_the_wire),
		cmocka_unit_test(any_error_is_a_failure_and_nothing_else_is),
	};
	return test_run("resp_failure", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "collection/command.h"
#include "replication/op/paxos/packed_reply.h"
#include "replication/op/paxos/retry_response.h"
#include "resp/resp_reply.h"

enum { FIELDS_MAX = 32 };

static void stored_results_keep_their_meaning(void **state)
{
	static const struct {
		const char *reply;
		uint64_t result;
	} cases[] = {
		{"1234.625", 0x0c000000637b5432},
		{"$14\r\n-1234567890.25\r\n", 0x0d63b1a98765432c},
		{",1e+20\r\n", 0x0e00000000013de2},
		{"$15\r\n1099511627776-3\r\n", 0x0f40000000000003},
		{"$19\r\n4398046511103-16383\r\n", 0x0fffffffffffffff},
		{"*1\r\n:200\r\n", 0x10800000000000c8},
		{"*1\r\n:-36028797018963967\r\n", 0x1000000000000001},
		{"*2\r\n$-1\r\n:134217727\r\n", 0x11fffffff0000000},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		uint64_t result;
		assert_true(packed_reply_encode(slice_str(cases[i].reply), &result));
		assert_int_equal(result, cases[i].result);

		CLEANUP(buf_release) struct buf reply = BUF_INIT;
		assert_true(packed_reply_decode(result, &reply));
		assert_string_equal(buf_cstr(&reply), cases[i].reply);
	}
}

static void what_would_change_is_not_packed(void **state)
{
	static const char *const replies[] = {
		"",
		"$",
		"123456789012345",
		",0.30000000000000004\r\n",
		"$3\r\n12a\r\n",
		"$4\r\n1\r\n2\r\n",
		"*1\r\n$2\r\n12\r\n",
		"*1\r\n:-36028797018963968\r\n",
		"*1\r\n_\r\n",
		"*2\r\n:0\r\n:134217728\r\n",
		"*2\r\n:0\r\n",
		"*-1\r\n",
		"*",
		"$15\r\n4398046511104-0\r\n",
		"$19\r\n1099511627776-16384\r\n",
		"$16\r\n1099511627776-03\r\n",
		"$16\r\n1099511627776--3\r\n",
	};
	for (size_t i = 0; i < ARRAY_SIZE(replies); i++) {
		uint64_t result;
		assert_false(packed_reply_encode(slice_str(replies[i]), &result));
	}
}

/** A BITFIELD that sets COUNT fields of TYPE. */
static bool is_promised_to_fit(uint32_t count, const char *type)
{
	enum { FIELD_WORDS = 4 };
	struct slice argv[2 + FIELD_WORDS * FIELDS_MAX] = {slice_str("bitfield"), slice_str("k")};
	const struct slice field[FIELD_WORDS] = {slice_str("set"), slice_str(type), slice_str("0"), slice_str("0")};
	for (size_t i = 0; i < count; i++)
		memcpy(&argv[2 + FIELD_WORDS * i], field, sizeof field);
	return coll_bitfield_reply_fits(&(struct coll_call){.argc = 2 + FIELD_WORDS * count, .argv = argv});
}

static bool array_is_packed(uint32_t count, int64_t element)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	resp_reply_array(&reply, count);
	for (uint32_t i = 0; i < count; i++)
		resp_reply_integer(&reply, element);

	uint64_t result;
	return packed_reply_encode(buf_slice(&reply), &result);
}

static void a_client_knows_which_bit_fields_are_packed(void **state)
{
	for (uint32_t count = 1; count <= FIELDS_MAX; count++) {
		for (unsigned width = 1; width < 63; width++) {
			char type[8];
			snprintf(type, sizeof type, "u%u", width);
			assert_int_equal(is_promised_to_fit(count, type),
					 array_is_packed(count, (INT64_C(1) << width) - 1));
			type[0] = 'i';
			assert_int_equal(is_promised_to_fit(count, type),
					 array_is_packed(count, -(INT64_C(1) << (width - 1))));
		}
	}
}

static void other_results_are_not_decoded(void **state)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	assert_false(packed_reply_decode((uint64_t)PACKED_UNCHANGED << PACKED_TAG_SHIFT, &reply));
	assert_false(packed_reply_decode(RESULT_FAILED, &reply));
	assert_false(packed_reply_decode((uint64_t)PACKED_OMITTED << PACKED_TAG_SHIFT, &reply));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(stored_results_keep_their_meaning),
		cmocka_unit_test(what_would_change_is_not_packed),
		cmocka_unit_test(a_client_knows_which_bit_fields_are_packed),
		cmocka_unit_test(other_results_are_not_decoded),
	};
	return test_run("packed_reply", tests);
}

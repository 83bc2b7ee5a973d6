/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "server/shard/parcel.h"

static void every_byte_that_is_not_on_the_wire_arrives(void **state)
{
	struct msg_local full;
	memset(&full, 1, sizeof full); /* valid for any field, so a new one needs no edit here */
	const struct msg request = {.opcode = OP_GET, .request = {.key = slice_str("k"), .local = full}};
	const struct msg result = {
		.opcode = OP_GET, .reply = true, .result = {.value = slice_str("v"), .local = full}};
	CLEANUP(parcel_release) struct parcel parcel = {0};
	CLEANUP(arena_release) struct arena arena = {0};
	struct msg got;

	assert_int_equal(parcel_pack(&parcel, &request), KV_OK);
	parcel_open(&parcel, &arena, &got);
	assert_true(slice_equal(got.request.key, request.request.key));
	assert_memory_equal(&got.request.local, &full, sizeof full);

	assert_int_equal(parcel_pack(&parcel, &result), KV_OK);
	parcel_open(&parcel, &arena, &got);
	assert_true(slice_equal(got.result.value, result.result.value));
	assert_memory_equal(&got.result.local, &full, sizeof full);

	/* A client or a peer cannot set them. */
	struct frame_header header;
	assert_int_equal(parcel_pack(&parcel, &request), KV_OK);
	assert_int_equal(frame_header_decode(parcel.frame.data, &FRAME_LIMITS_OPEN(VALUE_SIZE_MAX), &header),
			 FRAME_OK);
	const struct slice meta = slice_of(parcel.frame.data + FRAME_HEADER_SIZE, header.meta_size);
	got = request;
	assert_int_equal(codec_decode(&header, meta, slice_of(NULL, 0), &arena, &got), KV_OK);
	static const struct msg_local none;
	assert_memory_equal(&got.request.local, &none, sizeof none);
}

static void a_message_that_cannot_be_encoded_leaves_the_parcel_empty(void **state)
{
	CLEANUP(parcel_release) struct parcel parcel = {0};
	assert_int_equal(parcel_pack(&parcel, &(struct msg){.opcode = OP_GET, .request.key = slice_str("k")}),
			 KV_OK);
	assert_int_equal(parcel_pack(&parcel, &(struct msg){.opcode = OP_GET}), KV_INVALID);
	assert_int_equal(parcel.frame.size, 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_byte_that_is_not_on_the_wire_arrives),
		cmocka_unit_test(a_message_that_cannot_be_encoded_leaves_the_parcel_empty),
	};
	return test_run("parcel", tests);
}

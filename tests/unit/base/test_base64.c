/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/base64.h"
#include "base/rng.h"

static void base64_matches_the_vectors_of_its_rfc(void **state)
{
	static const char *const vectors[][2] = {{"", ""},
						 {"f", "Zg=="},
						 {"fo", "Zm8="},
						 {"foo", "Zm9v"},
						 {"foob", "Zm9vYg=="},
						 {"fooba", "Zm9vYmE="},
						 {"foobar", "Zm9vYmFy"}};
	for (size_t i = 0; i < ARRAY_SIZE(vectors); i++) {
		CLEANUP(buf_release) struct buf text = BUF_INIT, bytes = BUF_INIT;
		base64_encode(&text, slice_str(vectors[i][0]));
		assert_string_equal(buf_cstr(&text), vectors[i][1]);
		assert_true(base64_decode(&bytes, slice_str(vectors[i][1])));
		assert_slice_equal(buf_slice(&bytes), slice_str(vectors[i][0]));
	}
}

static void base64_that_no_encoder_writes_is_refused(void **state)
{
	static const char *const bad[] = {
		"Z", "Zg", "Zg=", "Zg===", "Zh==", "Zm9=", "====", "Zg==Zg==", "Zm 9v", "Z=g=", "Zm9v\n", "Zm9-"};
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		buf_append_str(&bytes, "kept");
		assert_false(base64_decode(&bytes, slice_str(bad[i])));
		assert_string_equal(buf_cstr(&bytes), "kept");
	}
}

static void random_bytes_come_back(void **state)
{
	struct rng rng;
	rng_init(&rng, 1);
	for (int round = 0; round < 2000; round++) {
		uint8_t bytes[64];
		size_t size = rng_below(&rng, sizeof bytes + 1);
		for (size_t i = 0; i < size; i++)
			bytes[i] = (uint8_t)rng_next(&rng);
		CLEANUP(buf_release) struct buf text = BUF_INIT, back = BUF_INIT;
		base64_encode(&text, slice_of(bytes, size));
		assert_true(base64_decode(&back, buf_slice(&text)));
		assert_slice_equal(buf_slice(&back), slice_of(bytes, size));
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(base64_matches_the_vectors_of_its_rfc),
		cmocka_unit_test(base64_that_no_encoder_writes_is_refused),
		cmocka_unit_test(random_bytes_come_back),
	};
	return test_run("base64", tests);
}

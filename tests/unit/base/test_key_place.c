/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/key_place.h"

enum { DIGITS = KEY_PLACE_DIGITS_MIN };

/** Steers the digits that end one byte before the end of NAME. */
static uint64_t steer(char *name, uint64_t target)
{
	uint8_t *digits = (uint8_t *)name + strlen(name) - 1 - DIGITS;
	return key_place_steer(slice_str(name), digits, DIGITS, target, KEY_PLACE_BITS);
}

static void a_helper_joins_its_owner_whatever_braces_that_has(void **state)
{
	static const char *const owners[] = {"job", "{}job", "job{", "job}", "}job{", "{}{job}"};
	for (size_t i = 0; i < ARRAY_SIZE(owners); i++) {
		char name[64];
		uint64_t target = key_hash(slice_str(owners[i]));
		snprintf(name, sizeof name, "%s.helper{00000000}", owners[i]);
		uint64_t number = steer(name, target);
		assert_true(key_place_agrees(key_hash(slice_str(name)), target, KEY_PLACE_BITS));
		assert_int_equal(strtoull(name + strlen(name) - 1 - DIGITS, NULL, 16), number);
		assert_int_equal(steer(name, target), number);
	}
}

static void an_earlier_tag_leaves_the_digits_alone(void **state)
{
	char name[] = "{job}.helper{0000002a}";
	assert_int_equal(steer(name, ~key_hash(slice_str(name))), 42);
	assert_string_equal(name, "{job}.helper{0000002a}");
}

static void the_digits_wrap_around(void **state)
{
	char name[] = "{ffffffff}";
	assert_int_equal(steer(name, key_hash(slice_str("{00000000}"))), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_helper_joins_its_owner_whatever_braces_that_has),
		cmocka_unit_test(an_earlier_tag_leaves_the_digits_alone),
		cmocka_unit_test(the_digits_wrap_around),
	};
	return test_run("key_place", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <float.h>

#include "base/decimal.h"

static void only_canonical_integers_are_read(void **state)
{
	static const char *const bad[] = {
		"", "-", "-0", "00", "01", "+1", " 1", "1 ", "1.0", "9223372036854775808", "-9223372036854775809"};
	int64_t number = 1;
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_false(decimal_parse(slice_str(bad[i]), &number));
	assert_true(decimal_parse(slice_str("0"), &number) && number == 0);
	assert_true(decimal_parse(slice_str("9223372036854775807"), &number) && number == INT64_MAX);
	assert_true(decimal_parse(slice_str("-9223372036854775808"), &number) && number == INT64_MIN);
}

static void a_float_is_the_whole_text_and_in_range(void **state)
{
	static const char *const bad[] = {"", " 1", "1 ", "nan", "1e99999", "1e-99999", "1,5"};
	long double number;
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_false(decimal_parse_float(slice_str(bad[i]), &number));
	assert_false(decimal_parse_float(slice_of("1\0", 2), &number));
	assert_true(decimal_parse_float(slice_str("5.0e3"), &number) && number == 5000);
	assert_true(decimal_parse_float(slice_str("inf"), &number) && number > LDBL_MAX);
}

static void floats_are_written_without_exponent_or_trailing_zeros(void **state)
{
	char text[DECIMAL_FLOAT_SIZE];
	assert_slice_equal(decimal_format_float(5200, text), slice_str("5200"));
	assert_slice_equal(decimal_format_float(10.5L + 0.1L, text), slice_str("10.6"));
	assert_slice_equal(decimal_format_float(-1e-30L, text), slice_str("0"));
	assert_int_equal(decimal_format_float(-LDBL_MAX, text).size, LDBL_MAX_10_EXP + 2);
}

/* Each text is the reply of Valkey for that score. */
static void doubles_are_written_with_the_fewest_digits(void **state)
{
	static const char *const texts[] = {"0",
					    "-0",
					    "-inf",
					    "0.1",
					    "-1.5",
					    "0.30000000000000004",
					    "0.000001",
					    "1e-7",
					    "0.0012345678",
					    "1.2345678e-4",
					    "1234.5678901",
					    "1.23456789012e+4",
					    "4611686018427387904",
					    "1e+19",
					    "12345678901234567000",
					    "5e-324",
					    "-1.7976931348623157e+308"};
	char text[DECIMAL_DOUBLE_SIZE];
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		double number;
		assert_true(decimal_parse_double(slice_str(texts[i]), &number));
		assert_slice_equal(decimal_format_double(number, text), slice_str(texts[i]));
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_canonical_integers_are_read),
		cmocka_unit_test(a_float_is_the_whole_text_and_in_range),
		cmocka_unit_test(floats_are_written_without_exponent_or_trailing_zeros),
		cmocka_unit_test(doubles_are_written_with_the_fewest_digits),
	};
	return test_run("decimal", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "cli/text/numeral.h"

static void assert_numeral(const char *text, enum numeral_kind kind, uint64_t value)
{
	uint64_t got = 0;
	enum numeral_kind got_kind = numeral_read(slice_str(text), &got);
	if (got_kind != kind || got != value)
		fail_msg("\"%s\" is of kind %d and has the value %llu", text, (int)got_kind,
			 (unsigned long long)got);
}

static void every_spelling_gives_the_same_number(void **state)
{
	static const char *const texts[] = {"86400000",     "086400000",  "+86400000",     "86400000.0",
					    "86400000,00",  "86,400,000", "86.400.000,00", "86 400 000",
					    "86400000.000", "86'400'000", "8.6400000E+07", "864000000e-1",
					    "86,400,000.00"};
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		assert_numeral(texts[i], NUMERAL_EXACT, 86400000);
	assert_numeral("3 600", NUMERAL_EXACT, 3600);
	assert_numeral("0.00E+00", NUMERAL_EXACT, 0);
	assert_numeral("18446744073709551615.0", NUMERAL_EXACT, UINT64_MAX);
}

static void digits_that_an_exponent_supplies_are_reported(void **state)
{
	assert_numeral("8.64E+07", NUMERAL_SHORTENED, 86400000);
	assert_numeral("8,640e7", NUMERAL_SHORTENED, 86400000);
	assert_numeral("1e19", NUMERAL_SHORTENED, UINT64_C(10000000000000000000));
}

static void fractions_ambiguities_and_overflows_are_refused(void **state)
{
	static const char *const texts[] = {"",
					    "-5",
					    "1.5",
					    "3.000",
					    "3,600",
					    "1.",
					    ".5",
					    "1e",
					    "1e-1",
					    "1,23,456",
					    "1 2345",
					    "5ms",
					    "0x10",
					    "2e19",
					    "1e100",
					    "1,000.000.000",
					    "18446744073709551616"};
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		assert_numeral(texts[i], NUMERAL_NONE, 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_spelling_gives_the_same_number),
		cmocka_unit_test(digits_that_an_exponent_supplies_are_reported),
		cmocka_unit_test(fractions_ambiguities_and_overflows_are_refused),
	};
	return test_run("numeral", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "cli/text/timestamp.h"

#define NOON_MS UINT64_C(1772366400000) /* of 1 March 2026 */

static void times_are_read_in_any_zone(void **state)
{
	static const struct {
		const char *text;
		uint64_t ms;
	} cases[] = {{"2026-03-01T12:00:00Z", NOON_MS},
		     {"2026-03-01 13:30:00+01:30", NOON_MS},
		     {"2026-02-28t23:00:00-13:00", NOON_MS},
		     {"2026-03-01T12:00:00.25z", NOON_MS + 250},
		     {"2026-03-01T12:00:00.123999999Z", NOON_MS + 123},
		     {"2026-03-01T11:59:60Z", NOON_MS - 1000},
		     {"1970-01-01T00:00:00Z", 0},
		     {"9999-12-31T23:59:59.999Z", TIMESTAMP_MS_MAX},
		     {"2026-03-01T13:00:00+0100", NOON_MS},
		     {"2026-03-01 13:00 +01", NOON_MS},
		     {"2026-03-01 12:00:00 UTC", NOON_MS},
		     {"2026-03-01T12:00Z", NOON_MS},
		     {"2026-03-01T06:30-05:30", NOON_MS},
		     {"-1h30m", NOON_MS - 5400000},
		     {"-15m", NOON_MS - 900000}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		uint64_t ms = 1, again = 1;
		assert_true(timestamp_parse(cases[i].text, NOON_MS, &ms));
		assert_int_equal(ms, cases[i].ms);
		assert_true(timestamp_parse(timestamp_of(ms).text, 0, &again));
		assert_int_equal(again, ms);
	}
}

static void times_that_are_ambiguous_or_do_not_exist_are_refused(void **state)
{
	static const char *const texts[] = {"",
					    "-",
					    "-15",
					    "-1h30",
					    "-1h-30m",
					    "2026-03-01T12:00",
					    "2026-03-01T12:00.5Z",
					    "2026-03-01T12:00+01:",
					    "2026-03-01T12:00+100",
					    "2026-03-01 12:00 CET",
					    "2026-03-01 12:00 UTC+1",
					    "15m",
					    "-99999d",
					    "2026-03-01",
					    "2026-03-01T12:00:00",
					    "2026-02-29T12:00:00Z",
					    "2026-13-01T12:00:00Z",
					    "2026-03-01T24:00:00Z",
					    "2026-03-01T12:00:61Z",
					    "2026-03-01T12:00:00.Z",
					    "2026-03-01T12:00:00Zx",
					    "2026-03-01T12:00:00+24:00",
					    "1969-12-31T23:59:59Z",
					    "9999-12-31T23:59:59-01:00"};
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		uint64_t ms;
		assert_false(timestamp_parse(texts[i], NOON_MS, &ms));
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(times_are_read_in_any_zone),
		cmocka_unit_test(times_that_are_ambiguous_or_do_not_exist_are_refused)};
	return test_run("timestamp", tests);
}

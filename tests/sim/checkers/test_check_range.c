/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The checker of ordered scans on scripted histories (tests/sim/checkers/script.h) of the keys a, b and c. A page is written as
 * its keys, each with the digit that is both its value and its version, and then a slash and the cursor: "a1b2/b".
 */
#include "tests/support/test.h"

#include "tests/sim/checkers/script.h"
#include "verify/check_range.h"
#include "verify/verify.h"

#define THREE_KEYS "1-2 put v1 ver=1\n3-4 put v2 ver=2 key=1\n5-6 put v3 ver=3 key=2\n"
#define STRONG     .level = HISTORY_STRONG

/** The checker that objects to the page TEXT, asked for after all of HISTORY; "" if none does. */
static const char *judge(const char *history, struct range_page page, const char *text)
{
	const struct slice names[] = {slice_str("a"), slice_str("b"), slice_str("c")};
	struct history h;
	struct verdict v = {0};
	struct range_item items[8];
	uint32_t count = 0, undecided;
	script_history(&h, history);
	h.key_count = ARRAY_SIZE(names);
	h.order = 100;
	for (; *text != '/'; text += 2) {
		uint64_t number = (uint64_t)(text[1] - '0');
		items[count++] =
			(struct range_item){.key = slice_of(text, 1), .content = number, .version.hi = number};
	}
	page.names = names;
	range_page_begin(&page, &h, 100 * USEC_PER_MSEC);
	if (range_page_end(&page, &h, items, count, slice_str(text + 1), 101 * USEC_PER_MSEC, &v))
		verify_history(&h, &v, &undecided);
	history_release(&h);
	return v.violated ? v.check : "";
}

#define PAGE(...)                 ((struct range_page){__VA_ARGS__})
#define GOOD(history, page, text) assert_string_equal(judge(history, page, text), "")
#define BAD(history, page, text)  assert_string_not_equal(judge(history, page, text), "")
#define MALFORMED(page, text)     assert_string_equal(judge(THREE_KEYS, page, text), "range")

static void right_pages_pass(void **state)
{
	GOOD(THREE_KEYS, PAGE(STRONG), "a1b2c3/");
	GOOD(THREE_KEYS, PAGE(STRONG, .reverse = true), "c3b2a1/");
	GOOD(THREE_KEYS, PAGE(STRONG, .limit = 2), "a1/a");
	GOOD(THREE_KEYS, PAGE(STRONG, .cursor = slice_str("a")), "b2c3/");
	GOOD(THREE_KEYS, PAGE(STRONG, .cursor = slice_str("c"), .reverse = true), "b2/b");
	GOOD(THREE_KEYS, PAGE(STRONG, .from = slice_str("b"), .to = slice_str("c")), "b2/");
	GOOD(THREE_KEYS, PAGE(STRONG, .prefix = slice_str("c")), "c3/");
	GOOD(THREE_KEYS "7-8 delete ver=4\n", PAGE(STRONG), "/a");
}

static void malformed_pages_fail(void **state)
{
	MALFORMED(PAGE(STRONG), "b2a1c3/");
	MALFORMED(PAGE(STRONG), "a1a1b2c3/");
	MALFORMED(PAGE(STRONG), "a1b2c3d4/");
	MALFORMED(PAGE(STRONG), "a1b2/a");
	MALFORMED(PAGE(STRONG, .reverse = true), "a1b2c3/");
	MALFORMED(PAGE(STRONG, .limit = 2), "a1b2c3/");
	MALFORMED(PAGE(STRONG, .cursor = slice_str("a")), "a1b2c3/");
	MALFORMED(PAGE(STRONG, .cursor = slice_str("a")), "/a");
	MALFORMED(PAGE(STRONG, .to = slice_str("c")), "a1b2c3/");
	MALFORMED(PAGE(STRONG, .prefix = slice_str("b")), "b2/c");
}

static void a_strong_page_may_not_skip_a_key(void **state)
{
	BAD(THREE_KEYS, PAGE(STRONG), "a1c3/");
	BAD(THREE_KEYS, PAGE(STRONG), "a1b2/");
	BAD(THREE_KEYS, PAGE(STRONG), "a1/b");
	GOOD(THREE_KEYS, PAGE(.level = HISTORY_EVENTUAL), "a1c3/");
}

static void a_strong_page_may_not_show_the_past(void **state)
{
	BAD(THREE_KEYS "7-8 delete ver=4 key=1\n", PAGE(STRONG), "a1b2c3/");
	BAD(THREE_KEYS "7-8 put v4 ver=4 key=1\n", PAGE(STRONG), "a1b2c3/");
	GOOD(THREE_KEYS "7-8 put v4 ver=4 key=1\n", PAGE(.level = HISTORY_EVENTUAL), "a1b2c3/");
}

static void no_page_may_show_what_was_not_written(void **state)
{
	BAD(THREE_KEYS, PAGE(.level = HISTORY_EVENTUAL), "a1b4c3/");
	BAD(THREE_KEYS "7-8 put v4 refused key=1\n", PAGE(STRONG), "a1b4c3/");
}

static void a_deletion_in_doubt_may_show_or_not(void **state)
{
	GOOD(THREE_KEYS "7-8 delete doubt key=1\n", PAGE(STRONG), "a1b2c3/");
	GOOD(THREE_KEYS "7-8 delete doubt key=1\n", PAGE(STRONG), "a1c3/");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(right_pages_pass),
		cmocka_unit_test(malformed_pages_fail),
		cmocka_unit_test(a_strong_page_may_not_skip_a_key),
		cmocka_unit_test(a_strong_page_may_not_show_the_past),
		cmocka_unit_test(no_page_may_show_what_was_not_written),
		cmocka_unit_test(a_deletion_in_doubt_may_show_or_not),
	};
	return test_run("check_range", tests);
}

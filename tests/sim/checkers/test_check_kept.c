/* SPDX-License-Identifier: Apache-2.0 */
/* Acknowledged writes stay until a concurrent or later write displaces them. Order numbers are milliseconds. */
#include "tests/support/test.h"

#include "proto/limits.h"
#include "tests/sim/checkers/script.h"
#include "verify/check_kept.h"
#include "verify/resolve.h"

_Static_assert(KEPT_CLOCK_ERROR_MS == 2 * MAX_DRIFT_MS, "verify/ cannot include the limits of the protocol");

enum { CLOCK_BOUND_MS = 100 };

/* Judges the history TEXT and, unless FINAL is NULL, a replica that ends with that content. */
static bool holds(const char *text, const uint64_t *final)
{
	struct history h, resolved;
	struct replicas r = {0};
	struct verdict v = {0};
	script_history(&h, text);
	h.clock_bound_us = CLOCK_BOUND_MS * USEC_PER_MSEC;
	resolve(&h, &resolved);
	if (final)
		replicas_add(&r, &(struct replica_copy){.value = *final});
	bool good = check_kept(&resolved, &v) && check_kept_replicas(&resolved, &r, &v);
	assert_int_equal(good, !v.violated);
	replicas_release(&r);
	resolve_release(&resolved);
	history_release(&h);
	return good;
}

#define GOOD(text)               assert_true(holds(text, NULL))
#define BAD(text)                assert_false(holds(text, NULL))
#define MAY_END(text, value)     assert_true(holds(text, &(uint64_t){value}))
#define MAY_NOT_END(text, value) assert_false(holds(text, &(uint64_t){value}))

#define ONE     "1-2 eventual put v1 acks=all ver=10\n"
#define ONE_TWO ONE "3-4 eventual put v2 acks=all ver=20\n"

static void a_read_does_not_erase_a_write(void **state)
{
#define READ_BETWEEN ONE "3-4 put v9 if_ver=5 failed found=v1 ver=10 client=1\n5-6 get v1 ver=10\n"
	MAY_END(READ_BETWEEN "7-8 eventual put v2 acks=all ver=20", 2);
	MAY_NOT_END(READ_BETWEEN "7-8 eventual put v2 acks=all ver=20", 1);
	MAY_END(READ_BETWEEN "7-8 eventual delete acks=all ver=20", CONTENT_NONE);
	MAY_NOT_END(READ_BETWEEN "7-8 eventual delete acks=all ver=20", 1);
	MAY_NOT_END("1-4 get client=1\n2-3 eventual put v1 acks=all ver=10", CONTENT_NONE);
}

static void the_settled_state_reflects_every_acknowledged_write(void **state)
{
	MAY_NOT_END(ONE "3-4 eventual put v2 acks=one ver=20", 1);
	MAY_NOT_END(ONE "3-4 session put v2 ver=20", 1);
	MAY_END(ONE "3-4 eventual put v2 doubt", 1);
	MAY_END(ONE "3-4 eventual put v2 acks=all ver=20 key=1", 1);
	MAY_END("1-2 get", CONTENT_NONE);
}

static void a_concurrent_write_may_win(void **state)
{
	MAY_END("1-4 eventual put v1 ver=10 client=1\n2-3 eventual put v2 ver=20", 1);
	MAY_END("1-4 eventual put v1 ver=10 client=1\n2-3 eventual put v2 ver=20", 2);
	MAY_END("1-2 put v1 doubt\n500-501 eventual put v2 ver=20", 1);
	MAY_END("1- delete\n500-501 eventual put v2 ver=20", CONTENT_NONE);
	/* A third write that overlaps both does not change their order. */
	MAY_NOT_END("1-9 put v3 ver=15 client=1\n2-3 eventual put v1 ver=10\n4-5 eventual put v2 ver=20", 1);
}

static void a_write_that_never_happened_displaces_nothing(void **state)
{
	MAY_END(ONE "3-4 delete doubt", CONTENT_NONE);
	MAY_NOT_END(ONE "3-4 delete refused", CONTENT_NONE);
	MAY_NOT_END(ONE "3-4 delete if_ver=5 failed ver=10", CONTENT_NONE);
	MAY_NOT_END(ONE "3-4 delete doubt\n5-6 ask 1 never", CONTENT_NONE);
	MAY_NOT_END("1-2 delete doubt\n3-4 ask 0 committed ver=5\n5-6 eventual put v1 ver=10", CONTENT_NONE);
}

static void clocks_excuse_only_other_clients_within_the_bound(void **state)
{
	MAY_END("1-2 eventual put v1 ver=30 client=1\n102-103 eventual put v2 ver=20", 1);
	MAY_NOT_END("1-2 eventual put v1 ver=30 client=1\n103-104 eventual put v2 ver=20", 1);
	/* The versions are in order, so no clock is to blame. */
	MAY_NOT_END("1-2 eventual put v1 ver=10 client=1\n3-4 eventual put v2 ver=20", 1);
	/* The writer never learned the version of its first write. */
	MAY_END("1-2 put v1 doubt\n3-4 ask 0 committed ver=30 client=1\n5-6 eventual put v2 ver=20", 1);
	MAY_NOT_END("1-2 put v1 doubt\n3-4 ask 0 committed ver=30\n5-6 eventual put v2 ver=20", 1);
}

static void one_clients_writes_end_in_order_at_any_level(void **state)
{
	MAY_NOT_END("1-2 eventual put v1 ver=30\n3-4 eventual put v2 ver=20", 1);
	MAY_NOT_END("1-2 put v1 ver=30\n3-4 eventual put v2 ver=20", 1);
	MAY_NOT_END("1-2 eventual put v1 ver=30\n3-4 put v2 ver=20", 1);
	MAY_NOT_END("1-2 delete ver=30\n3-4 session put v2 ver=20", CONTENT_NONE);
}

static void a_strong_read_sees_a_quorum_write(void **state)
{
	GOOD(ONE_TWO "5-6 get v2 ver=20");
	BAD(ONE_TWO "5-6 get v1 ver=10");
	BAD(ONE_TWO "5-6 get");
	BAD(ONE "3-4 eventual put v2 acks=majority ver=20\n5-6 get v1 ver=10 client=1");
	GOOD(ONE "3-4 eventual put v2 acks=one ver=20\n5-6 get v1 ver=10");
	GOOD(ONE "3-6 eventual put v2 acks=all ver=20\n5-7 get v1 ver=10 client=1");
	GOOD(ONE_TWO "5-6 eventual get v1 ver=10");
	GOOD(ONE_TWO "5-8 get\n6-7 delete ver=30 client=1");
	BAD(ONE_TWO "5-6 get\n7-8 delete ver=30 client=1");
}

static void a_condition_sees_a_quorum_write(void **state)
{
	GOOD(ONE_TWO "5-6 put v3 if_ver=10 failed found=v2 ver=20");
	BAD(ONE_TWO "5-6 put v3 if_ver=20 failed found=v1 ver=10");
	BAD(ONE_TWO "5-6 put v3 if_ver=20 failed ver=10");
	GOOD(ONE_TWO "5-6 put v3 fence=1 fenced ver=10");
	GOOD(ONE_TWO "5-6 put v3 if_ver=20 ver=30");
	BAD(ONE_TWO "5-6 put v3 if_ver=10 ver=30");
	BAD(ONE_TWO "5-6 put v3 if=v1 ver=30");
	BAD(ONE_TWO "5-6 delete if_ver=0 ver=30");
	BAD(ONE "3-4 eventual delete acks=all ver=20\n5-6 put v3 present ver=30");
}

static void increments_and_appends_build_on_a_quorum_write(void **state)
{
#define RESET "1-2 add 5 res=5 ver=10\n3-4 eventual delete acks=all ver=20\n"
	GOOD(RESET "5-6 add 1 res=1 ver=30\n7-8 get n1 ver=30");
	BAD(RESET "5-6 add 1 res=6 ver=30");
	BAD(RESET "5-6 get n5 ver=10");
	GOOD(ONE_TWO "5-6 append v3 ver=30\n7-8 get v2+v3 ver=30");
	BAD(ONE_TWO "5-6 append v3 ver=30\n7-8 get v1+v3 ver=30");
	BAD(ONE_TWO "5-6 append v3 ver=30\n7-8 get v3 ver=30");
}

static void a_crash_excuses_only_the_unsynced_write(void **state)
{
	MAY_END(ONE "3-4 eventual put v2 acks=all ver=20 crashed\n5-6 get v1 ver=10", 1);
	MAY_NOT_END(ONE "3-4 eventual put v2 acks=all ver=20 crashed", CONTENT_NONE);
	MAY_NOT_END("1-2 eventual put v1 ver=10 crashed\n3-4 eventual put v2 ver=20", 1);
}

static void expiry_excuses_only_the_value_that_expires(void **state)
{
	GOOD("1-2 eventual put v1 acks=all ttl=500 ver=10\n600-601 get");
	BAD("1-2 eventual put v1 acks=all ttl=500 ver=10\n3-4 get");
	MAY_END("1-2 eventual put v1 ttl=5 ver=10\n3-4 append v2 ver=20", CONTENT_NONE);
	MAY_NOT_END("1-2 eventual put v1 ttl=5 ver=10\n30-40 eventual put v2 ver=20", CONTENT_NONE);
}

#define OVERLAP_GOOD(text) assert_true(script_holds(check_overlap, text))
#define OVERLAP_BAD(text)  assert_false(script_holds(check_overlap, text))

static void a_read_with_replies_reflects_the_writes_that_it_overlaps(void **state)
{
	OVERLAP_BAD("1-2 eventual put v1 acks=majority ver=10\n3-4 get replies=majority");
	OVERLAP_BAD("1-2 put v1 ver=10\n3-4 put v2 ver=20\n5-6 get v1 replies=majority ver=10");
	OVERLAP_BAD("1-2 eventual put v1 acks=all ver=10\n3-4 get replies=one");
	OVERLAP_BAD("1-2 eventual put v1 acks=one ver=10\n3-4 get replies=all");
	OVERLAP_BAD("1-2 eventual put v1 acks=one ver=10\n3-4 get\n5-6 get replies=all");
	OVERLAP_BAD("1-2 put v1 ver=10\n3-4 eventual delete acks=majority ver=20\n5-6 get v1 replies=all ver=10");
	OVERLAP_GOOD("1-2 eventual put v1 acks=majority ver=10\n3-4 get v1 replies=majority ver=10");
}

static void a_read_with_replies_may_miss_other_writes(void **state)
{
	OVERLAP_GOOD("1-2 eventual put v1 acks=one ver=10\n3-4 get replies=majority");
	OVERLAP_GOOD("1-2 eventual put v1 acks=majority ver=10\n3-4 get replies=one");
	OVERLAP_GOOD("1-4 eventual put v1 acks=majority ver=10\n3-5 get replies=majority");
	OVERLAP_GOOD("1-2 eventual put v1 acks=majority doubt ver=10\n3-4 get replies=all");
}

#define OVERWRITTEN_SUM "1-2 add 1 res=1 ver=10\n3-4 eventual delete acks=all ver=20\n"

static void a_read_with_replies_may_see_a_cancelled_sum(void **state)
{
	OVERLAP_GOOD(OVERWRITTEN_SUM "5-9 add 1 res=2 ver=50\n6-7 get n1 replies=majority ver=30");
	OVERLAP_BAD(OVERWRITTEN_SUM "5-9 add 1 res=2 ver=50\n6-7 get n1 replies=majority ver=10");
	OVERLAP_BAD(OVERWRITTEN_SUM "6-7 get n1 replies=majority ver=30");
	OVERLAP_BAD(OVERWRITTEN_SUM "6-7 get n1 replies=majority ver=30\n8-9 add 1 res=2 ver=50");
}

static void a_read_with_replies_may_see_a_cancelled_delete(void **state)
{
	OVERLAP_GOOD("1-2 put v1 ver=10\n3-9 delete failed\n5-6 get replies=majority ver=20");
	OVERLAP_BAD("1-2 put v1 ver=10\n3-9 delete failed\n5-6 get replies=majority");
	OVERLAP_BAD("1-2 put v1 ver=10\n5-6 get replies=majority ver=20\n7-9 delete failed");
	OVERLAP_BAD("1-2 put v1 ver=10\n3-9 eventual delete refused\n5-6 get replies=majority ver=20");
}

#define LOCAL "1-2 eventual put v1 acks=local region=1 ver=10"

static void a_local_read_reflects_its_region_and_each(void **state)
{
	OVERLAP_BAD(LOCAL "\n3-4 get replies=local region=1");
	OVERLAP_BAD(LOCAL "\n3-4 get\n5-6 get replies=local region=1");
	OVERLAP_BAD(LOCAL "\n3-4 get replies=all");
	OVERLAP_BAD("1-2 eventual put v1 acks=each ver=10\n3-4 get replies=local region=2");
	OVERLAP_BAD("1-2 eventual put v1 acks=each ver=10\n3-4 get replies=majority");
	BAD("1-2 eventual put v1 acks=each ver=10\n3-4 get");
	OVERLAP_GOOD(LOCAL "\n3-4 get v1 replies=local region=1 ver=10");
}

static void a_local_quorum_need_not_meet_any_other(void **state)
{
	OVERLAP_GOOD(LOCAL "\n3-4 get replies=local region=2");
	OVERLAP_GOOD(LOCAL "\n3-4 get replies=majority");
	GOOD(LOCAL "\n3-4 get");
	OVERLAP_GOOD("1-2 eventual put v1 acks=majority ver=10\n3-4 get replies=local region=1");
	OVERLAP_GOOD("1-2 put v1 ver=10\n3-4 get replies=local region=1");
	MAY_NOT_END(LOCAL, CONTENT_NONE);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_read_with_replies_reflects_the_writes_that_it_overlaps),
		cmocka_unit_test(a_read_with_replies_may_miss_other_writes),
		cmocka_unit_test(a_read_with_replies_may_see_a_cancelled_sum),
		cmocka_unit_test(a_read_with_replies_may_see_a_cancelled_delete),
		cmocka_unit_test(a_local_read_reflects_its_region_and_each),
		cmocka_unit_test(a_local_quorum_need_not_meet_any_other),
		cmocka_unit_test(a_read_does_not_erase_a_write),
		cmocka_unit_test(the_settled_state_reflects_every_acknowledged_write),
		cmocka_unit_test(a_concurrent_write_may_win),
		cmocka_unit_test(a_write_that_never_happened_displaces_nothing),
		cmocka_unit_test(clocks_excuse_only_other_clients_within_the_bound),
		cmocka_unit_test(one_clients_writes_end_in_order_at_any_level),
		cmocka_unit_test(a_strong_read_sees_a_quorum_write),
		cmocka_unit_test(a_condition_sees_a_quorum_write),
		cmocka_unit_test(increments_and_appends_build_on_a_quorum_write),
		cmocka_unit_test(a_crash_excuses_only_the_unsynced_write),
		cmocka_unit_test(expiry_excuses_only_the_value_that_expires),
	};
	return test_run("check_kept", tests);
}

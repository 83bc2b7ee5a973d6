/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The checker of watches on hand-written histories (tests/sim/checkers/script.h) and logs. A log is a list of steps, each behind its
 * order number: start, initial, poll, put CONTENT VERSION, delete VERSION, resync, synced, rewind COUNT, finish.
 * The watch covers key 0; `other` is a deletion of key 1.
 */
#include "tests/support/test.h"

#include "tests/sim/checkers/script.h"
#include "verify/check_watch.h"

static void read_step(struct watch_log *log, struct history *h, char *step)
{
	char *rest;
	uint64_t at = strtoull(step, &rest, 10);
	const char *word = strtok_r(rest, " ", &rest);
	uint64_t first = strtoull(rest, &rest, 10), second = strtoull(rest, NULL, 10);
	h->order = at - 1;
	if (strcmp(word, "start") == 0 || strcmp(word, "initial") == 0) {
		watch_log_init(log, h, 0, strcmp(word, "initial") == 0);
		watch_log_cover(log, 0);
		watch_log_establish(log, h, at * USEC_PER_MSEC);
	} else if (strcmp(word, "poll") == 0) {
		watch_log_poll(log, h);
	} else if (strcmp(word, "put") == 0) {
		watch_log_add(log, h, (struct watch_log_event){.content = first, .version.hi = second});
	} else if (strcmp(word, "delete") == 0) {
		watch_log_add(log, h, (struct watch_log_event){.type = WATCH_LOG_DELETE, .version.hi = first});
	} else if (strcmp(word, "other") == 0) {
		watch_log_add(log, h, (struct watch_log_event){.type = WATCH_LOG_DELETE, .key = 1});
	} else if (strcmp(word, "resync") == 0) {
		watch_log_add(log, h, (struct watch_log_event){.type = WATCH_LOG_RESYNC});
	} else if (strcmp(word, "synced") == 0) {
		watch_log_add(log, h, (struct watch_log_event){.type = WATCH_LOG_SYNCED});
	} else if (strcmp(word, "rewind") == 0) {
		watch_log_rewind(log, (uint32_t)first);
	} else {
		assert_string_equal(word, "finish");
		watch_log_finish(log);
	}
}

/* WANTED is part of the violation's message, or NULL if there must be none. */
static void expect(const char *history, const char *steps, const char *wanted)
{
	struct history h;
	struct watch_log log = {0};
	struct verdict v = {0};
	char *copy = strdup(steps), *rest;
	script_history(&h, history);
	for (char *step = strtok_r(copy, ",", &rest); step; step = strtok_r(NULL, ",", &rest))
		read_step(&log, &h, step);
	bool holds = check_watch(&h, &log, &v);
	free(copy);
	watch_log_release(&log);
	history_release(&h);
	if (wanted ? holds || !strstr(v.message, wanted) : !holds)
		fail_msg("%s: expected \"%s\", got \"%s\"", steps, wanted ? wanted : "", v.message);
}

#define TWO_PUTS "10-11 put v1 ver=10\n20-21 put v2 ver=20\n80-81 get v2 ver=20"
#define DELETED  "10-11 put v1 ver=10\n20-21 delete ver=20\n80-81 get ver=20"

static void versions_never_go_back(void **state)
{
	expect(TWO_PUTS, "1 start, 30 put 1 10, 31 put 2 20, 32 put 2 20, 90 finish", NULL);
	expect(TWO_PUTS, "1 start, 30 put 2 20, 31 put 1 10", "goes back");
	expect(TWO_PUTS, "1 start, 30 put 2 20, 31 resync, 32 put 1 10", "goes back");
	expect(TWO_PUTS, "1 start, 30 put 2 20, 31 rewind 0, 32 put 1 10", "goes back");
	expect(TWO_PUTS, "1 start, 30 put 1 10, 31 put 2 10", "another value");
	expect(TWO_PUTS, "1 start, 30 put 1 0", "no version");
	expect(DELETED, "1 start, 30 put 1 10, 31 delete 0, 32 put 1 10", "brings back");
	expect(DELETED, "1 start, 30 put 1 10, 31 delete 10", "version of a value");
}

static void only_watched_keys_are_shown(void **state) { expect(TWO_PUTS, "1 start, 30 other", "not watched"); }

static void a_write_without_effect_is_never_shown(void **state)
{
	expect(TWO_PUTS, "1 start, 30 put 7 30", "nobody had written");
	expect(TWO_PUTS, "1 start, 15 put 2 20", "nobody had written");
	expect(TWO_PUTS, "1 start, 30 put 2 15", "another version");
	expect("10-11 put v1 refused", "1 start, 30 put 1 10", "not applied");
	expect("10-11 put v1 doubt\n40-41 ask 0 never", "1 start, 30 put 1 10", "not applied");
	expect("10-11 put v1 doubt\n40-41 get v1 ver=10", "1 start, 30 put 1 10, 90 finish", NULL);
	expect("10-11 put v1 doubt\n40-41 get", "1 start, 30 put 1 10", "never took effect");
	expect("5-6 put v1 ver=10\n10-11 put v2 doubt\n40-41 get v1 ver=10", "1 start, 30 put 2 20",
	       "never took effect");
	expect("5-6 put v1 ver=10\n10-11 put v2 doubt\n12-41 put v3 if_ver=10 ver=30", "1 start, 30 put 2 20",
	       "never took effect");
	expect("5-6 put v1 ver=10\n10-11 put v2 doubt\n12-41 put v3 if=v2 ver=30", "1 start, 30 put 2 20", NULL);
	expect("5-6 put v1 doubt\n10-11 put v2 doubt\n40-41 get v1 ver=10", "1 start, 30 put 2 10", "wrong value");
}

static void a_deletion_has_a_cause(void **state)
{
	expect(DELETED, "1 start, 30 put 1 10, 31 delete 20, 90 finish", NULL);
	expect("10-11 put v1 ver=10", "1 start, 30 put 1 10, 31 delete 0", "did not happen");
	expect("10-11 put v1 ver=10", "15 start, 31 delete 0", "did not happen");
	expect("10-11 put v1 ver=10\n12-13 delete refused", "15 start, 31 delete 20", "did not happen");
	expect("10-11 put v1 ver=10\n12-13 delete doubt\n40-41 get v1 ver=10", "1 start, 31 delete 20",
	       "never took effect");
}

static void a_poll_shows_no_replaced_state(void **state)
{
	expect(TWO_PUTS, "1 start, 15 poll, 30 put 1 10", NULL);
	expect(TWO_PUTS, "1 start, 25 poll, 30 put 1 10", "replaced");
}

static void the_final_state_is_delivered(void **state)
{
	expect(TWO_PUTS, "1 start, 30 put 2 20, 90 finish", NULL);
	expect(TWO_PUTS, "1 start, 30 put 1 10", NULL);
	expect(TWO_PUTS, "1 start, 30 put 1 10, 90 finish", "final value");
	expect(TWO_PUTS, "15 start, 90 finish", "final value");
	expect(TWO_PUTS, "25 start, 90 finish", NULL);
	expect("10-11 eventual put v1 ver=10\n80-81 get v1 ver=10", "1 start, 90 finish", "final value");
	expect("10-11 put v1 doubt\n30-31 get\n80-81 get v1 ver=10", "20 start, 90 finish", "final value");
	expect(DELETED, "1 start, 30 put 1 10, 90 finish", "final deletion");
	expect(DELETED, "1 start, 90 finish", "final deletion");
	expect(DELETED, "1 start, 30 delete 0, 90 finish", NULL);
}

static void an_expiry_is_delivered(void **state)
{
	const char *expires = "10-11 put v1 ttl=30 ver=10\n80-81 get ver=11";
	expect(expires, "1 start, 20 put 1 10, 50 delete 11, 90 finish", NULL);
	expect(expires, "1 start, 20 put 1 10, 90 finish", "expiry");
	expect(expires, "20 start, 90 finish", "expiry");
	expect(expires, "60 start, 90 finish", NULL);
	expect("10-11 put v1 ttl=75 ver=10\n80-81 get v1 ttl=1 ver=10", "1 start, 88 delete 11, 90 finish", NULL);
}

static void a_resume_leaves_no_gap(void **state)
{
	expect(TWO_PUTS, "1 start, 15 put 1 10, 30 put 2 20, 40 rewind 1, 50 put 2 20, 90 finish", NULL);
	expect(TWO_PUTS, "1 start, 15 put 1 10, 30 put 2 20, 40 rewind 1, 90 finish", "final value");
}

static void a_listing_is_complete(void **state)
{
	expect(TWO_PUTS, "25 initial, 30 put 2 20, 31 synced, 90 finish", NULL);
	expect(TWO_PUTS, "25 initial, 31 synced, 32 put 2 20", "lacks the key");
	expect(TWO_PUTS, "1 initial, 31 synced, 32 put 2 20, 90 finish", NULL);
	expect(TWO_PUTS, "25 initial, 30 put 2 20, 90 finish", "never ended");
	expect(TWO_PUTS, "1 start, 31 synced", "never began");
	expect(TWO_PUTS, "1 start, 30 put 2 20, 35 poll, 40 resync, 41 put 2 20, 42 synced, 90 finish", NULL);
	expect(TWO_PUTS, "1 start, 30 put 2 20, 35 poll, 40 resync, 42 synced", "lacks the key");
	expect(TWO_PUTS, "1 start, 30 put 2 20, 40 resync, 42 synced, 90 finish", "final value");
	expect(DELETED, "1 start, 15 put 1 10, 35 poll, 40 resync, 42 synced, 90 finish", NULL);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(versions_never_go_back),
		cmocka_unit_test(only_watched_keys_are_shown),
		cmocka_unit_test(a_write_without_effect_is_never_shown),
		cmocka_unit_test(a_deletion_has_a_cause),
		cmocka_unit_test(a_poll_shows_no_replaced_state),
		cmocka_unit_test(the_final_state_is_delivered),
		cmocka_unit_test(an_expiry_is_delivered),
		cmocka_unit_test(a_resume_leaves_no_gap),
		cmocka_unit_test(a_listing_is_complete),
	};
	return test_run("check_watch", tests);
}

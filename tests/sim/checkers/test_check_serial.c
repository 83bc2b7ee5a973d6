/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The checker of strict serializability on hand-written histories, and on those of a model store with and without faults.
 *
 * A history is one transaction a line: "1-4" are its order numbers ("1-": no response), then words and steps. Keys a and b are
 * accounts, x and y are lists. Steps, each with an optional "@VERSION":
 *
 *     x+        appends                       x=0,2     reads the elements of the steps 0 and 2 of the history
 *     a+5 a-5   adds                          a=7       reads a balance
 *     a!5       overwrites with 5
 *     a?10      expects version 10            a?10=7    and finds something else
 */
#include "tests/support/test.h"

#include <inttypes.h>

#include "verify/check_serial.h"
#include "verify/serial_plan.h"

static void read_step(struct serial_history *h, const char *word)
{
	static const char keys[] = "abxy";
	uint32_t key = (uint32_t)(strchr(keys, word[0]) - keys);
	enum serial_kind write = key < h->account_count ? SERIAL_ADD : SERIAL_APPEND;
	struct serial_step *s = serial_add(h,
					   word[1] == '='   ? SERIAL_READ
					   : word[1] == '?' ? SERIAL_EXPECT
							    : write,
					   key);
	const char *version = strchr(word, '@');
	s->version.hi = version ? strtoull(version + 1, NULL, 10) : 0;
	s->as_put = s->overwrites = word[1] == '!';
	s->new_balance = s->overwrites ? strtoll(word + 2, NULL, 10) : 0;
	if (s->kind == SERIAL_ADD)
		s->delta = strtoll(word + 1, NULL, 10);
	if (s->kind == SERIAL_EXPECT)
		s->expected.hi = strtoull(word + 2, NULL, 10);
}

/* Lists without a version get their length as one. */
static void read_content(struct serial_history *h, struct serial_step *s, const char *word)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct stamp version = s->version;
	for (const char *at = strchr(word, '=') + 1; *at && *at != '@'; at++)
		buf_append_u8(&bytes, *at == ',' ? ';' : (uint8_t)*at);
	if (s->key >= h->account_count && bytes.size > 0) {
		buf_append_u8(&bytes, ';');
		version.hi = version.hi ? version.hi : bytes.size;
	}
	serial_saw(h, s, buf_slice(&bytes), version);
}

static bool read_word(struct serial_txn *t, const char *word)
{
	if (strcmp(word, "doubt") == 0)
		t->outcome = HISTORY_DOUBT;
	else if (strcmp(word, "refused") == 0)
		t->outcome = HISTORY_REFUSED;
	else if (strcmp(word, "failed") == 0)
		t->outcome = HISTORY_FAILED;
	else if (strcmp(word, "single") == 0)
		t->single = true;
	else if (strcmp(word, "piped") == 0)
		t->pipelined = true;
	else if (strcmp(word, "keyed") == 0)
		t->pipelined = t->by_key = true;
	else if (strcmp(word, "other") == 0)
		t->client = 1;
	else if (strcmp(word, "weak") == 0)
		t->single = t->weak = true;
	else if (strncmp(word, "committed:", 10) == 0)
		t->told_committed = strtoull(word + 10, NULL, 10);
	else if (strncmp(word, "never:", 6) == 0)
		t->told_never = strtoull(word + 6, NULL, 10);
	else
		return false;
	return true;
}

static void read_history(struct serial_history *h, char *text)
{
	const char *words[32] = {0};
	char *lines, *rest, *end;
	serial_init(h, 2);
	for (char *line = strtok_r(text, "\n", &lines); line; line = strtok_r(NULL, "\n", &lines)) {
		uint32_t index = serial_invoke(h, 0);
		struct serial_txn *t = &h->txns[index];
		t->invoke = strtoull(strtok_r(line, " ", &rest), &end, 10);
		t->complete = end[1] ? strtoull(end + 1, NULL, 10) : HISTORY_NEVER;
		t->outcome = end[1] ? HISTORY_DONE : HISTORY_PENDING;
		for (const char *word; (word = strtok_r(NULL, " ", &rest));) {
			if (read_word(t, word))
				continue;
			assert_true(h->step_count < ARRAY_SIZE(words));
			words[h->step_count] = word;
			read_step(h, word);
		}
	}
	h->order = 99;
	for (uint32_t i = 0; i < h->step_count; i++)
		if (words[i] && strchr(words[i], '='))
			read_content(h, &h->steps[i], words[i]);
}

/* WANTED is part of the violation's message, or NULL if there must be none. */
static void expect(const char *text, const char *wanted)
{
	struct serial_history h;
	struct verdict v = {0};
	char *copy = strdup(text);
	read_history(&h, copy);
	bool holds = check_serial(&h, &v) && check_connection_order(&h, &v);
	free(copy);
	serial_release(&h);
	if (wanted ? holds || !strstr(v.message, wanted) : !holds)
		fail_msg("%s\nexpected \"%s\", got \"%s\"", text, wanted ? wanted : "", v.message);
}

#define CYCLE "no serial order"

static void dependency_cycles_are_found(void **state)
{
	expect("1-8 x+ y+\n2-7 x+ y+\n9-10 x=2,0 y=3,1", NULL);
	expect("1-8 x+ y+\n2-7 x+ y+\n9-10 x=0,2 y=3,1", "-ww(key");   /* write cycle */
	expect("1-8 y=3 x+\n2-7 x=1 y+", "-wr(key");                   /* circular information flow */
	expect("1-8 x+ y+\n2-7 x=0 y=", "T1 -rw(key 3)-> T0");         /* read skew */
	expect("1-8 y= x+\n2-7 x= y+", CYCLE);                         /* write skew */
	expect("1-8 y?0 x+@10\n2-7 x?0 y+@10", CYCLE);                 /* the same, by conditions */
	expect("1-8 x= x+\n2-7 x= x+\n9-10 x=1,3", CYCLE);             /* lost update */
	expect("1-20 x+\n2-19 y+\n3-18 x=0 y=\n4-17 x= y=1", CYCLE);   /* long fork */
	expect("1-8 a?0 a+5@10 b-5@10\n2-7 a?0 a+3@20 b-3@20", CYCLE); /* a condition that did not hold */
	expect("1-8 a+5@10 b-5@20\n2-7 a+3@20 b-3@10", CYCLE);
}

static void a_connection_keeps_its_order(void **state)
{
	expect("1-8 piped x+\n2-9 piped y+\n3-4 x=0 y=", NULL);
	expect("1-8 piped x+\n2-9 piped y+\n3-4 x= y=1", "T0 -sent-> T1");
	expect("1-8 piped x+\n2-9 piped other y+\n3-4 x= y=1", NULL);
	expect("1-8 piped x=2\n2-9 piped y=\n3-7 x+ y+", "T0 -sent-> T1"); /* reads */
	expect("1- piped x+\n2- piped y+\n3-4 x=0 y=", NULL);              /* a crash */
	expect("1- piped x+\n2- piped y+\n3-4 x= y=1", "T0 -sent-> T1");
	expect("1-3 piped doubt x+\n2-4 piped y+\n5-6 x= y=1\n7-8 x=0", NULL);
	expect("1-7 piped x+\n2-8 piped refused x+\n3-9 piped y+\n4-5 x= y=2", "T0 -sent-> T2");
}

static void order_by_key_binds_one_key_and_all_other_transactions(void **state)
{
	expect("1-8 keyed x+\n2-9 keyed y+\n3-4 x= y=1", NULL);
	expect("1-7 keyed x+\n2-8 keyed y+\n3-9 keyed x=", "T0 -sent-> T2");
	expect("1-7 keyed x+\n2-8 keyed y+\n3-9 piped x= y=1", "T0 -sent-> T2");
	expect("1-7 piped x+ y+\n2-8 keyed x=0\n3-9 keyed y=", "T0 -sent-> T2");
}

static void real_time_orders_transactions(void **state)
{
	expect("1-4 x+\n2-3 x=", NULL);
	expect("1-2 x+\n3-4 x=", "T0 -time-> T1");
	expect("1-2 single x+\n3-4 x+\n5-6 x=1,0", "-time->");
	expect("1-9 x+ y+\n2-3 single x=0\n4-5 single y=", "-time->");
	expect("1-2 a+5@10 b-5@10\n3-4 single a=", "-time->");
	expect("1-2 a+5@10 b-5@10\n3-4 failed a?7= x+", "-time->");
}

static void aborted_writes_are_never_read(void **state)
{
	expect("1-2 refused x+\n3-4 x=", NULL);
	expect("1-2 refused x+\n3-4 x=0", "aborted read");
	expect("1-2 failed x+\n3-4 weak x=0", "aborted read");
	expect("1-2 doubt never:9 x+\n3-4 x=0", "aborted read");
	expect("1-2 refused a+5 b-5\n3-4 weak a=5@10", "balance of 5");
	expect("1-2 x+\n3-4 y=0", "nobody had written");
	expect("1-2 x=1\n3-4 x+", CYCLE);
}

static void intermediate_states_are_never_read(void **state)
{
	expect("1-9 x= x+ x=1 x+\n2-8 x=1,3", NULL);
	expect("1-9 x+ x+\n2-8 x=0", "intermediate read");
	expect("1-9 x+ x+\n2-8 weak x=0", "intermediate read");
	expect("1-9 x+ x+\n2-8 x=1", "out of order");
	expect("1-9 x+ x+\n2-8 x+\n10-11 x=0,2,1", "apart");
	expect("1-9 x+ x=", "its own");
	expect("1-9 x=1 x+", "its own");
}

static void each_write_is_applied_once(void **state)
{
	expect("1-2 x+\n3-4 x=0,0", "duplicate");
	expect("1-9 x+\n2-8 x+\n3-7 x=0\n4-6 x=1", "incompatible");
	expect("1-2 a+5@10 b-5@10\n3-4 a=10@20 b=-10@20", "balance of 10");
	expect("1-2 doubt a+5 b-5\n3-4 a=10@20 b=-10@20", "5 or less");
	expect("1-8 a+5@10 b-5@10\n2-7 a+3@10 b-3@20", "same version");
	expect("1-2 a+5@10 b-5@10\n3-4 single a!7@20\n5-6 a=7@20 b=-5@10", NULL);
	expect("1-2 single a!7@10\n3-4 a+5@20 b-5@20\n5-6 a=5@20", "balance of 5");
}

static void a_transaction_in_doubt_is_whole_or_absent(void **state)
{
	expect("1-2 doubt x+ y+\n3-4 x= y=\n5-6 x=0 y=1", NULL);
	expect("1- x+ y+\n3-4 x=0\n5-6 y=", CYCLE);
	expect("1- a+5 b-5\n3-4 a= b=\n5-6 a=5@10 b=-5@10", NULL);
	expect("1- a+5 b-5\n3-4 a=5@10 b=", "add up to 5");
	expect("1- single a+5\n3-4 a=5@10 b=", NULL);
}

static void reported_outcomes_hold(void **state)
{
	expect("1-2 doubt committed:5 x+\n3-4 x=\n6-7 x=0", NULL);
	expect("1-2 doubt committed:5 x+\n6-7 x=", CYCLE);
	expect("1-2 doubt committed:5 a+5 b-5\n6-7 a= b=", "balance of 0");
	expect("1-2 never:5 x+", "both");
	expect("1-4 failed committed:2 x+", "both");
	expect("1-2 a+5@10 b-5@10\n3-4 failed a?7=5@10", NULL);
	expect("1-2 a+5@10 b-5@10\n3-4 failed a?10=5@10", "although");
}

static void weak_reads_may_be_stale_but_show_committed_transactions(void **state)
{
	expect("1-2 x+\n3-4 weak x=", NULL);
	expect("1-2 a+5@10 b-5@10\n3-4 weak a=", NULL);
	expect("1-2 doubt single x+\n3-4 weak x=0\n5-6 x=", NULL);
	expect("1-2 doubt x+\n3-4 weak x=0\n5-6 x=", CYCLE);
	expect("1-2 x+\n3-4 x+\n5-6 weak x=1\n7-8 x=0,1", "incompatible");
}

/* --- a model store under the real workload --- */

enum { MODEL_TXNS = 400, MODEL_KEYS = 64, MODEL_SEEDS = 20 };

enum fault { FAULT_NONE, FAULT_HALF, FAULT_TWICE, FAULT_IGNORES_CONDITIONS, FAULTS };

struct model {
	struct serial_history h;
	struct buf values[MODEL_KEYS];
	struct stamp versions[MODEL_KEYS];
};

static void model_write(struct model *m, struct serial_step *s)
{
	struct buf *value = &m->values[s->key];
	int64_t balance = s->kind == SERIAL_ADD ? strtoll(buf_cstr(value), NULL, 10) : 0;
	if (s->kind == SERIAL_ADD)
		buf_clear(value);
	if (s->kind == SERIAL_ADD && !s->as_put)
		buf_printf(value, "%" PRId64, balance + s->delta);
	else
		serial_value(&m->h, s, value);
	s->version = m->versions[s->key] = (struct stamp){.hi = s->txn + 1};
}

static enum history_outcome model_apply(struct model *m, const struct serial_txn *t, enum fault fault)
{
	for (uint32_t i = 0; i < t->count; i++) {
		struct serial_step *s = &m->h.steps[t->first + i];
		assert_true(s->key < MODEL_KEYS);
		bool fails = s->kind == SERIAL_EXPECT && !stamp_equal(s->expected, m->versions[s->key]) &&
			     fault != FAULT_IGNORES_CONDITIONS;
		if (fails || s->kind == SERIAL_READ)
			serial_saw(&m->h, s, buf_slice(&m->values[s->key]), m->versions[s->key]);
		if (fails)
			return HISTORY_FAILED;
		if (!serial_step_writes(s) || (fault == FAULT_HALF && i == t->count - 1))
			continue;
		model_write(m, s);
		if (fault == FAULT_TWICE)
			model_write(m, s);
	}
	return HISTORY_DONE;
}

/* Transactions overlap in pairs. FAULT hits every tenth. */
static bool model_holds(uint64_t seed, enum fault fault)
{
	const struct serial_mix mix = {
		4, 3, .single_pct = 30, .transfer_pct = 50, .deposits = seed % 2, .overwrites = seed % 4 == 1};
	struct model m = {0};
	struct serial_plan plan;
	struct verdict v = {0};
	serial_plan_init(&plan, &m.h, seed, &mix);
	while (m.h.txn_count < MODEL_TXNS) {
		uint32_t first = serial_plan_draw(&plan, &m.h, 0), last = serial_plan_draw(&plan, &m.h, 1);
		for (uint32_t i = first; i <= last; i++) {
			serial_complete(&m.h, i, model_apply(&m, &m.h.txns[i], i % 10 == 9 ? fault : FAULT_NONE));
			serial_plan_learn(&plan, &m.h, i);
		}
	}
	for (uint32_t i = 0; i < serial_plan_closing_count(&plan); i++) {
		uint32_t txn = serial_plan_closing(&plan, &m.h, 0, i);
		serial_complete(&m.h, txn, model_apply(&m, &m.h.txns[txn], FAULT_NONE));
	}
	bool holds = check_serial(&m.h, &v);
	if (!holds && fault == FAULT_NONE)
		fail_msg("seed %" PRIu64 ": %s", seed, v.message);
	for (uint32_t i = 0; i < MODEL_KEYS; i++)
		buf_release(&m.values[i]);
	serial_release(&m.h);
	return holds;
}

static void the_workload_passes_on_a_serial_store_and_fails_on_a_faulty_one(void **state)
{
	for (uint32_t fault = FAULT_NONE; fault < FAULTS; fault++) {
		uint32_t passed = 0;
		for (uint64_t seed = 1; seed <= MODEL_SEEDS; seed++)
			passed += model_holds(seed, (enum fault)fault);
		assert_true(fault == FAULT_NONE ? passed == MODEL_SEEDS : passed < MODEL_SEEDS / 2);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(dependency_cycles_are_found),
		cmocka_unit_test(a_connection_keeps_its_order),
		cmocka_unit_test(order_by_key_binds_one_key_and_all_other_transactions),
		cmocka_unit_test(real_time_orders_transactions),
		cmocka_unit_test(aborted_writes_are_never_read),
		cmocka_unit_test(intermediate_states_are_never_read),
		cmocka_unit_test(each_write_is_applied_once),
		cmocka_unit_test(a_transaction_in_doubt_is_whole_or_absent),
		cmocka_unit_test(reported_outcomes_hold),
		cmocka_unit_test(weak_reads_may_be_stale_but_show_committed_transactions),
		cmocka_unit_test(the_workload_passes_on_a_serial_store_and_fails_on_a_faulty_one),
	};
	return test_run("check_serial", tests);
}

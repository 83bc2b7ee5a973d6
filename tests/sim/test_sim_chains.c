/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Pipelined writes keep their order under faults (replication/op/chain.h). KV_SIM_FIRST and KV_SIM_CHAIN_SEEDS choose other seeds.
 *
 * A client sends a script of conditional writes for a new key. A *step* counts the value up, and holds only right after the step before it.
 * A *trap* holds only once the script has ended. So in order, every step succeeds and every trap fails.
 */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "client/engine/cluster_clock.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/txn/run.h"

enum {
	SEEDS_DEFAULT = 16,
	MEMBERSHIP_ONE_IN = 4,
	SCRIPTS = 16,
	WRITES = 24,
	RUNS_MAX = 12, /* of one script */
	CALM_RUNS_MAX = 200,
	DEADLINE_MS = 1000,
	LOST_PCT = 3, /* of requests, as if a guard had refused them, and of responses */
	RIVAL_PCT = 6,
	LARGE_SIZE = 2000,
};

struct chained_write {
	uint8_t operand[2]; /* the new value, and the one that it expects */
	bool is_trap, decided, doubted;
	uint64_t token; /* of the try that awaits its response; 0: none does */
	hlc_t t0;
};

struct script {
	struct sim *sim;
	char key[16];
	bool as_txns;
	uint32_t value_size; /* a value repeats its byte */
	struct chained_write writes[WRITES];
	struct cluster_clock clock;
	uint64_t number, tokens;
};

static uint64_t decided_total;

static bool percent(const struct script *s, uint32_t pct) { return rng_below(&s->sim->rng, 100) < pct; }

static uint16_t any_node(struct sim *sim)
{
	return sim_node_left(sim, (uint16_t)rng_below(&sim->rng, sim->options.node_count));
}

static void draw_script(struct script *s)
{
	snprintf(s->key, sizeof s->key, "chain%u", (unsigned)++s->number);
	s->as_txns = percent(s, 30);
	s->value_size = percent(s, 50) ? LARGE_SIZE : 1;

	uint32_t trap_pct = (uint32_t)rng_below(&s->sim->rng, 80);
	uint8_t value = 0;
	for (uint32_t i = 0; i < WRITES; i++) {
		bool is_last = i == WRITES - 1;
		if (!is_last && percent(s, trap_pct)) {
			s->writes[i] = (struct chained_write){.operand = {UINT8_MAX, UINT8_MAX}, .is_trap = true};
			continue;
		}
		s->writes[i] =
			(struct chained_write){.operand = {is_last ? UINT8_MAX : (uint8_t)(value + 1), value}};
		value++;
	}
}

/** Sends STEP with the other fields of R, and returns the token. */
static uint64_t send_step(struct script *s, uint16_t node, struct txn_step step, bool as_txn, struct msg_request r)
{
	step.kind = STEP_UPDATE;
	step.bucket = SIM_TXN_BUCKET;
	step.key = slice_str(s->key);
	r.level = LEVEL_STRONG;
	r.deadline_ms = DEADLINE_MS;
	if (as_txn) {
		r.txn = (struct msg_txn){.count = 1, .steps = &step};
	} else {
		r.bucket = step.bucket;
		r.key = step.key;
		r.value = step.value;
		r.update = step.update;
		r.has_expected = step.has_expected;
	}

	/* Without the random part of the delay, frames keep their order, as on a connection. */
	const struct msg m = {.opcode = as_txn ? OP_TXN : OP_UPDATE, .id = ++s->tokens, .request = r};
	usec_t tail_us = s->sim->net.tail_us;
	s->sim->net.tail_us = 0;
	sim_send(s->sim, sim_client_end(s->sim, 0), node, &m, m.id);
	s->sim->net.tail_us = tail_us;
	return m.id;
}

static void send_write(struct script *s, uint16_t node, uint32_t i, struct msg_chain place)
{
	struct chained_write *w = &s->writes[i];
	uint8_t operand[2 * LARGE_SIZE];
	memset(operand, w->operand[0], s->value_size);
	memset(operand + s->value_size, w->operand[1], s->value_size);

	struct txn_step step = {.value = slice_of(operand, 2 * (size_t)s->value_size),
				.update = {.action = UPDATE_SET, .if_match = true, .match_size = s->value_size}};
	if (w->operand[1] == 0)
		step = (struct txn_step){.value = slice_of(operand, s->value_size),
					 .update.action = UPDATE_SET,
					 .has_expected = true};

	if (w->t0 == 0 || (!w->doubted && !s->as_txns))
		w->t0 = cluster_clock_issue(&s->clock, s->sim->now_us);
	const struct msg_request r = {.rid = {.client = 9000 + i, .seq = s->number},
				      .t0 = w->t0,
				      .after = 1,
				      .attempt = w->doubted,
				      .chain = place};
	w->token = send_step(s, node, step, s->as_txns, r);
}

/** True if the key exists when TRAP has its turn, and the response R does not say that a retry has lost its version. */
static bool knows_version(const struct script *s, const struct chained_write *trap, const struct msg_result *r)
{
	bool exists = false;
	for (const struct chained_write *w = s->writes; w != trap; w++)
		exists |= !w->is_trap;
	return exists && !s->as_txns && !r->update.lost;
}

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	struct script *s = sim->on_answer_arg;
	const struct msg_result *r = &m->result;
	cluster_clock_observe(&s->clock, m->hlc, sim->now_us);

	for (struct chained_write *w = s->writes; w != s->writes + WRITES; w++) {
		if (w->token != event->token)
			continue;

		bool decided = status_class(r->status) == STATUS_DONE;
		if (decided && (r->status == KV_OK) == w->is_trap)
			verdict_fail(&sim->verdict, "order", UINT32_MAX, "write %td of %s ended with %s",
				     w - s->writes, s->key, status_name(r->status));

		if (decided && w->is_trap && knows_version(s, w, r) && r->version.hlc == 0)
			verdict_fail(&sim->verdict, "refusal", UINT32_MAX, "write %td of %s found no key",
				     w - s->writes, s->key);

		bool lost = percent(s, LOST_PCT);
		w->token = 0;
		w->doubted |= r->in_doubt || lost;
		w->decided = decided && !lost;
		decided_total += w->decided;
	}
}

static bool is_answered(const struct sim *sim)
{
	const struct script *s = sim->on_answer_arg;
	for (uint32_t i = 0; i < WRITES; i++) {
		if (s->writes[i].token != 0)
			return false;
	}
	return true;
}

/** Sends the open writes as a new chain, and does not always wait for its end. False if there are none. */
static bool send_run(struct script *s)
{
	struct sim *sim = s->sim;
	uint16_t node = any_node(sim);
	struct msg_chain place = {.id = ++s->tokens};
	for (uint32_t i = 0; i < WRITES; i++) {
		if (s->writes[i].decided)
			continue;

		place.index++;
		if (!percent(s, LOST_PCT))
			send_write(s, node, i, place);

		/* Another client takes a ballot or a lock, and leaves the value. */
		if (percent(s, RIVAL_PCT)) {
			const struct txn_step touch = {.update.action = UPDATE_KEEP, .ttl_ms = TTL_MS_MAX};
			bool locks = percent(s, 50);
			send_step(s, any_node(sim), touch, locks, (struct msg_request){0});
			sim_until(sim, NULL, rng_below(&sim->rng, 5 * USEC_PER_MSEC));
		}
	}

	usec_t patience_ms = percent(s, 20) ? rng_below(&sim->rng, 30) : DEADLINE_MS;
	sim_until(sim, is_answered, patience_ms * USEC_PER_MSEC);

	for (struct chained_write *w = s->writes; w != s->writes + WRITES; w++) {
		w->doubted |= w->token != 0;
		w->token = 0;
	}
	return place.index > 0;
}

/** Sends a new script in at most RUNS chains. True if all its writes were decided. */
static bool run_script(struct script *s, uint32_t runs)
{
	struct sim *sim = s->sim;
	s->clock = (struct cluster_clock){0};
	cluster_clock_observe(&s->clock, sim_greeting_time(sim, any_node(sim)), sim->now_us);
	sim->on_answer = on_answer;
	sim->on_answer_arg = s;

	draw_script(s);
	for (; runs > 0 && send_run(s); runs--) {
		if (!sim->healed)
			faults_answered(sim);
	}

	sim->on_answer = NULL;
	sim->on_answer_arg = NULL;
	return runs > 0;
}

static bool is_clean(uint64_t seed)
{
	struct sim_options options;
	batch_options(seed, /* membership= */ seed % MEMBERSHIP_ONE_IN == 0, &options);
	sim_options_make_txn(&options);

	CLEANUP(free_ptr) struct sim *sim = xcalloc(1, sizeof *sim);
	sim_init(sim, &options);
	assert_true(sim_start(sim) && sim_catalog_create_strong(sim, SIM_TXN_BUCKET));
	faults_start(sim);
	struct script s = {.sim = sim};
	while (s.number < SCRIPTS && !sim->verdict.violated)
		run_script(&s, RUNS_MAX);

	if (!sim->verdict.violated && sim_finish(sim)) {
		sim_txn_lift_limit(sim);
		if (!run_script(&s, CALM_RUNS_MAX))
			verdict_fail(&sim->verdict, "liveness", UINT32_MAX,
				     "a script does not end after the faults");
	}

	bool clean = !sim->verdict.violated;
	if (!clean)
		printf("# seed %u: %s\n", (unsigned)seed, sim->verdict.message);
	sim_release(sim);
	return clean;
}

static void a_batch_of_seeds_keeps_the_order(void **state)
{
	static const char *const marks[] = {"chain_gap",        "chain_broken",   "chain_sleeps",
					    "chain_steps_back", "chain_in_group", "combine_records_refusal"};
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_CHAIN_SEEDS", SEEDS_DEFAULT);
	for (uint64_t seed = first; seed < first + count; seed++)
		assert_true(is_clean(seed));

	if (count < SEEDS_DEFAULT)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++)
		assert_true(batch_hit(marks[i]));
	assert_true(decided_total > count * SCRIPTS * WRITES / 4); /* outages end about half of the scripts early */
}

#ifdef KV_MUTANTS
static void each_rule_is_needed(void **state)
{
	static const enum mutant mutants[] = {MUTANT_chaingap, MUTANT_chainearly, MUTANT_chainforget};
	for (size_t i = 0; i < ARRAY_SIZE(mutants); i++) {
		assert_true(mutant_switch(mutants[i]));
		for (uint64_t seed = 1; is_clean(seed); seed++)
			assert_true(seed < SEEDS_DEFAULT);
	}
	assert_true(mutant_switch(MUTANT_NONE));
}
#endif

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_keeps_the_order),
#ifdef KV_MUTANTS
		cmocka_unit_test(each_rule_is_needed),
#endif
	};
	return test_run("sim_chains", tests);
}

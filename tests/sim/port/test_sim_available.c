/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Level `available` in a bucket without strong writes, where held writes do not merge (test_sim_merge.c). KV_SIM_FIRST and
 * KV_SIM_AVAILABLE_SEEDS choose other seeds.
 * Without the latter, a build with seeded bugs checks that the story of each rule fails without it.
 *
 * Every update appends a token of its own, so a value shows all the writes that it rests on. In a random run, nodes are cut off, killed
 * and healed at any time, while values expire, tombstones are purged and blocks commit. At the end:
 *
 *  - every token that a quorum has acknowledged is there, and none is there twice or after a refusal
 *  - every token that was held is there, or in a conflict ledger. If only one node had clients, it is there
 *  - a session that was deleted is absent, unless a quorum has updated it later
 */
#include "tests/sim/port/outage.h"

#define BUSY_US       (3 * PING_INTERVAL_US) /* until all have noticed the end of an outage */
#define BUSY_PAUSE_US (10 * USEC_PER_MSEC)

enum { SEEDS_DEFAULT = 12, BUSY_SEEDS = 30, BUSY_OUTAGES = 4 };
enum { COUNTERS = 3, KEYS = COUNTERS + 3 /* the others are sessions */, TURNS = 14 };

static const char *const names[KEYS] = {"a", "b", "c", "session1", "session2", "session3"};

/* ---- Stories ---- */

static void one_connection_wins_a_set_nx(struct world *w)
{
	struct txn_step step = set("lock", "mine", 0);
	step.has_expected = true;
	settle(w, 1);
	start(w, 0, 0, true, STEPS(step));
	start(w, 1, 0, true, STEPS(step));
	await(w);
	CHECK(w, w->clients[0].passed + w->clients[1].passed == 1, "two connections have the lock, or none");
}

static void blocks_lose_no_update(struct world *w)
{
	settle(w, 1);
	for (int round = 0; round < 4; round++) {
		start(w, 0, 0, true, STEPS(append("a", "x", false), append("b", "x", false)));
		start(w, 1, 0, true, STEPS(append("b", "x", false), append("a", "x", false)));
		await(w);
	}
	settle(w, 0);
	expect(w, 1, "a", "xxxxxxxx");
	expect(w, 1, "b", "xxxxxxxx");
}

static void a_stale_update_yields_and_is_kept(struct world *w)
{
	settle(w, 1);
	STRONG(w, 1, append("a", "quorum", false));
	CHECK(w, ASK(w, 0, append("a", "alone", false)) == HELD, "the update is not held");
	settle(w, 0);
	expect(w, 0, "a", "quorum");
	CHECK(w, counts(w).held_conflicts == 1 && is_in_ledger(w, "alone"), "the loss is not reported");
}

static void a_touch_loses_to_the_delete_of_another_holder(struct world *w)
{
	STRONG(w, 0, set("session", "alice", 0));
	settle(w, 7);
	ASK(w, 1, del("session"));
	CHECK(w, ASK(w, 0, touch("session")) == HELD, "the touch is not held");
	settle(w, 2);
	expect(w, 0, "session", "alice");
	settle(w, 0);
	expect(w, 0, "session", NULL);
}

static void a_touch_outlives_an_expiry_elsewhere(struct world *w)
{
	STRONG(w, 0, set("session", "alice", 2 * NOTICED_US / USEC_PER_MSEC));
	settle(w, 1);
	ASK(w, 0, touch("session"));
	pass(w, 2 * NOTICED_US);
	STRONG(w, 1, append("session", "!", /* if_present= */ true));
	expect(w, 1, "session", NULL);
	settle(w, 0);
	expect(w, 1, "session", "alice");
}

/* Of five nodes, so that the holder has no copy of some keys. A backup keeps the rows after they have landed, as a lost reply would. */
static void a_chain_lands_on_its_own_first_write(struct world *w)
{
	settle(w, 1);
	for (uint32_t key = 0; key < KEYS; key++)
		ASK(w, 0, set(names[key], "0", 0));
	for (uint32_t key = 0; key < KEYS; key++)
		ASK(w, 0, append(names[key], "1", false));
	keep_rows(w, USEC_NEVER);
	settle(w, 0);
	for (uint32_t key = 0; key < KEYS; key++)
		expect(w, 0, names[key], "01");
	settle(w, 1);
	for (uint32_t key = 0; key < KEYS; key++)
		ASK(w, 0, append(names[key], "2", false));
	keep_rows(w, 0);
	settle(w, 0);
	for (uint32_t key = 0; key < KEYS; key++)
		expect(w, 1, names[key], "012");
}

/* Of five nodes. The first put is dated ahead, as by a client whose clock is fast. Only the shard of its key learns that time. */
static void a_block_replaces_the_held_write_before_it(struct world *w)
{
	/* A replica would store the put as data, and not hold it. */
	char key[2] = "a";
	for (;; key[0]++) {
		const struct row row = core_locate(w->sim.nodes[0].cores[0].core, slice_str(key)).row;
		if (row_position(&row, 0) < 0)
			break;
	}

	settle(w, 1);
	for (uint32_t shard = 0; shard < 2; shard++) {
		pass(w, USEC_PER_SEC);
		struct resp_pipeline *p = &start(w, 0, 0, true, STEPS(set(key, "put", 0)))->pipeline;
		p->level.floor = p->engine->host->clock(p->engine) + hlc_from_ms(MAX_DRIFT_MS / 2);
		origins_allow_lead(&w->sim.origins, MAX_DRIFT_MS * USEC_PER_MSEC);
		await(w);
		start(w, shard, 0, true, STEPS(set(key, "first", 0), set(key, "block", 0)));
		await(w);
		ASK(w, 0, {STEP_READ, .key = slice_str(key)});
		CHECK(w, strcmp(buf_cstr(&w->clients->value), "block") == 0, "a block has no effect");
	}
}

static void a_queue_is_refused(struct world *w)
{
	CLEANUP(coll_builder_release) struct coll_builder list = coll_builder_of(VALUE_LIST);
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	coll_builder_add(&list, &(struct coll_item){.member = slice_str("job")});
	coll_builder_finish(&list, &value);
	struct txn_step step = set("queue", "", 0);
	step.value = buf_slice(&value);
	step.type = VALUE_LIST;
	STRONG(w, 0, step);
	settle(w, 1);
	CHECK(w, ASK(w, 0, touch("queue"), append("a", "x", false)) == REFUSED, "a change of a list is held");
	settle(w, 0);
	expect(w, 0, "a", NULL);
}

/* Of five nodes. */
static void a_node_with_other_quorums_evaluates_nothing(struct world *w)
{
	uint32_t refused = 0;
	char key[2] = "a";
	settle(w, 1u << 3 | 1u << 4);
	for (; refused == 0 && key[0] <= 'z'; key[0]++) {
		enum outcome outcome = ASK(w, 0, append(key, "x", false));
		CHECK(w, outcome != HELD, "%s was evaluated without a quorum", key);
		refused += outcome == REFUSED;
	}
	CHECK(w, refused > 0, "every key has a quorum");
}

static void a_try_in_doubt_is_not_evaluated_again(struct world *w)
{
	STRONG(w, 0, append("a", "12", false));
	pass(w, NOTICED_US);
	start_in_doubt(w, 0, STEPS(append("a", "3", false)));
	await(w);
	CHECK(w, w->clients->outcome == UNKNOWN, "the update is not in doubt");
}

/* The held update builds on the try that only its node has. */
static void a_retry_does_not_repeat_what_a_held_update_has_read(struct world *w)
{
	STRONG(w, 0, append("a", "12", false));
	pass(w, NOTICED_US);
	start_in_doubt(w, 1, STEPS(append("a", "3", false)));
	start(w, 2, 0, true, STEPS(append("a", "4", false)));
	pass(w, USEC_PER_SEC);

	settle(w, 0);
	await(w);
	expect(w, 1, "a", "1234");
}

/* The second holder builds on a try that only it has. That try is later than the origin of the first holder's update, which it never saw. */
static void an_update_that_a_foreign_base_replaces_is_kept(struct world *w)
{
	STRONG(w, 0, append("a", "12", false));
	pass(w, NOTICED_US);
	start_in_doubt(w, 0, STEPS(append("a", "3", false)));
	await(w);
	CHECK(w, w->clients->outcome == UNKNOWN, "the update is not in doubt");
	pass(w, NOTICED_US);
	settle(w, 7);
	CHECK(w, ASK(w, 1, append("a", "first", false)) == HELD, "the first update is not held");
	CHECK(w, ASK(w, 0, append("a", "second", false)) == HELD, "the second update is not held");

	settle(w, 1);
	expect(w, 1, "a", "12first");
	settle(w, 0);
	expect(w, 0, "a", "123second");
	CHECK(w, is_in_ledger(w, "first"), "the loss is not reported");
}

static void a_delete_of_an_absent_key_wins_against_a_held_put(struct world *w)
{
	settle(w, 1);
	ASK(w, 0, set("a", "stale", 0), set("b", "stale", 0));
	STRONG(w, 1, del("a"));
	STRONG(w, 1, del("b"));
	settle(w, 0);
	expect(w, 0, "a", NULL);
	expect(w, 0, "b", NULL);
	STRONG(w, 1, del("d"));
	CHECK(w, w->clients->passed == 0, "a healthy cluster writes a tombstone for an absent key");
}

static const struct story stories[] = {
	{one_connection_wins_a_set_nx, 3, MUTANT_derivenocheck},
	{blocks_lose_no_update, 3, MUTANT_derivelatch},
	{a_stale_update_yields_and_is_kept, 3, MUTANT_derivebase},
	{a_touch_loses_to_the_delete_of_another_holder, 3, MUTANT_derivefresh},
	{a_touch_outlives_an_expiry_elsewhere, 3, MUTANT_deriveexpiry},
	{a_chain_lands_on_its_own_first_write, 5, MUTANT_derivechain},
	{a_block_replaces_the_held_write_before_it, 5, MUTANT_derivefloor},
	{a_queue_is_refused, 3, MUTANT_deriveroot},
	{a_node_with_other_quorums_evaluates_nothing, 5, MUTANT_derivequorum},
	{a_try_in_doubt_is_not_evaluated_again, 3, MUTANT_derivedoubt},
	{a_retry_does_not_repeat_what_a_held_update_has_read, 3, MUTANT_NONE},
	{an_update_that_a_foreign_base_replaces_is_kept, 3, MUTANT_NONE},
	{a_delete_of_an_absent_key_wins_against_a_held_put, 3, MUTANT_heldabsent},
};

static void the_stories_are_clean(void **state) { tell_stories(stories, ARRAY_SIZE(stories), /* hunts= */ false); }

static void each_story_needs_its_rule(void **state)
{
	tell_stories(stories, ARRAY_SIZE(stories), /* hunts= */ true);
}

/* ---- Random runs ---- */

static void start_random(struct world *w, uint32_t index, uint32_t node)
{
	struct token *t = &w->tokens[w->token_count];
	uint32_t key = below(w, KEYS), other = (key + 1) % COUNTERS;
	*t = (struct token){.keys = 1u << key, .began_us = w->sim.now_us};
	snprintf(t->text, sizeof t->text, "<%04u>", w->token_count++ % UPDATES_MAX);
	struct txn_step steps[3] = {append(names[key], t->text, /* if_present= */ key >= COUNTERS)};
	if (key < COUNTERS && below(w, 3) == 0) {
		steps[1] = append(names[other], t->text, false);
		t->keys |= 1u << other;
	} else if (key >= COUNTERS && below(w, 12) == 0) {
		steps[0] = del(names[key]);
		t->deletes = true;
	} else if (key >= COUNTERS && below(w, 2) == 0) {
		steps[0] = touch(names[key]);
	}
	start(w, index, node, true, steps)->token = t;
}

static void judge_counter(struct world *w, uint32_t key, bool is_outage, bool has_crashed)
{
	const char *value = value_of(w, 0, names[key]);
	for (const struct token *t = w->tokens; t < w->tokens + w->token_count; t++) {
		const char *at = value && (t->keys >> key & 1) ? strstr(value, t->text) : NULL;
		/* Nobody waits for the fsync of a ledger's entry. */
		bool is_reported = counts(w).held_conflicts > 0 && (has_crashed || is_in_ledger(w, t->text));
		CHECK(w, !at || (t->outcome != REFUSED && !strstr(at + 1, t->text)), "%s has too many of %s",
		      names[key], t->text);
		if (!at && (t->keys >> key & 1))
			CHECK(w, t->outcome == HELD ? is_reported && !is_outage : t->outcome != BY_QUORUM,
			      "%s lacks %s, whose outcome is %d; outage %d, reported %d", names[key], t->text,
			      t->outcome, is_outage, is_reported);
	}
}

static void judge_session(struct world *w, uint32_t key)
{
	usec_t deleted_us = 0, updated_us = 0;
	for (const struct token *t = w->tokens; t < w->tokens + w->token_count; t++) {
		if (t->keys >> key & 1 && t->deletes && t->outcome == BY_QUORUM)
			deleted_us = MAX(deleted_us, t->began_us);
		else if (t->keys >> key & 1 && !t->deletes && (t->outcome == BY_QUORUM || t->outcome == UNKNOWN))
			updated_us = MAX(updated_us, t->ended_us);
	}
	if (deleted_us > updated_us && counts(w).held_dropped == 0)
		expect(w, 0, names[key], NULL);
}

static bool is_idle(const struct client *c) { return !c->host || c->outcome != RUNS; }

static bool have_others_no_hints(const struct sim *sim)
{
	for (uint32_t node = 1; node < sim->options.node_count; node++) {
		for (uint32_t i = 0; i < sim->options.core_count && sim->nodes[node].cores[i].core; i++) {
			struct core_stats stats;
			sim_node_stats(&sim->nodes[node], i, &stats);
			if (stats.hints_pending > 0)
				return false;
		}
	}
	return true;
}

/** Of node 0. A write that its copy has missed counts as one elsewhere, even if its own client has made it. */
static void await_current_copy(struct world *w)
{
	await(w);
	pass(w, USEC_PER_SEC); /* until a write that was missed has become a hint */
	CHECK(w, sim_until(&w->sim, have_others_no_hints, PATIENCE_US), "hints are not delivered");
}

static void run_at_random(struct world *w)
{
	uint32_t nodes = w->sim.options.node_count;
	bool is_outage = nodes == 3 && below(w, 2) == 0, has_crashed = false;
	for (uint32_t key = COUNTERS; key < KEYS; key++)
		STRONG(w, 0, set(names[key], "session", key + 1 == KEYS ? 15000 : 0));
	for (uint32_t turn = 0; turn < TURNS && !w->sim.verdict.violated; turn++) {
		if (is_outage && w->cut == 0)
			await_current_copy(w);
		cut(w, below(w, 3) == 0 ? 0 : below(w, 1u << nodes) | is_outage);
		if (below(w, 8) == 0) {
			struct sim_node *n = &w->sim.nodes[below(w, nodes)];
			sim_node_crash(n);
			sim_node_start(n);
			has_crashed = true;
		}
		usec_t pause_us = below(w, 2) ? 300 * USEC_PER_MSEC : 40 * USEC_PER_MSEC;
		pass(w, below(w, 2) * PING_DOWN_US);
		for (uint32_t i = 0; i < UPDATES_MAX / TURNS; i++) {
			uint32_t index = below(w, CLIENTS), node = is_outage ? 0 : index % nodes;
			if (is_idle(&w->clients[index]) && sim_node_is_ready(&w->sim.nodes[node]))
				start_random(w, index, node);
			pass(w, below(w, 2) * below(w, (uint32_t)pause_us));
		}
	}
	settle(w, 0);
	await(w);
	pass(w, NOTICED_US);
	/* The quorum may yet accept a try that was in doubt, and that is a write elsewhere. */
	for (const struct token *t = w->tokens; t < w->tokens + w->token_count; t++)
		is_outage &= t->outcome != UNKNOWN;
	for (uint32_t key = 0; key < KEYS; key++) {
		if (key < COUNTERS)
			judge_counter(w, key, is_outage, has_crashed);
		else
			judge_session(w, key);
	}
}

static void a_batch_of_seeds_erases_no_update_and_revives_no_session(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1),
		 count = batch_length("KV_SIM_AVAILABLE_SEEDS", SEEDS_DEFAULT);
	uint32_t failures = 0;
	for (uint64_t seed = first; seed < first + count; seed++)
		failures += fails(run_at_random, seed, seed % 4 == 0 ? 5 : 3);
	assert_int_equal(failures, 0);
}

/* Nodes and shards notice the end of an outage one by one, so some commands are still held while others already commit. */
static void end_outages_under_load(struct world *w)
{
	for (uint32_t outage = 0; outage < BUSY_OUTAGES; outage++) {
		cut(w, 1);
		pass(w, PING_DOWN_US + below(w, PING_INTERVAL_US));
		cut(w, 0);

		for (usec_t end_us = w->sim.now_us + BUSY_US; w->sim.now_us < end_us && !w->sim.verdict.violated;) {
			uint32_t index = below(w, CLIENTS), key = below(w, COUNTERS);
			struct txn_step steps[3] = {append(names[key], "x", false)};
			if (below(w, 2) == 0)
				steps[1] = append(names[(key + 1) % COUNTERS], "x", false);

			if (is_idle(&w->clients[index]))
				start(w, index, 0, true, steps);
			pass(w, below(w, BUSY_PAUSE_US));
		}

		await_current_copy(w);
		CHECK(w, counts(w).held_conflicts == 0, "an update has lost to another of its node");
	}
}

static void no_update_loses_to_its_own_node_as_an_outage_ends(void **state)
{
	uint32_t failures = 0;
	for (uint64_t seed = 1; seed <= BUSY_SEEDS; seed++)
		failures += fails(end_outages_under_load, seed, /* nodes= */ 3);
	assert_int_equal(failures, 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_stories_are_clean),
		cmocka_unit_test(no_update_loses_to_its_own_node_as_an_outage_ends),
		cmocka_unit_test(a_batch_of_seeds_erases_no_update_and_revives_no_session)};
	static const struct CMUnitTest hunts[] = {cmocka_unit_test(each_story_needs_its_rule)};
	client_bucket = 0;
	if (mutant_is_built() && !getenv("KV_SIM_AVAILABLE_SEEDS"))
		return test_run("sim_available", hunts);
	return test_run("sim_available", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Level `available`: the engine of the Redis port on nodes that lose their quorum. KV_SIM_FIRST and KV_SIM_AVAILABLE_SEEDS choose other
 * seeds. Without the latter, a build with seeded bugs checks that the story of each rule fails without it.
 *
 * Every update appends a token of its own, so a value shows all the writes that it rests on. In a random run, nodes are cut off, killed
 * and healed at any time, while values expire, tombstones are purged and blocks commit. At the end:
 *
 *  - every token that a quorum has acknowledged is there, and none is there twice or after a refusal
 *  - every token that was held is there, or in a conflict ledger. If only one node had clients, it is there
 *  - a session that was deleted is absent, unless a quorum has updated it later
 */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "collection/builder.h"
#include "replication/peers/peers_limits.h"
#include "server/redis/engine/resp_pipeline.h"
#include "server/redis/engine/resp_view.h"
#include "storage/store_mem.h"
#include "tests/sim/port/host.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/txn/request.h"

#define CHECK(w, condition, ...)                                                                                   \
	((void)((condition) || verdict_fail(&(w)->sim.verdict, "available", UINT32_MAX, __VA_ARGS__)))

#define NOTICED_US  (4 * USEC_PER_SEC) /* until the failure detectors know of a change, and the rows have landed */
#define PATIENCE_US (60 * USEC_PER_SEC)

enum {
	SEEDS_DEFAULT = 12,
	HUNT_SEEDS = 20,
	CLIENTS = 6,
	STEPS_MAX = 4,
	UPDATES_MAX = 300,
	TOKEN_SIZE = 6,
	GRACE_MS = 20000
};
enum { COUNTERS = 3, KEYS = COUNTERS + 3 /* the others are sessions */, TURNS = 14 };

static const char *const names[KEYS] = {"a", "b", "c", "session1", "session2", "session3"};

enum outcome { RUNS, BY_QUORUM, HELD, REFUSED, UNKNOWN };

struct client {
	struct sim_host *host;
	struct resp_pipeline pipeline;
	struct resp_op op;
	struct txn_step steps[STEPS_MAX];
	enum outcome outcome;
	uint32_t passed;  /* steps with KV_OK */
	struct buf value; /* of the last result */
	struct token *token;
};

struct token {
	char text[TOKEN_SIZE + 1];
	uint32_t keys; /* bits */
	bool deletes;
	enum outcome outcome;
	usec_t began_us, ended_us;
};

struct world {
	struct sim sim;
	struct client clients[CLIENTS];
	struct token tokens[UPDATES_MAX];
	uint32_t token_count;
	uint32_t cut; /* bits: nodes that reach no other */
};

/* ---- Clients ---- */

static struct client *client_of(struct resp_op *op) { return container_of(op, struct client, op); }

static struct txn_step step_at(struct resp_op *op, uint32_t index) { return client_of(op)->steps[index]; }

static bool take(struct resp_op *op, uint32_t index, const struct msg_result *result)
{
	struct client *c = client_of(op);
	c->passed += result->status == KV_OK;
	buf_clear(&c->value);
	buf_append_slice(&c->value, result->value);
	return true;
}

static void rewind_op(struct resp_op *op) { client_of(op)->passed = 0; }

static void end(struct client *c, enum outcome outcome)
{
	c->outcome = outcome;
	if (c->token) {
		c->token->outcome = outcome;
		c->token->ended_us = outcome == UNKNOWN ? USEC_NEVER : c->host->node->sim->now_us;
	}
	c->token = NULL;
}

static void on_done(struct resp_op *op, const struct msg_result *failure)
{
	end(client_of(op), failure ? (failure->in_doubt ? UNKNOWN : REFUSED) : op->local ? HELD : BY_QUORUM);
}

static bool is_congested(const struct resp_pipeline *p) { return false; }

static void disconnect(struct client *c)
{
	if (c->host && c->outcome == RUNS)
		end(c, UNKNOWN);
	if (TAKE_PTR(c->host))
		resp_pipeline_release(&c->pipeline);
}

static void close_all(struct sim_host *host)
{
	struct world *w = container_of(host->node->sim, struct world, sim);
	for (struct client *c = w->clients; c < w->clients + CLIENTS; c++) {
		if (c->host == host)
			disconnect(c);
	}
}

/** Client number INDEX sends the STEPS, which end with a zeroed one, to NODE. Clients take the shards in turn. */
static struct client *start(struct world *w, uint32_t index, uint32_t node, bool available,
			    const struct txn_step *steps)
{
	static const struct resp_op_events events = {step_at, take, rewind_op, .done = on_done};
	struct client *c = &w->clients[index];
	disconnect(c);
	c->host = sim_host_of(&w->sim.nodes[node], close_all);
	resp_pipeline_init(&c->pipeline, &c->host->shards[index % w->sim.options.core_count].engine, is_congested);
	c->op = (struct resp_op){.events = &events, .bucket = SIM_TXN_BUCKET, .policy = {.level = LEVEL_STRONG}};
	if (available)
		c->op.policy = (struct bucket_policy){.level = LEVEL_EVENTUAL, .acks = ACKS_ANY, .available = true};
	c->op.policy.strong_writes = true;
	for (; steps->kind != 0; steps++) {
		c->steps[c->op.step_count] = *steps;
		c->steps[c->op.step_count++].bucket = SIM_TXN_BUCKET;
	}
	c->outcome = RUNS;
	c->passed = 0;
	resp_pipeline_submit(&c->pipeline, &c->op);
	resp_pipeline_wake(&c->pipeline);
	return c;
}

static bool are_idle(const struct sim *sim)
{
	const struct world *w = container_of(sim, const struct world, sim);
	for (const struct client *c = w->clients; c < w->clients + CLIENTS; c++) {
		if (c->host && c->outcome == RUNS)
			return false;
	}
	return true;
}

static void await(struct world *w) { CHECK(w, sim_until(&w->sim, are_idle, PATIENCE_US), "a command never ends"); }

#define STEPS(...) ((const struct txn_step[]){__VA_ARGS__, {0}})

static enum outcome ask(struct world *w, uint32_t node, bool available, const struct txn_step *steps)
{
	start(w, 0, node, available, steps);
	await(w);
	return w->clients->outcome;
}

#define ASK(w, node, ...)    ask(w, node, /* available= */ true, STEPS(__VA_ARGS__))
#define STRONG(w, node, ...) ask(w, node, /* available= */ false, STEPS(__VA_ARGS__))

static struct txn_step set(const char *key, const char *value, uint64_t ttl_ms)
{
	return (struct txn_step){STEP_UPDATE,      .key = slice_str(key),       .value = slice_str(value),
				 .ttl_ms = ttl_ms, .update.action = UPDATE_SET, .optional = true};
}

static struct txn_step append(const char *key, const char *token, bool if_present)
{
	return (struct txn_step){STEP_UPDATE,
				 .key = slice_str(key),
				 .value = slice_str(token),
				 .if_present = if_present,
				 .update = {.action = UPDATE_APPEND, .keep_ttl = true},
				 .optional = true};
}

static struct txn_step touch(const char *key)
{
	return (struct txn_step){STEP_UPDATE, .key = slice_str(key), .ttl_ms = 3600000,
				 .update.action = UPDATE_KEEP, .optional = true};
}

static struct txn_step del(const char *key)
{
	return (struct txn_step){STEP_UPDATE, .key = slice_str(key), .if_present = true,
				 .update.action = UPDATE_DELETE, .optional = true};
}

/** The value of KEY by a strong read; NULL if it is absent. */
static const char *value_of(struct world *w, uint32_t node, const char *key)
{
	CHECK(w, STRONG(w, node, {STEP_READ, .key = slice_str(key)}) == BY_QUORUM, "%s cannot be read", key);
	return w->clients->passed > 0 ? buf_cstr(&w->clients->value) : NULL;
}

static void expect(struct world *w, uint32_t node, const char *key, const char *wanted)
{
	const char *found = value_of(w, node, key);
	CHECK(w, found && wanted ? strcmp(found, wanted) == 0 : found == wanted, "%s is %s, not %s", key,
	      found ? found : "absent", wanted ? wanted : "absent");
}

/* ---- The cluster ---- */

static void pass(struct world *w, usec_t us) { sim_until(&w->sim, NULL, us); }

/** Exactly the nodes in BITS reach no other from now on. */
static void cut(struct world *w, uint32_t bits)
{
	for (uint32_t from = 0; from < w->sim.options.node_count; from++) {
		for (uint32_t to = 0; to < w->sim.options.node_count; to++) {
			uint32_t ends = 1u << from | 1u << to;
			if (from != to && !(bits & ends) != !(w->cut & ends))
				net_cut(&w->sim.net, from, to, bits & ends);
		}
	}
	w->cut = bits;
}

static void settle(struct world *w, uint32_t bits)
{
	cut(w, bits);
	pass(w, NOTICED_US);
}

/** As a backup does on node 0. */
static void keep_rows(struct world *w, usec_t until_us)
{
	for (uint32_t i = 0; i < w->sim.options.core_count; i++)
		node_core_hold_transactions(w->sim.nodes[0].cores[i].core, until_us);
}

static struct core_stats counts(const struct world *w)
{
	struct core_stats sum = w->sim.cover.cores, one;
	for (const struct sim_node *n = w->sim.nodes; n < w->sim.nodes + w->sim.options.node_count; n++) {
		for (uint32_t i = 0; i < w->sim.options.core_count && n->cores[i].core; i++) {
			sim_node_stats(n, i, &one);
			sum.held_conflicts += one.held_conflicts;
			sum.held_dropped += one.held_dropped;
		}
	}
	return sum;
}

static bool lacks_text(void *text, struct slice name, struct slice value)
{
	bool has = memmem(value.data, value.size, *(const char **)text, strlen(*(const char **)text));
	if (has)
		*(const char **)text = NULL;
	return !has;
}

static bool is_in_ledger(struct world *w, const char *text)
{
	for (uint32_t i = 0; text && i < w->sim.options.node_count; i++)
		store_mem_foreach(w->sim.nodes[i].store, STORE_LEDGER, lacks_text, (void *)&text);
	return !text;
}

/** True if TELL ends in a violation. */
static bool fails(void (*tell)(struct world *w), uint64_t seed, uint32_t nodes)
{
	struct world *w = xcalloc(1, sizeof *w);
	struct sim_options options;
	sim_host_calm_options(seed, nodes, &options);
	options.mix.held = true;
	options.core_count = 2;
	options.gc_grace_ms = GRACE_MS;
	options.gc_interval_us = USEC_PER_SEC;
	sim_host_start_with(&w->sim, &options);
	tell(w);
	for (uint32_t i = 0; i < nodes; i++)
		sim_host_stop(&w->sim.nodes[i]);
	bool violated = w->sim.verdict.violated;
	if (violated)
		printf("# seed %llu: %s\n", (unsigned long long)seed, w->sim.verdict.message);
	for (struct client *c = w->clients; c < w->clients + CLIENTS; c++)
		buf_release(&c->value);
	sim_release(&w->sim);
	free(w);
	return violated;
}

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

/* A put of a key without a TTL still wins by its time, and so does one over an update. */
static void a_put_revives_no_session(struct world *w)
{
	STRONG(w, 0, set("ended", "alice", 3600000), set("used", "bob", 3600000), set("plain", "v", 0));
	settle(w, 1);
	STRONG(w, 1, del("ended"), touch("used"), del("plain"));
	for (int twice = 0; twice < 2; twice++) {
		ASK(w, 0, set("ended", "alice", 3600000));
		ASK(w, 0, set("used", "later", 3600000), set("plain", "later", 0));
	}
	ASK(w, 0, touch("ended"), touch("used"));
	settle(w, 0);
	expect(w, 1, "ended", NULL);
	expect(w, 1, "used", "later");
	expect(w, 1, "plain", "later");
	CHECK(w, counts(w).held_conflicts == 1 && is_in_ledger(w, "alice"), "the loss is not reported");
}

/* The holder restarts in between. Later writes of a counter, or of a key without a TTL, still win. */
static void the_quorum_revives_no_session(struct world *w)
{
	STRONG(w, 0, set("ended", "alice", 3600000), set("counter", "5", 3600000), set("plain", "v", 0));
	settle(w, 1);
	ASK(w, 0, del("ended"));
	ASK(w, 0, del("counter"), del("plain"));
	sim_node_crash(&w->sim.nodes[0]);
	sim_node_start(&w->sim.nodes[0]);
	pass(w, NOTICED_US);
	STRONG(w, 1, set("ended", "changed", 3600000), append("counter", "0", false), append("plain", "w", false));
	settle(w, 0);
	expect(w, 1, "ended", NULL);
	CHECK(w, is_in_ledger(w, "changed"), "the ledger lacks what the delete has removed");
	expect(w, 1, "counter", "50");
	expect(w, 1, "plain", "vw");
}

/* The backup delays the landing. */
static void a_put_through_the_holder_follows_its_delete(struct world *w)
{
	STRONG(w, 0, set("session", "alice", 3600000));
	settle(w, 1);
	ASK(w, 0, del("session"));
	keep_rows(w, USEC_NEVER);
	settle(w, 0);
	ASK(w, 0, set("session", "bob", 3600000));
	keep_rows(w, 0);
	pass(w, NOTICED_US);
	expect(w, 1, "session", "bob");
}

static void a_touch_outlives_an_expiry_elsewhere(struct world *w)
{
	STRONG(w, 0, set("session", "alice", 2 * NOTICED_US / USEC_PER_MSEC));
	settle(w, 1);
	ASK(w, 0, touch("session"));
	pass(w, 2 * NOTICED_US);
	STRONG(w, 1, append("session", "!", /* if_present= */ true), set("other", "v", 0));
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

/* The first put is dated ahead, as by a client whose clock is fast. Only the shard of its key learns that time. */
static void a_block_replaces_the_held_write_before_it(struct world *w)
{
	settle(w, 1);
	for (uint32_t shard = 0; shard < 2; shard++) {
		pass(w, USEC_PER_SEC);
		struct resp_pipeline *p = &start(w, 0, 0, true, STEPS(set("a", "put", 0)))->pipeline;
		p->level.floor = p->engine->host->clock(p->engine) + hlc_from_ms(MAX_DRIFT_MS / 2);
		await(w);
		start(w, shard, 0, true, STEPS(set("a", "first", 0), set("a", "block", 0)));
		await(w);
		ASK(w, 0, {STEP_READ, .key = slice_str("a")});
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

/* The second update of a key skips PREPARE, so the node's own replica accepts it. */
static void a_try_in_doubt_is_not_evaluated_again(struct world *w)
{
	STRONG(w, 0, append("a", "1", false));
	STRONG(w, 0, append("a", "2", false));
	cut(w, 1);
	CHECK(w, ASK(w, 0, append("a", "3", false)) == UNKNOWN, "the update is not in doubt");
}

static void a_delete_of_an_absent_key_wins_against_a_held_put(struct world *w)
{
	settle(w, 1);
	ASK(w, 0, set("a", "stale", 0), set("b", "stale", 0));
	STRONG(w, 1, del("a"));
	STRONG(w, 1, del("b"), del("c"));
	settle(w, 0);
	expect(w, 0, "a", NULL);
	expect(w, 0, "b", NULL);
	STRONG(w, 1, del("d"));
	CHECK(w, w->clients->passed == 0, "a healthy cluster writes a tombstone for an absent key");
}

static const struct story {
	void (*tell)(struct world *w);
	uint32_t nodes;
	enum mutant rule;
} stories[] = {
	{one_connection_wins_a_set_nx, 3, MUTANT_derivenocheck},
	{blocks_lose_no_update, 3, MUTANT_derivelatch},
	{a_stale_update_yields_and_is_kept, 3, MUTANT_derivebase},
	{a_stale_update_yields_and_is_kept, 3, MUTANT_deriveledger},
	{a_touch_loses_to_the_delete_of_another_holder, 3, MUTANT_derivefresh},
	{a_put_revives_no_session, 3, MUTANT_heldrevive},
	{the_quorum_revives_no_session, 3, MUTANT_heldlogout},
	{a_put_through_the_holder_follows_its_delete, 3, MUTANT_heldrelogin},
	{a_touch_outlives_an_expiry_elsewhere, 3, MUTANT_deriveexpiry},
	{a_chain_lands_on_its_own_first_write, 5, MUTANT_derivechain},
	{a_block_replaces_the_held_write_before_it, 3, MUTANT_derivefloor},
	{a_queue_is_refused, 3, MUTANT_deriveroot},
	{a_node_with_other_quorums_evaluates_nothing, 5, MUTANT_derivequorum},
	{a_try_in_doubt_is_not_evaluated_again, 3, MUTANT_derivedoubt},
	{a_delete_of_an_absent_key_wins_against_a_held_put, 3, MUTANT_heldabsent},
};

static void the_stories_are_clean(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(stories); i++) {
		if (fails(stories[i].tell, /* seed= */ 1, stories[i].nodes))
			fail_msg("story %zu", i);
	}
}

static void each_story_needs_its_rule(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(stories); i++) {
		assert_true(mutant_switch(stories[i].rule));
		bool is_noticed = false;
		for (uint64_t seed = 1; seed <= HUNT_SEEDS && !is_noticed; seed++)
			is_noticed = fails(stories[i].tell, seed, stories[i].nodes);
		assert_true(mutant_switch(MUTANT_NONE));
		if (!is_noticed)
			fail_msg("story %zu", i);
	}
}

/* ---- Random runs ---- */

static uint32_t below(struct world *w, uint32_t end) { return (uint32_t)rng_below(&w->sim.rng, end); }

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

static void run_at_random(struct world *w)
{
	uint32_t nodes = w->sim.options.node_count;
	bool is_outage = nodes == 3 && below(w, 2) == 0, has_crashed = false;
	for (uint32_t key = COUNTERS; key < KEYS; key++)
		STRONG(w, 0, set(names[key], "session", key + 1 == KEYS ? 15000 : 0));
	for (uint32_t turn = 0; turn < TURNS && !w->sim.verdict.violated; turn++) {
		if (is_outage && w->cut == 0) { /* a write that the node's own copy has missed is one elsewhere */
			await(w);
			pass(w, USEC_PER_SEC);
		}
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
			bool is_idle = !w->clients[index].host || w->clients[index].outcome != RUNS;
			if (is_idle && sim_node_is_ready(&w->sim.nodes[node]))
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

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_stories_are_clean),
		cmocka_unit_test(a_batch_of_seeds_erases_no_update_and_revives_no_session)};
	static const struct CMUnitTest hunts[] = {cmocka_unit_test(each_story_needs_its_rule)};
	if (mutant_is_built() && !getenv("KV_SIM_AVAILABLE_SEEDS"))
		return test_run("sim_available", hunts);
	return test_run("sim_available", tests);
}

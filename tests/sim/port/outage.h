/* SPDX-License-Identifier: Apache-2.0 */
/** Redis clients at level `available`, on a simulated cluster whose nodes a test cuts off. */
#ifndef KV_TESTS_SIM_PORT_OUTAGE_H
#define KV_TESTS_SIM_PORT_OUTAGE_H

#include "tests/support/test.h"

#include "base/mutant.h"
#include "collection/builder.h"
#include "replication/op/op.h"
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

enum { HUNT_SEEDS = 20, CLIENTS = 6, STEPS_MAX = 4, UPDATES_MAX = 300, TOKEN_SIZE = 6, GRACE_MS = 20000 };
enum outcome { RUNS, BY_QUORUM, HELD, REFUSED, UNKNOWN };

struct client {
	struct sim_host *host;
	struct resp_pipeline pipeline;
	struct resp_op op;
	struct txn_step steps[STEPS_MAX];
	struct buf bytes[STEPS_MAX]; /* of their keys and values */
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

/* Of all clients. Held writes merge in SIM_TXN_BUCKET; a bucket without strong writes has derived writes instead. */
static uint32_t client_bucket = SIM_TXN_BUCKET;

/* ---- Clients ---- */

static inline struct client *client_of(struct resp_op *op) { return container_of(op, struct client, op); }

static inline struct txn_step step_at(struct resp_op *op, uint32_t index) { return client_of(op)->steps[index]; }

static inline bool take(struct resp_op *op, uint32_t index, const struct msg_result *result)
{
	struct client *c = client_of(op);
	c->passed += result->status == KV_OK;
	buf_clear(&c->value);
	buf_append_slice(&c->value, result->value);
	return true;
}

static inline void rewind_op(struct resp_op *op) { client_of(op)->passed = 0; }

static inline void end(struct client *c, enum outcome outcome)
{
	c->outcome = outcome;
	if (c->token) {
		c->token->outcome = outcome;
		c->token->ended_us = outcome == UNKNOWN ? USEC_NEVER : c->host->node->sim->now_us;
	}
	c->token = NULL;
}

static inline void on_done(struct resp_op *op, const struct msg_result *failure)
{
	end(client_of(op), failure ? (failure->in_doubt ? UNKNOWN : REFUSED) : op->local ? HELD : BY_QUORUM);
}

static inline bool is_congested(const struct resp_pipeline *p) { return false; }

static inline void disconnect(struct client *c)
{
	if (c->host && c->outcome == RUNS)
		end(c, UNKNOWN);
	if (TAKE_PTR(c->host))
		resp_pipeline_release(&c->pipeline);
}

static inline void close_all(struct sim_host *host)
{
	struct world *w = container_of(host->node->sim, struct world, sim);
	for (struct client *c = w->clients; c < w->clients + CLIENTS; c++) {
		if (c->host == host)
			disconnect(c);
	}
}

/** Client number INDEX sends the STEPS, which end with a zeroed one, to NODE. Clients take the shards in turn. */
static inline struct client *start(struct world *w, uint32_t index, uint32_t node, bool available,
				   const struct txn_step *steps)
{
	static const struct resp_op_events events = {step_at, take, rewind_op, .done = on_done};
	struct client *c = &w->clients[index];
	disconnect(c);
	c->host = sim_host_of(&w->sim.nodes[node], close_all);
	resp_pipeline_init(&c->pipeline, &c->host->shards[index % w->sim.options.core_count].engine, is_congested);
	c->op = (struct resp_op){.events = &events, .bucket = client_bucket, .policy = {.level = LEVEL_STRONG}};
	if (available)
		c->op.policy = (struct bucket_policy){.level = LEVEL_EVENTUAL, .acks = ACKS_ANY, .available = true};
	c->op.policy.strong_writes = client_bucket == SIM_TXN_BUCKET;
	for (; steps->kind != 0; steps++) {
		struct buf *bytes = &c->bytes[c->op.step_count];
		buf_clear(bytes);
		buf_append_slice(bytes, steps->key);
		buf_append_slice(bytes, steps->value);
		c->steps[c->op.step_count] = *steps;
		c->steps[c->op.step_count].key.data = bytes->data;
		c->steps[c->op.step_count].value.data = bytes->data + steps->key.size;
		c->steps[c->op.step_count++].bucket = client_bucket;
	}
	c->outcome = RUNS;
	c->passed = 0;
	resp_pipeline_submit(&c->pipeline, &c->op);
	resp_pipeline_wake(&c->pipeline);
	return c;
}

static inline bool are_idle(const struct sim *sim)
{
	const struct world *w = container_of(sim, const struct world, sim);
	for (const struct client *c = w->clients; c < w->clients + CLIENTS; c++) {
		if (c->host && c->outcome == RUNS)
			return false;
	}
	return true;
}

static inline void await(struct world *w)
{
	CHECK(w, sim_until(&w->sim, are_idle, PATIENCE_US), "a command never ends");
}

#define STEPS(...) ((const struct txn_step[]){__VA_ARGS__, {0}})

static inline enum outcome ask(struct world *w, uint32_t node, bool available, const struct txn_step *steps)
{
	start(w, 0, node, available, steps);
	await(w);
	return w->clients->outcome;
}

#define ASK(w, node, ...)    ask(w, node, /* available= */ true, STEPS(__VA_ARGS__))
#define STRONG(w, node, ...) ask(w, node, /* available= */ false, STEPS(__VA_ARGS__))

static inline struct txn_step set(const char *key, const char *value, uint64_t ttl_ms)
{
	return (struct txn_step){STEP_UPDATE,      .key = slice_str(key),       .value = slice_str(value),
				 .ttl_ms = ttl_ms, .update.action = UPDATE_SET, .optional = true};
}

static inline struct txn_step append(const char *key, const char *token, bool if_present)
{
	return (struct txn_step){STEP_UPDATE,
				 .key = slice_str(key),
				 .value = slice_str(token),
				 .if_present = if_present,
				 .update = {.action = UPDATE_APPEND, .keep_ttl = true},
				 .optional = true};
}

static inline struct txn_step touch(const char *key)
{
	return (struct txn_step){STEP_UPDATE, .key = slice_str(key), .ttl_ms = 3600000,
				 .update.action = UPDATE_KEEP, .optional = true};
}

static inline struct txn_step del(const char *key)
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

static inline void expect(struct world *w, uint32_t node, const char *key, const char *wanted)
{
	const char *found = value_of(w, node, key);
	CHECK(w, found && wanted ? strcmp(found, wanted) == 0 : found == wanted, "%s is %s, not %s", key,
	      found ? found : "absent", wanted ? wanted : "absent");
}

/* ---- The cluster ---- */

static inline void pass(struct world *w, usec_t us) { sim_until(&w->sim, NULL, us); }

/** Exactly the nodes in BITS reach no other from now on. */
static inline void cut(struct world *w, uint32_t bits)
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

static inline void settle(struct world *w, uint32_t bits)
{
	cut(w, bits);
	pass(w, NOTICED_US);
}

static inline bool node_0_awaits_accepts(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->options.core_count; i++) {
		const struct hmap *ops = &sim->nodes[0].cores[i].core->ops;
		for (struct hmap_node *node = hmap_first(ops); node; node = hmap_next(ops, node)) {
			const struct op *op = container_of(node, struct op, node);
			if (op->phase == PHASE_ACCEPTING && op->bucket == client_bucket && !op->answered)
				return true;
		}
	}
	return false;
}

/** Client number INDEX sends the STEPS to node 0, and only that node accepts them. It is cut off from then on. Of three nodes. */
static inline void start_in_doubt(struct world *w, uint32_t index, const struct txn_step *steps)
{
	start(w, index, 0, /* available= */ true, steps);
	usec_t end_us = w->sim.now_us + NOTICED_US;
	while (!node_0_awaits_accepts(&w->sim))
		assert_true(sim_step(&w->sim, end_us));

	sim_node_crash(&w->sim.nodes[1]);
	sim_node_crash(&w->sim.nodes[2]);
	settle(w, 1);
	sim_node_start(&w->sim.nodes[1]);
	sim_node_start(&w->sim.nodes[2]);
}

/** As a backup does on node 0. */
static inline void keep_rows(struct world *w, usec_t until_us)
{
	for (uint32_t i = 0; i < w->sim.options.core_count; i++)
		node_core_hold_transactions(w->sim.nodes[0].cores[i].core, until_us);
}

static inline struct core_stats counts(const struct world *w)
{
	struct core_stats sum = w->sim.cover.cores, one;
	sum.held_losers = sum.held_writes = 0;
	for (const struct sim_node *n = w->sim.nodes; n < w->sim.nodes + w->sim.options.node_count; n++) {
		for (uint32_t i = 0; i < w->sim.options.core_count && n->cores[i].core; i++) {
			sim_node_stats(n, i, &one);
			sum.held_conflicts += one.held_conflicts;
			sum.held_dropped += one.held_dropped;
			sum.held_losers += one.held_losers;
			sum.held_writes += one.held_writes;
		}
	}
	return sum;
}

static inline bool lacks_text(void *text, struct slice name, struct slice value)
{
	bool has = memmem(value.data, value.size, *(const char **)text, strlen(*(const char **)text));
	if (has)
		*(const char **)text = NULL;
	return !has;
}

static inline bool is_in_ledger(struct world *w, const char *text)
{
	for (uint32_t i = 0; text && i < w->sim.options.node_count; i++)
		store_mem_foreach(w->sim.nodes[i].store, STORE_LEDGER, lacks_text, (void *)&text);
	return !text;
}

/** True if TELL ends in a violation. */
static inline bool fails(void (*tell)(struct world *w), uint64_t seed, uint32_t nodes)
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
	for (struct client *c = w->clients; c < w->clients + CLIENTS; c++) {
		buf_release(&c->value);
		for (size_t i = 0; i < STEPS_MAX; i++)
			buf_release(&c->bytes[i]);
	}
	sim_release(&w->sim);
	free(w);
	return violated;
}

static inline uint32_t below(struct world *w, uint32_t end) { return (uint32_t)rng_below(&w->sim.rng, end); }

/* ---- Stories ---- */

struct story {
	void (*tell)(struct world *w);
	uint32_t nodes;
	enum mutant rule; /* without which it fails; MUTANT_NONE: it has none of its own */
};

/** Each of the stories passes or, in a build with seeded bugs, fails without its rule. */
static inline void tell_stories(const struct story *stories, size_t count, bool hunts)
{
	uint32_t wrong = 0;
	for (size_t i = 0; i < count; i++) {
		if (hunts && stories[i].rule == MUTANT_NONE)
			continue;
		assert_true(!hunts || mutant_switch(stories[i].rule));
		bool has_failed = false;
		for (uint64_t seed = 1; seed <= (hunts ? HUNT_SEEDS : 1) && !has_failed; seed++)
			has_failed = fails(stories[i].tell, seed, stories[i].nodes);
		assert_true(!hunts || mutant_switch(MUTANT_NONE));
		if (has_failed != hunts)
			printf("# story %zu has ended wrongly\n", i);
		wrong += has_failed != hunts;
	}
	assert_int_equal(wrong, 0);
}

#endif

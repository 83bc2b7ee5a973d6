/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/workload/buckets.h"

#include "tests/sim/sim.h"

#define PAUSE_MAX_US (60 * USEC_PER_MSEC)

/** A bucket of one of the last catalogs, so that some are dropped already. NULL: that catalog has none. */
static const struct catalog_bucket *draw_bucket(struct sim_catalog *s)
{
	if (s->newest == 0)
		return NULL;
	const struct catalog *c = s->versions[s->newest - rng_below(&s->rng, MIN(s->newest, UINT64_C(4)))];
	return c->bucket_count > 0 ? &c->buckets[rng_below(&s->rng, c->bucket_count)] : NULL;
}

static bool must_refuse(const struct catalog *c, const struct bucket_use *use)
{
	const struct catalog_bucket *named = catalog_bucket_numbered(c, use->bucket);
	bool weak = use->opcode == OP_PUT && use->level == LEVEL_EVENTUAL;
	return catalog_is_dropped(c, use->bucket) ||
	       (weak && named && named->policy.strong_writes && named->policy.acks != ACKS_ANY);
}

/** True if all cores of N serve by catalogs that rule USE out. Later catalogs do so too. */
static bool knows_better(const struct sim_node *n, const struct bucket_use *use)
{
	for (uint32_t i = 0; i < n->sim->options.core_count; i++) {
		const struct catalog *c = n->up && !n->dying ? node_core_catalog(n->cores[i].core) : NULL;
		if (!c || !must_refuse(c, use))
			return false;
	}
	return true;
}

static void send_use(struct sim *sim, uint32_t bucket)
{
	static const char *const keys[] = {"x", "y", "z"};
	static const enum msg_level levels[] = {LEVEL_DEFAULT, LEVEL_EVENTUAL, LEVEL_STRONG};
	struct sim_buckets *all = &sim->catalog.buckets;
	struct rng *rng = &sim->catalog.rng;
	uint16_t to = (uint16_t)rng_below(rng, sim->options.node_count);
	struct bucket_use *use = &all->uses[all->count++];
	*use = (struct bucket_use){.bucket = bucket, .opcode = OP_GET, .level = LEVEL_STRONG};
	use->key = (uint32_t)rng_below(rng, ARRAY_SIZE(keys));
	if (rng_chance(rng, 600000)) {
		use->opcode = OP_PUT;
		use->level = levels[rng_below(rng, ARRAY_SIZE(levels))];
	}
	use->refusable = knows_better(&sim->nodes[to], use);
	for (const struct bucket_use *before = all->uses; before < use; before++)
		use->exists |= before->created && before->bucket == bucket && before->key == use->key;
	struct msg m = {.opcode = use->opcode, .id = all->count};
	m.request = (struct msg_request){.bucket = bucket, .key = slice_str(keys[use->key]), .level = use->level};
	if (use->opcode == OP_PUT)
		m.request.value = slice_of("some value", rng_below(rng, sizeof "some value"));
	sim_send(sim, sim_client_end(sim, sim_admin_client(sim)), to, &m, SIM_BUCKET_TOKENS + all->count - 1);
}

static void uses(struct sim *sim, struct sim_event *event)
{
	if (sim->healed || sim->catalog.buckets.count == SIM_BUCKET_USES_MAX)
		return;
	const struct catalog_bucket *bucket = draw_bucket(&sim->catalog);
	if (bucket)
		send_use(sim, bucket->number);
	struct sim_event *next = sim_event_new(SIM_FAULT);
	next->fault = uses;
	sim_at(sim, next, sim->now_us + rng_below(&sim->catalog.rng, PAUSE_MAX_US));
}

void sim_buckets_start(struct sim *sim)
{
	if (sim->options.slots_max == 0) /* a limit on slots is checked against the workload's keys alone */
		uses(sim, NULL);
}

void sim_buckets_replied(struct sim_node *n, uint64_t token, const struct msg *m)
{
	struct sim *sim = n->sim;
	KV_ASSERT(token - SIM_BUCKET_TOKENS < sim->catalog.buckets.count);
	struct bucket_use *use = &sim->catalog.buckets.uses[token - SIM_BUCKET_TOKENS];
	enum kv_status status = m->result.status;
	use->created |= status == KV_OK && use->opcode == OP_PUT && use->level == LEVEL_STRONG;
	if (use->refusable && status_class(status) == STATUS_DONE)
		verdict_fail(&sim->verdict, "bucket", UINT32_MAX,
			     "node %u served a %s although bucket %u is dropped or takes only strong writes",
			     n->index, opcode_name(use->opcode), use->bucket);
	if (use->exists && status == KV_NOT_FOUND)
		verdict_fail(&sim->verdict, "bucket", UINT32_MAX, "node %u finds no key %u in bucket %u", n->index,
			     use->key, use->bucket);
}

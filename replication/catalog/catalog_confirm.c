/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/catalog/catalog_confirm.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "replication/catalog/catalog_copy.h"
#include "replication/catalog/catalog_propose.h"
#include "replication/cluster/membership.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/peers/detector.h"

/**
 * Neither identities nor the numbers of named buckets are used again, and a spare bucket has a random number, so a subject that has
 * changed never comes back.
 */
static uint64_t subject_of(const struct map_desc *map, const struct catalog *c)
{
	uint64_t hash = 0;
	for (const struct map_node *n = map->nodes; n < map->nodes + map->node_count; n++)
		hash = hash64_seeded(slice_of(n->uuid.bytes, sizeof n->uuid.bytes),
				     hash + (n->state == NODE_REMOVED));
	for (const struct catalog_bucket *b = c->buckets; b < c->buckets + c->bucket_count; b++)
		hash = catalog_bucket_is_unconfirmed(b) ? hash_u64(hash + b->number) : hash;
	return spare_bucket_is_unconfirmed(&c->spare) ? hash_u64(~hash + c->spare.number) : hash;
}

/** The catalog of the map in force if it has an unconfirmed bucket, else NULL. Brings the subject up to date. */
static const struct catalog *unconfirmed(struct node_core *core)
{
	struct catalog_confirm *s = core->catalog_confirm;
	const struct map_desc *map = &core->map->desc;
	const struct catalog *c = catalog_copy_current(core);
	if (!c || c->unconfirmed_count == 0 || core->self == NODE_NONE ||
	    map->nodes[core->self].state == NODE_REMOVED)
		return NULL;
	uint64_t subject = s->last_epoch == map->epoch ? s->subject : subject_of(map, c);
	if (subject != s->subject || s->first_epoch == 0)
		s->first_epoch = map->epoch;
	s->subject = subject;
	s->last_epoch = map->epoch;
	return c;
}

static node_id lowest_node(const struct node_core *core)
{
	node_id i = 0;
	while (core->map->desc.nodes[i].state == NODE_REMOVED)
		i++;
	KV_ASSERT(i <= core->self);
	return i;
}

static bool counts(const struct node_core *core, const struct reported_bound *r)
{
	uint64_t first = MUTANT(confirmold) ? 1 : core->catalog_confirm->first_epoch;
	/* A bound that is too far ahead would keep transactions out until that time has come. */
	return r->epoch >= first && !core_is_ahead(core, (struct version){.hlc = r->bound});
}

static void propose_if_complete(struct node_core *core, const struct catalog *c);

static void decided(struct node_core *core, void *owner, enum map_verdict verdict)
{
	const struct catalog *c = verdict == MAP_OTHER ? unconfirmed(core) : NULL;
	if (c)
		propose_if_complete(core, c);
}

static void propose_if_complete(struct node_core *core, const struct catalog *c)
{
	const struct map_desc *map = &core->map->desc;
	struct catalog_change change = {.kind = CATALOG_CONFIRM};
	if (map_register_is_busy(core) || membership_is_busy(core))
		return;
	for (node_id i = 0; i < map->node_count; i++) {
		const struct reported_bound *r = &core->catalog_confirm->nodes[i];
		if (map->nodes[i].state == NODE_REMOVED || (MUTANT(confirmsome) && !detector_is_reachable(core, i)))
			continue;
		if (!counts(core, r))
			return;
		change.bound = MAX(change.bound, r->bound);
	}
	KV_ASSERT(change.bound != 0 && c->version == map->catalog_version);
	catalog_propose(core, &change, decided);
}

static void report_if_complete(struct node_core *core)
{
	struct catalog_confirm *s = core->catalog_confirm;
	struct reported_bound all = {.epoch = core_epoch(core)};
	for (uint32_t i = 0; i < core->config.shard_count; i++) {
		if (!counts(core, &s->cores[i]))
			return;
		all.epoch = MIN(all.epoch, s->cores[i].epoch);
		all.bound = MAX(all.bound, s->cores[i].bound);
	}
	memset(s->cores, 0, sizeof s->cores);
	node_id to = lowest_node(core);
	if (to == core->self) {
		s->nodes[to] = all;
		return;
	}
	struct msg *m = core_msg(core, OP_CATALOG_SYNC, core_next_id(core), /* reply= */ true);
	m->epoch = all.epoch;
	m->catalog_sync =
		(struct msg_catalog_sync){.version = core->catalog_copy->in_force[core->self], .bound = all.bound};
	core_send(core, to, m);
}

void catalog_confirm_heard(struct node_core *core, node_id from, const struct msg *m)
{
	struct catalog_confirm *s = core->catalog_confirm;
	const struct msg_catalog_sync *told = &m->catalog_sync;
	KV_ASSERT(core->config.shard == 0 && from < NODES_MAX);
	if (!m->reply || told->bound == 0 || told->core >= SHARDS_MAX)
		return;
	/* It may be for a map that is still on its way here. */
	struct reported_bound *r = from == core->self ? &s->cores[told->core] : &s->nodes[from];
	/* Under one map the lowest bound is kept: one that is ahead of this clock counts once its time has come. */
	if (m->epoch > r->epoch || (m->epoch == r->epoch && told->bound < r->bound))
		*r = (struct reported_bound){.epoch = m->epoch, .bound = told->bound};
	const struct catalog *c = unconfirmed(core);
	if (!c)
		return;
	report_if_complete(core);
	propose_if_complete(core, c);
}

void catalog_confirm_tick(struct node_core *core)
{
	struct catalog_confirm *s = core->catalog_confirm;
	const struct catalog *c = unconfirmed(core);
	if (!c)
		return;
	usec_t pause_us = detector_first_unreachable(core) == NODE_NONE ? VOTE_RESEND_US : CONFIRM_IDLE_US;
	if (core->now.mono_us >= s->asked_us + pause_us) {
		s->asked_us = core->now.mono_us;
		actions_add_catalog(core->out, c); /* each core answers an offer with its bound */
	}
	propose_if_complete(core, c);
}

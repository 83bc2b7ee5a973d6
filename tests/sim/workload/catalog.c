/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/workload/catalog.h"

#include <inttypes.h>

#include "base/hash.h"
#include "replication/core/core.h"
#include "replication/model/archive_rules.h"
#include "replication/model/catalog_image.h"
#include "replication/model/catalog_rules.h"
#include "replication/peers/detector.h"
#include "tests/sim/sim.h"

#define ASK_DEADLINE_MS  3000u
#define CREATE_TRIES_MAX 10u
#define PAUSE_MAX_US     (400 * USEC_PER_MSEC)
#define HAND_MAX_US      (20 * USEC_PER_MSEC)

#define VIOLATED(sim, ...) (void)verdict_fail(&(sim)->verdict, "catalog", UINT32_MAX, __VA_ARGS__)

static const struct catalog *version_of(const struct sim_catalog *s, uint64_t version)
{
	return version == 0 ? catalog_empty() : s->versions[version];
}

static struct catalog_holder *holder_of(struct sim_node *n)
{
	struct catalog_holder *h = &n->sim->catalog.holders[n->index];
	if (h->life != n->life) {
		catalog_unref(h->durable);
		*h = (struct catalog_holder){.life = n->life, .first = UINT64_MAX};
	}
	if (h->boot != n->boot)
		memset(h->served, 0, sizeof h->served);
	h->boot = n->boot;
	return h;
}

void sim_catalog_release(struct sim *sim)
{
	for (uint64_t v = 1; v <= sim->catalog.newest; v++)
		catalog_unref(sim->catalog.versions[v]);
	for (uint32_t i = 0; i < SIM_NODES_MAX; i++)
		catalog_unref(sim->catalog.holders[i].durable);
}

/* --- asking --- */

/* Few names, so that requests collide. Bucket numbers lie outside the workload's. */
static struct catalog_change draw_change(struct rng *rng, uint32_t tag)
{
	static const char *const names[] = {"a", "b"}, *const roles[] = {"a", "b", ROLE_ADMIN};
	struct catalog_change change = {.kind = (enum catalog_kind)rng_below(rng, CATALOG_RESTORE), .rate = tag};
	if (change.kind == CATALOG_STANDBY_END && tag % 3 == 0)
		change.kind = CATALOG_RESTORE; /* it competes for the same tokens */
	if (rng_chance(rng, 400000))
		change.kind = rng_chance(rng, 700000) ? CATALOG_BUCKET_CREATE : CATALOG_BUCKET_DROP;
	change.name = slice_str(names[rng_below(rng, ARRAY_SIZE(names))]);
	change.role = slice_str(roles[rng_below(rng, ARRAY_SIZE(roles))]);
	change.access = (uint32_t)rng_between(rng, ACCESS_READ, ACCESS_ALL);
	change.number = change.kind == CATALOG_BUCKET_CREATE ? BUCKET_PICKED_FIRST + tag : 0;
	if (catalog_kind_is_archival(change.kind))
		change.number = 1 + tag % 2;
	change.hash = slice_str(names[tag % 2]);
	change.prefix = slice_str(change.kind == CATALOG_USER_REHASH ? names[tag / 2 % 2] : "");
	change.fields = POLICY_QUOTA;
	change.policy.quota_bytes = tag % 3 == 0 ? tag : 0;
	change.policy.ttl_ms = change.kind == CATALOG_USER_ROTATE ? tag : 0;
	change.policy.strong_writes = change.kind == CATALOG_BUCKET_CREATE && tag % 2 == 0;
	return change;
}

static void asks(struct sim *sim, struct sim_event *event)
{
	struct sim_catalog *s = &sim->catalog;
	if (sim->healed || s->ask_count == SIM_CATALOG_ASKS_MAX)
		return;
	struct catalog_ask *ask = &s->asks[s->ask_count++];
	*ask = (struct catalog_ask){.change = draw_change(&s->rng, s->ask_count), .since = s->newest};
	if (sim->options.mix.txn && ask->change.kind == CATALOG_ARCHIVE_END)
		ask->change.kind = CATALOG_ARCHIVE_LOCK; /* the run may have an archiver */
	/* A standby neither flushes nor sweeps, and its Redis port takes no writes. */
	if ((sim->options.mix.page_size || sim->options.mix.port) && ask->change.kind == CATALOG_STANDBY_BEGIN)
		ask->change.kind = CATALOG_ARCHIVE_LOCK;
	uint32_t spare = version_of(s, s->newest)->spare.number;
	if (spare != 0 && ask->change.kind == CATALOG_BUCKET_CREATE && rng_chance(&s->rng, 500000))
		ask->change.number = spare;
	struct msg m = {.opcode = OP_CATALOG_CHANGE, .id = s->ask_count};
	m.catalog_change = (struct msg_catalog_change){.change = ask->change, .deadline_ms = ASK_DEADLINE_MS};
	const struct standby_state *standby = &version_of(s, s->newest)->standby;
	if (ask->change.kind == CATALOG_STANDBY_BEGIN)
		ask->standby_token = ask->change.number;
	else if (standby->active && s->ask_count % 4 != 0)
		ask->standby_token = standby->token;
	m.catalog_change.standby_token = ask->standby_token;
	if (ask->change.kind == 0) {
		m.opcode = OP_CATALOG_LIST;
		m.catalog_list = (struct msg_catalog_list){
			.section = CATALOG_BUCKETS, .latest = true, .deadline_ms = ASK_DEADLINE_MS};
	}
	uint16_t to = (uint16_t)rng_below(&s->rng, sim->options.node_count);
	sim_send(sim, sim_client_end(sim, sim_admin_client(sim)), to, &m, s->ask_count);
	struct sim_event *next = sim_event_new(SIM_FAULT);
	next->fault = asks;
	sim_at(sim, next, sim->now_us + (rng_chance(&s->rng, 500000) ? 0 : rng_below(&s->rng, PAUSE_MAX_US)));
}

const struct msg *sim_catalog_sign(const struct catalog *c, const struct msg *m, struct msg *copy)
{
	if (!c || !c->standby.active || !opcode_has(m->opcode, IS_OPERATION))
		return m;
	*copy = *m;
	copy->request.standby_token = c->standby.token;
	return copy;
}

static void keep_spare(struct sim *sim)
{
	sim->catalog.keeps_spare = true;
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		if (n->up && n->cores[0].core)
			n->cores[0].core->config.keeps_spare = true;
	}
}

void sim_catalog_start(struct sim *sim)
{
	const struct sim_options *o = &sim->options;
	rng_init(&sim->catalog.rng, hash_u64(o->seed + 1));
	if (!o->membership || o->change_every_us == 0 || !rng_chance(&sim->catalog.rng, 500000))
		return;
	if (o->seed % 4 == 1)
		keep_spare(sim);
	asks(sim, NULL);
	sim_buckets_start(sim);
}

static bool has_spread(const struct sim *sim)
{
	const struct sim_catalog *s = &sim->catalog;
	bool made = false;
	for (uint32_t i = s->first_try; i < s->ask_count; i++)
		made |= s->asks[i].version != 0;
	return made && sim_catalog_is_everywhere(sim);
}

bool sim_catalog_commit(struct sim *sim, const struct catalog_change *change)
{
	struct sim_catalog *s = &sim->catalog;
	s->first_try = s->ask_count;
	while (!has_spread(sim) && s->ask_count < s->first_try + CREATE_TRIES_MAX) {
		struct catalog_ask *ask = &s->asks[s->ask_count++];
		*ask = (struct catalog_ask){.change = *change, .since = s->newest};
		ask->change.rate = s->ask_count;
		struct msg m = {.opcode = OP_CATALOG_CHANGE, .id = s->ask_count};
		m.catalog_change =
			(struct msg_catalog_change){.change = ask->change, .deadline_ms = ASK_DEADLINE_MS};
		sim_send(sim, sim_client_end(sim, 0), 0, &m, s->ask_count);
		sim_until(sim, has_spread, ASK_DEADLINE_MS * USEC_PER_MSEC);
	}
	return has_spread(sim);
}

bool sim_catalog_create_strong(struct sim *sim, uint32_t number)
{
	rng_init(&sim->catalog.rng, hash_u64(sim->options.seed));
	return sim_catalog_commit(
		sim, &(struct catalog_change){.kind = CATALOG_BUCKET_CREATE,
					      .name = slice_str("strong"),
					      .number = number,
					      .policy.acks = sim->options.mix.held ? ACKS_ANY : ACKS_DEFAULT,
					      .policy.strong_writes = true});
}

/* --- the true order --- */

static void check_voters(struct sim *sim, const struct map_desc *map)
{
	uint32_t lacking = 0;
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		const struct catalog *held = holder_of(&sim->nodes[i])->durable;
		for (uint32_t v = 0; v < map->voter_count; v++)
			lacking += uuid_equal(&map->nodes[map->voters[v]].uuid, &sim->nodes[i].uuid) &&
				   (held ? held->version : 0) + 1 < map->catalog_version;
	}
	if (map->voter_count - lacking <= map->voter_count / 2)
		VIOLATED(sim, "no quorum of the voters of map %" PRIu64 " can rebuild its catalog", map->epoch);
}

/* What a core serves clients by; NULL if it does not. */
static const struct catalog *served_by(const struct sim_node *n, uint32_t core)
{
	bool member = n->up && !n->dying && n->cores[core].core && node_core_epoch(n->cores[core].core) != 0;
	return member ? node_core_catalog(n->cores[core].core) : NULL;
}

/* KNOWN, which N has, holds every unconfirmed bucket of the newest catalog. */
static void check_knows(struct sim_node *n, const struct catalog *known)
{
	const struct catalog *c = version_of(&n->sim->catalog, n->sim->catalog.newest);
	for (const struct catalog_bucket *b = c->buckets; b < c->buckets + c->bucket_count; b++) {
		if (catalog_bucket_is_unconfirmed(b) && !(known && catalog_bucket_numbered(known, b->number)))
			VIOLATED(n->sim, "bucket %u is confirmed although node %u lacks it", b->number, n->index);
	}
	if (spare_bucket_is_unconfirmed(&c->spare) && !(known && catalog_is_spare(known, c->spare.number)))
		VIOLATED(n->sim, "the spare bucket is confirmed although node %u lacks it", n->index);
}

static void add_confirmation(struct sim *sim, const struct map_desc *map, const struct catalog_change *change,
			     uint64_t id)
{
	struct sim_catalog *s = &sim->catalog;
	const struct catalog *next = catalog_apply(version_of(s, s->newest), change, id);
	if (!next || map->catalog_version != s->newest + 1) {
		VIOLATED(sim, "map %" PRIu64 " confirms buckets out of turn", map->epoch);
		catalog_unref(next);
		return;
	}
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		bool member = false;
		for (const struct map_node *m = map->nodes; m < map->nodes + map->node_count; m++)
			member |= m->state != NODE_REMOVED && uuid_equal(&m->uuid, &n->uuid);
		if (member)
			check_knows(n, holder_of(n)->durable);
		for (uint32_t i = 0; member && i < sim->options.core_count; i++) {
			if (served_by(n, i))
				check_knows(n, served_by(n, i));
		}
	}
	s->versions[++s->newest] = next;
	sim->cover.catalog_confirmations++;
}

static void add_spare(struct sim *sim, const struct map_desc *map, const struct catalog_change *change, uint64_t id)
{
	struct sim_catalog *s = &sim->catalog;
	const struct catalog *next = catalog_apply(version_of(s, s->newest), change, id);
	if (!next || map->catalog_version != s->newest + 1 || change->bound != 0) {
		VIOLATED(sim, "map %" PRIu64 " has a spare bucket out of turn, or one that nobody confirmed",
			 map->epoch);
		catalog_unref(next);
		return;
	}
	s->versions[++s->newest] = next;
	sim->cover.catalog_spares++;
}

static void add_version(struct sim *sim, const struct map_desc *map)
{
	struct sim_catalog *s = &sim->catalog;
	struct reader r = reader_of(map->catalog_change);
	struct catalog_change change;
	uint64_t id;
	bool whole = catalog_change_decode(&r, &change, &id), known = whole && change.rate - 1 < s->ask_count;
	if (whole && change.kind == CATALOG_CONFIRM) {
		add_confirmation(sim, map, &change, id);
		return;
	}
	if (whole && change.kind == CATALOG_SPARE) {
		add_spare(sim, map, &change, id);
		return;
	}
	struct catalog_ask *ask = known ? &s->asks[change.rate - 1] : NULL;
	if (!ask || map->catalog_version != s->newest + 1 || ask->version != 0 || ask->failed) {
		VIOLATED(sim, "map %" PRIu64 " has request %u, which is unknown, was applied before or has failed",
			 map->epoch, change.rate);
		return;
	}
	const struct catalog *next = catalog_apply(version_of(s, s->newest), &change, id);
	if (!next) {
		VIOLATED(sim, "request %u was committed although the rules refuse it", change.rate);
		return;
	}
	const struct standby_state *standby = &version_of(s, s->newest)->standby;
	if (standby->exclusive && !catalog_kind_is_archival(change.kind) && ask->standby_token != standby->token)
		VIOLATED(sim, "request %u changed a standby without its token", change.rate);
	ask->version = ++s->newest;
	s->versions[s->newest] = next;
	sim->cover.catalog_changes++;
}

void sim_catalog_saw_map(struct sim_node *n, const struct map_desc *map, bool first)
{
	struct catalog_holder *h = holder_of(n);
	h->first = MIN(h->first, map->catalog_version);
	if (!first || map->catalog_version == 0)
		return;
	check_voters(n->sim, map);
	if (map->catalog_version > n->sim->catalog.newest)
		add_version(n->sim, map);
}

/* --- what nodes hold --- */

static void hands_over(struct sim *sim, struct sim_event *event)
{
	struct sim_node *n = &sim->nodes[event->node];
	if (!n->up || n->boot != event->boot || n->paused_until_us > sim->now_us)
		return; /* core 0 offers it again */
	sim_node_offer_catalog(n, event->core, holder_of(n)->durable);
}

void sim_catalog_saved(struct sim_node *n, const struct catalog *c)
{
	struct sim *sim = n->sim;
	struct catalog_holder *h = holder_of(n);
	if (c->version > sim->catalog.newest ||
	    !slice_equal(c->image, version_of(&sim->catalog, c->version)->image))
		VIOLATED(sim, "node %u has a catalog %" PRIu64 " that the maps did not make", n->index, c->version);
	if (h->durable && h->durable->version > c->version)
		VIOLATED(sim, "node %u lost catalog %" PRIu64 ", which was durable", n->index, h->durable->version);
	catalog_ref(c);
	catalog_unref(h->durable);
	h->durable = c;
	for (uint32_t i = 0; i < sim->options.core_count; i++) {
		struct sim_event *event = sim_event_new(SIM_FAULT);
		event->fault = hands_over;
		event->node = n->index;
		event->core = i;
		event->boot = n->boot;
		sim_at(sim, event, sim->now_us + rng_below(&sim->catalog.rng, HAND_MAX_US));
	}
}

void sim_catalog_stepped(struct sim_node *n, uint32_t core)
{
	const struct catalog *c = n->sim->catalog.newest > 0 ? served_by(n, core) : NULL;
	if (!c)
		return;
	struct catalog_holder *h = holder_of(n);
	/* A node that restarts before it has fetched all may fall back to a catalog that it has stored. */
	if (c->version < h->served[core] || (c->version == 0 && h->first > 0))
		VIOLATED(n->sim, "node %u serves by catalog %" PRIu64 ", which is too old", n->index, c->version);
	h->served[core] = c->version;
}

bool sim_catalog_is_everywhere(const struct sim *sim)
{
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		for (uint32_t i = 0; n->up && sim_node_is_member(n) && i < sim->options.core_count; i++) {
			const struct catalog *c = served_by(n, i);
			if ((c ? c->version : 0) != sim->catalog.newest)
				return false;
		}
	}
	const struct catalog *newest = version_of(&sim->catalog, sim->catalog.newest);
	return newest->unconfirmed_count == 0 && (!sim->catalog.keeps_spare || newest->spare.number != 0);
}

/* --- replies --- */

static void check_in_force(struct sim_node *coordinator, uint64_t version)
{
	struct sim *sim = coordinator->sim;
	struct core_stats stats;
	sim_node_stats(coordinator, 0, &stats);
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		const struct map_node *node = maps_find(&sim->maps, &n->uuid);
		if (!node || node->state == NODE_REMOVED || node->index >= stats.peer_count ||
		    stats.peers[node->index].state == PEER_DOWN)
			continue;
		for (uint32_t i = 0; i < sim->options.core_count; i++) {
			const struct catalog *c = served_by(n, i);
			if (c && c->version < version)
				VIOLATED(sim,
					 "catalog %" PRIu64 " was acknowledged while node %u serves by %" PRIu64,
					 version, n->index, c->version);
		}
	}
}

static bool was_refusable(const struct sim_catalog *s, const struct catalog_ask *ask, enum kv_status status)
{
	for (uint64_t v = ask->since; v <= s->newest; v++) {
		if (catalog_check(version_of(s, v), &ask->change, NULL) == status ||
		    standby_admit_change(version_of(s, v), ask->change.kind, ask->standby_token, NULL) == status)
			return true;
	}
	return false;
}

static void check_list(struct sim *sim, const struct catalog_ask *ask, const struct msg_catalog_list *list)
{
	if (list->status != KV_OK)
		return;
	if (list->version < ask->since || list->version > sim->catalog.newest ||
	    list->count != version_of(&sim->catalog, list->version)->bucket_count)
		VIOLATED(sim, "a list shows catalog %" PRIu64 " after %" PRIu64 " was committed", list->version,
			 ask->since);
}

void sim_catalog_replied(struct sim_node *n, uint64_t token, const struct msg *m)
{
	struct sim *sim = n->sim;
	if (token >= SIM_BUCKET_TOKENS) {
		sim_buckets_replied(n, token, m);
		return;
	}
	KV_ASSERT(token - 1 < sim->catalog.ask_count);
	struct catalog_ask *ask = &sim->catalog.asks[token - 1];
	if (m->opcode == OP_CATALOG_LIST) {
		check_list(sim, ask, &m->catalog_list);
		return;
	}
	enum kv_status status = m->result.status;
	if (m->result.outcome == OUTCOME_COMMITTED && ask->version == 0)
		VIOLATED(sim, "request %" PRIu64 " is reported as committed but made no version", token);
	if (m->result.in_doubt)
		return;
	ask->failed = status != KV_OK;
	if (ask->failed == (ask->version != 0))
		VIOLATED(sim, "request %" PRIu64 " ended with %s but made version %" PRIu64, token,
			 status_name(status), ask->version);
	else if (!ask->failed)
		check_in_force(n, ask->version);
	else if (status_class(status) != STATUS_RETRY && !was_refusable(&sim->catalog, ask, status))
		VIOLATED(sim, "request %" PRIu64 " was refused with %s by a stale catalog", token,
			 status_name(status));
}

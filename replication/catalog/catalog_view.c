/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/catalog/catalog_view.h"

#include "base/mutant.h"
#include "replication/catalog/catalog_limits.h"
#include "replication/core/core.h"
#include "replication/model/catalog_rules.h"
#include "replication/peers/detector.h"
#include "replication/peers/map_spread.h"

void catalog_view_init(struct node_core *core)
{
	const struct initial_cluster *initial = &core->config.initial;
	core->catalog = catalog_empty();
	if (initial->admin_hash.size == 0)
		return;
	/* A version that no cluster reaches: a login under it ends when the node gets the real catalog. */
	const struct catalog none = {.version = UINT32_MAX - 1};
	const struct catalog_change admin = {
		.kind = CATALOG_FIRST_ADMIN, .name = initial->admin, .hash = initial->admin_hash};
	core->catalog = catalog_apply(&none, &admin, /* id= */ 1);
	KV_ASSERT(core->catalog); /* the host has checked the name */
}

void catalog_view_release(struct node_core *core)
{
	catalog_unref(core->catalog_stored);
	catalog_unref(core->catalog);
}

/** This core's bound for the unconfirmed buckets of C (catalog_confirm.h); 0 if there are none, or if it cannot tell now. */
static hlc_t bound_for(struct node_core *core, const struct catalog *c)
{
	const struct catalog_view *v = core->catalog_view;
	struct version fresh;
	if (c->unconfirmed_count == 0 || c->version != core->map->desc.catalog_version)
		return 0;
	/* The life before may have sent a version that far ahead of its clock, and above its durable limit. */
	if (v->restarted && core->now.mono_us < v->since_us + MAX_DRIFT_MS * USEC_PER_MSEC)
		return 0;
	bool trusted = core_is_ready(core) && !detector_clock_is_off(core);
	return trusted && core_fresh_version(core, &fresh) ? fresh.hlc : 0;
}

void catalog_view_offered(struct node_core *core, const struct catalog *c)
{
	KV_ASSERT(core->map); /* core 0 had one, and maps reach all cores in order with catalogs */
	catalog_ref(c);
	catalog_unref(core->catalog_stored);
	core->catalog_stored = c;
	struct msg *m = core_msg(core, OP_CATALOG_SYNC, core_next_id(core), /* reply= */ true);
	m->catalog_sync = (struct msg_catalog_sync){
		.version = c->version, .core = core->config.shard, .bound = bound_for(core, c)};
	core_send_first(core, m);
}

/** Whether a core that has not served yet may begin with C. */
static bool may_begin(struct node_core *core, const struct catalog *c)
{
	const struct catalog_view *v = core->catalog_view;
	const struct map_desc *map = &core->map->desc;
	bool behind = c->version < map->catalog_version;
	if (!v->restarted)
		return !behind;
	uint32_t nodes = 1, heard = 1;
	for (node_id i = 0; i < map->node_count; i++) {
		const struct peer *p = &core->detector->peers[i];
		nodes += p->known;
		heard += p->known && p->map_epoch != 0;
		if (p->known && p->map_epoch > map->epoch) {
			behind = true;
			map_spread_pull(core, i);
		}
	}
	usec_t waited_us = core->now.mono_us - v->since_us;
	return behind ? waited_us >= CATALOG_BEHIND_US : heard * 2 > nodes || waited_us >= CATALOG_SETTLE_US;
}

bool catalog_view_update(struct node_core *core)
{
	struct catalog_view *v = core->catalog_view;
	if (!v->has_map) {
		v->has_map = true;
		v->restarted = core->boot_map != NULL;
		v->since_us = core->now.mono_us;
		catalog_unref(TAKE_PTR(core->catalog));
	}
	const struct catalog *c = core->catalog_stored;
	if (!c && (core->map->desc.catalog_version == 0 || MUTANT(catalogblind)))
		c = catalog_empty();
	if (!c || c == core->catalog || !(core->catalog || MUTANT(catalogblind) || may_begin(core, c)))
		return false;
	catalog_unref(core->catalog);
	core->catalog = catalog_ref(c);
	return true;
}

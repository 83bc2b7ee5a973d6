/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/catalog/catalog_copy.h"

#include "base/mutant.h"
#include "replication/cluster/cluster_limits.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/model/catalog_image.h"
#include "replication/model/catalog_rules.h"
#include "replication/peers/detector.h"
#include "replication/peers/map_spread.h"
#include "schema/stored.h"

void catalog_copy_release(struct node_core *core)
{
	struct catalog_copy *s = core->catalog_copy;
	catalog_unref(s->newest);
	catalog_unref(s->writing);
	catalog_unref(s->durable);
	buf_release(&s->log);
}

/** Takes over the caller's reference to NEXT. */
static void replace(const struct catalog **place, const struct catalog *next)
{
	catalog_unref(*place);
	*place = next;
}

const struct catalog *catalog_copy_current(const struct node_core *core)
{
	const struct catalog_copy *s = core->catalog_copy;
	uint64_t version = core->map->desc.catalog_version;
	if (version == 0)
		return catalog_empty();
	return s->durable && s->durable == s->newest && s->durable->version == version ? s->durable : NULL;
}

/* ---- to the disk, then to the cores ---- */

static void offer(struct node_core *core)
{
	actions_add_catalog(core->out, core->catalog_copy->durable);
	core->catalog_copy->offer_us = core->now.mono_us + VOTE_RESEND_US;
}

static void set_durable(struct node_core *core, const struct catalog *c)
{
	replace(&core->catalog_copy->durable, c);
	core->catalog_durable = c->version;
	offer(core);
}

static struct disk_key row_key(const char *name)
{
	return (struct disk_key){.table = DISK_META, .key = slice_str(name)};
}

/** One write at a time; versions that arrive meanwhile share the next. */
static void save(struct node_core *core)
{
	struct catalog_copy *s = core->catalog_copy;
	if (!s->dirty || s->writing)
		return;
	struct disk_put puts[] = {{.key = row_key(META_CATALOG_LOG)}, {.key = row_key(META_CATALOG)}};
	bool whole = s->rewrite || s->log_count > CATALOG_LOG_MAX || BUGGIFY(core, catalog_rewritten);
	if (whole) {
		buf_clear(&s->log);
		s->log_count = 0;
		puts[0].remove = true;
		puts[1].remove = s->newest->version == 0;
		puts[1].value = actions_copy_slice(core->out, s->newest->image);
	} else {
		puts[0].value = actions_copy_slice(core->out, buf_slice(&s->log));
	}
	s->dirty = s->rewrite = false;
	s->writing = catalog_ref(s->newest);
	s->write_token = core_write(core, puts, whole ? 2 : 1);
}

void catalog_copy_written(struct node_core *core)
{
	struct catalog_copy *s = core->catalog_copy;
	if (!s->writing || s->write_token > core->write_done)
		return;
	set_durable(core, TAKE_PTR(s->writing));
	save(core);
}

/* ---- following the map ---- */

static void pull(struct node_core *core)
{
	struct catalog_copy *s = core->catalog_copy;
	uint32_t count = core->map->desc.node_count;
	if (core->now.mono_us < s->pull_us)
		return;
	for (uint32_t i = 0; i < count; i++) {
		s->pulled = (node_id)((s->pulled + 1u) % count);
		if (s->pulled == core->self || !detector_is_reachable(core, s->pulled))
			continue;
		struct msg *m = core_msg(core, OP_CATALOG_PULL, core_next_id(core), /* reply= */ false);
		m->catalog_sync.version = s->newest->version;
		core_send(core, s->pulled, m);
		s->pull_us = core->now.mono_us + CATALOG_PULL_US;
		return;
	}
}

/** Applies the map's change if it is the next, or asks for a whole catalog. */
static void follow(struct node_core *core)
{
	struct catalog_copy *s = core->catalog_copy;
	const struct map_desc *map = &core->map->desc;
	struct reader r = reader_of(map->catalog_change);
	struct catalog_change change;
	uint64_t id, version = map->catalog_version;
	bool carried = catalog_change_decode(&r, &change, &id);
	bool other = carried && s->newest->version == version && s->newest->recent[version % CATALOG_RECENT] != id;
	if (s->newest->version > version || other) {
		/* An unsafe recovery continued from an older map, so this copy has changes that no longer exist. */
		replace(&s->newest, catalog_empty());
		core->catalog_durable = 0;
		s->rewrite = true;
		s->dirty = version == 0;
	}
	const struct catalog *next =
		carried && s->newest->version + 1 == version ? catalog_apply(s->newest, &change, id) : NULL;
	if (next) {
		replace(&s->newest, next);
		buf_append_slice(&s->log, map->catalog_change);
		s->log_count++;
		s->dirty = true;
	}
	if (s->newest->version < version)
		pull(core);
	save(core);
}

static disk_read_fn catalog_copy_loaded;

void catalog_copy_forget(struct node_core *core, node_id node)
{
	core->catalog_copy->wanted[node] = core->catalog_copy->in_force[node] = 0;
}

void catalog_copy_map_changed(struct node_core *core)
{
	struct catalog_copy *s = core->catalog_copy;
	if (s->load == CATALOG_LOADED) {
		follow(core);
	} else if (s->load == CATALOG_UNREAD && core->config.shard == 0 && core->map->desc.catalog_version > 0) {
		struct disk_key key = row_key(META_CATALOG);
		s->load = CATALOG_READS_IMAGE;
		core_read(core, &key, catalog_copy_loaded, NULL);
	}
}

static void catalog_copy_loaded(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct catalog_copy *s = core->catalog_copy;
	struct slice row = read->found ? read->value : slice_of(NULL, 0);
	KV_ASSERT(s->load == (s->newest ? CATALOG_READS_LOG : CATALOG_READS_IMAGE));
	const struct catalog *c = s->newest     ? catalog_replay(s->newest, row)
				  : read->found ? catalog_decode(row)
						: catalog_empty();
	if (!c) {
		core_stop(
			core, KV_CORRUPT,
			"the stored catalog of buckets and users is damaged; replace this node with an empty one");
		return;
	}
	if (!s->newest) {
		struct disk_key key = row_key(META_CATALOG_LOG);
		s->newest = c;
		s->load = CATALOG_READS_LOG;
		core_read(core, &key, catalog_copy_loaded, NULL);
		return;
	}
	s->load = CATALOG_LOADED;
	s->log_count = (uint32_t)(c->version - s->newest->version);
	buf_append_slice(&s->log, row);
	replace(&s->newest, c);
	if (c->version > 0)
		set_durable(core, catalog_ref(c));
	follow(core);
}

void catalog_copy_pulled(struct node_core *core, node_id from, const struct msg *m)
{
	struct catalog_copy *s = core->catalog_copy;
	if (s->load != CATALOG_LOADED)
		return;
	if (!m->reply) {
		if (core->catalog_durable <= m->catalog_sync.version)
			return;
		struct msg *reply = core_msg(core, OP_CATALOG_PULL, m->id, /* reply= */ true);
		reply->catalog_sync.version = s->durable->version;
		reply->catalog_sync.image = actions_copy_slice(core->out, s->durable->image);
		core_send(core, from, reply);
		return;
	}
	if (m->epoch > core_epoch(core))
		map_spread_pull(core, from);
	/* A copy is never ahead of the node's own map; follow() relies on that. */
	uint64_t version = m->catalog_sync.version;
	if (version <= s->newest->version || version > core->map->desc.catalog_version)
		return;
	const struct catalog *c = catalog_decode(m->catalog_sync.image);
	if (!c || c->version != version) {
		catalog_unref(c);
		return;
	}
	COVER(catalog_pulled);
	replace(&s->newest, c);
	s->dirty = s->rewrite = true;
	s->pull_us = 0;
	follow(core);
}

/* ---- who has it in force ---- */

static void tell_if_in_force(struct node_core *core, node_id to)
{
	struct catalog_copy *s = core->catalog_copy;
	if (s->wanted[to] == 0 || s->in_force[core->self] < s->wanted[to])
		return;
	struct msg *m = core_msg(core, OP_CATALOG_SYNC, core_next_id(core), /* reply= */ true);
	m->catalog_sync.version = s->in_force[core->self];
	core_send(core, to, m);
	s->wanted[to] = 0;
}

static void core_confirmed(struct node_core *core, uint32_t shard, uint64_t version)
{
	struct catalog_copy *s = core->catalog_copy;
	if (shard >= core->config.shard_count)
		return;
	s->cores[shard] = version;
	for (uint32_t i = 0; i < core->config.shard_count && !MUTANT(catalogshards); i++)
		version = MIN(version, s->cores[i]);
	s->in_force[core->self] = version;
	for (node_id i = 0; i < core->map->desc.node_count; i++)
		tell_if_in_force(core, i);
}

void catalog_copy_synced(struct node_core *core, node_id from, const struct msg *m)
{
	struct catalog_copy *s = core->catalog_copy;
	uint64_t version = m->catalog_sync.version;
	if (from == core->self) {
		core_confirmed(core, m->catalog_sync.core, version);
	} else if (m->reply) {
		s->in_force[from] = version;
	} else {
		if (m->epoch > core_epoch(core))
			map_spread_pull(core, from);
		s->wanted[from] = version;
		tell_if_in_force(core, from);
	}
}

void catalog_copy_tick(struct node_core *core)
{
	struct catalog_copy *s = core->catalog_copy;
	if (s->load != CATALOG_LOADED || core->self == NODE_NONE)
		return;
	if (s->newest->version < core->map->desc.catalog_version)
		pull(core);
	if (s->durable && s->in_force[core->self] != s->durable->version && core->now.mono_us >= s->offer_us)
		offer(core); /* a confirmation was lost */
}

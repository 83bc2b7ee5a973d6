/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/core.h"

#include "base/feature.h"
#include "base/mutant.h"
#include "collection/command.h"
#include "collection/flush.h"
#include "collection/page_key.h"
#include "proto/keyhash.h"
#include "replication/core/actions.h"
#include "replication/core/setback.h"
#include "replication/model/page_limits.h"
#include "schema/stored.h"

uint64_t core_next_id(struct node_core *core) { return ++core->id_last; }

uint64_t core_span(const struct node_core *core, uint64_t id)
{
	return hash_u64(core->config.boot_nonce ^ hash_u64(id ^ (uint64_t)core->config.shard << 56)) | 1;
}

hlc_t core_clock(const struct node_core *core) { return hlc_peek(&core->clock, core->now.wall_us); }

bool core_is_ready(const struct node_core *core)
{
	return core->map && core->clock.limit > core->boot_limit && core_clock_is_current(core);
}

hlc_t core_ago(const struct node_core *core, uint64_t ms)
{
	hlc_t now = core_clock(core), span = hlc_from_ms(ms);
	return now > span ? now - span : 0;
}

hlc_t core_gc_horizon(const struct node_core *core)
{
	uint64_t surely_ms = core->config.gc_grace_ms;
	return core_ago(core, surely_ms - MIN(surely_ms, (uint64_t)2 * MAX_DRIFT_MS));
}

bool core_yields(const struct node_core *core)
{
	return core->op_count > core->config.ops_max / 4 || core->write_bytes > WRITE_BYTES_BUSY;
}

static hlc_t end_of_millisecond(hlc_t time) { return hlc_from_ms(hlc_ms(time) + 1) - 1; }

bool core_fresh_version(struct node_core *core, struct version *ret)
{
	hlc_t hlc = core_clock(core);
	if (end_of_millisecond(hlc) - hlc < CLOCK_GAP_UNITS)
		core->clock.last = end_of_millisecond(hlc);

	bool is_current = MUTANT(bootlead) ? setback_wait_ms(core) == 0 : core_clock_is_current(core);
	if (BUGGIFY(core, clock_waits) || !is_current || !hlc_now(&core->clock, core->now.wall_us, &hlc)) {
		core->stats.clock_waits++;
		return false;
	}
	*ret = version_of_node(hlc, core->self);
	return true;
}

bool core_version_ahead(struct node_core *core, usec_t lead_us, struct version *ret)
{
	hlc_t hlc = end_of_millisecond(hlc_from_wall_us(core->now.wall_us + lead_us));
	if (hlc - CLOCK_GAP_UNITS < core_clock(core) || hlc > core->clock.limit)
		return false;

	if (MUTANT(leadclock))
		core_observe(core, hlc);
	*ret = version_of_node(hlc, core->self);
	return true;
}

bool core_is_ahead(const struct node_core *core, struct version v)
{
	return v.hlc > hlc_from_wall_us(core->now.wall_us) + hlc_from_ms(MAX_DRIFT_MS);
}

void core_observe(struct node_core *core, hlc_t seen)
{
	(void)hlc_observe(&core->clock, core->now.wall_us, seen, MAX_DRIFT_MS);
}

struct msg *core_msg(struct node_core *core, uint16_t opcode, uint64_t id, bool reply)
{
	struct msg *m = actions_msg(core->out);
	m->opcode = opcode;
	m->id = id;
	m->reply = reply;
	m->shard = core->config.shard;
	return m;
}

bool core_clock_is_current(const struct node_core *core)
{
	return hlc_from_wall_us(core->now.wall_us) > core->boot_limit && setback_wait_ms(core) == 0;
}

/**
 * The reading that messages carry. Until physical time has passed the limit of the life before, the clock stands at that
 * limit, and others must not be drawn up to a second ahead by it. During a setback others must see the wall clock too, to judge it.
 */
hlc_t core_stamp(const struct node_core *core)
{
	return core_clock_is_current(core) ? core_clock(core) : hlc_from_wall_us(core->now.wall_us);
}

void core_lend_value(struct node_core *core, struct msg *m, struct blob *blob)
{
	actions_hold(core->out, blob);
	m->value_in = blob;
}

void core_send(struct node_core *core, node_id to, struct msg *m)
{
	m->hlc = core_stamp(core);
	/* What was planned or made under an older map says so itself. */
	if (m->epoch == 0)
		m->epoch = core->map ? core->map->desc.epoch : 0;
	bool for_other_core = m->reply && opcode_is_client(m->opcode) && m->shard != core->config.shard;
	if (to == core->self && !for_other_core) {
		if (m->opcode == OP_PREPARE && !m->reply && BUGGIFY(core, own_replica_apart))
			return; /* as if the own disk took longer than all others */
		struct local_msg *local = actions_alloc(core->out, sizeof *local);
		*local = (struct local_msg){.msg = m};
		ilist_push_back(&core->local, &local->link);
		return;
	}
	struct action *a = actions_add(core->out, ACT_SEND);
	a->send.to = to;
	a->send.msg = m;
}

void core_send_first(struct node_core *core, struct msg *m) { core_send_shard(core, core->self, 0, m); }

void core_send_shard(struct node_core *core, node_id to, uint32_t shard, struct msg *m)
{
	if (to != core->self || shard == core->config.shard) {
		core_send(core, to, m);
		return;
	}
	m->hlc = core_stamp(core);
	m->epoch = core->map->desc.epoch;
	struct action *a = actions_add(core->out, ACT_SEND);
	a->send.to = core->self;
	a->send.msg = m;
}

/** Tokens count up by one, so the writes under way fill a ring. */
static void note_write_size(struct node_core *core, uint64_t token, uint32_t size)
{
	size_t capacity = core->write_sizes_capacity;
	if (token - core->write_done > capacity) {
		size_t grown = MAX(capacity * 2, (size_t)64);
		struct write_under_way *sizes = xcalloc(grown, sizeof *sizes);
		for (uint64_t t = core->write_done + 1; t < token; t++)
			sizes[t % grown] = core->write_sizes[t % capacity];
		free(core->write_sizes);
		core->write_sizes = sizes;
		core->write_sizes_capacity = capacity = grown;
	}
	core->write_sizes[token % capacity] = (struct write_under_way){.size = size, .since_us = core->now.mono_us};
	core->write_bytes += size;
}

uint64_t core_write(struct node_core *core, const struct disk_put *puts, uint32_t count)
{
	struct action *a = actions_add(core->out, ACT_WRITE);
	a->write.token = ++core->write_issued;
	a->write.count = count;
	a->write.puts = actions_copy(core->out, puts, count * sizeof *puts);
	size_t size = 0;
	for (uint32_t i = 0; i < count; i++) {
		KV_VERIFY_ASSERT(puts[i].key.table != DISK_META ||
				 stored_kind_of_name(puts[i].key.key) != STORED_UNKNOWN);
		size += puts[i].key.key.size + puts[i].value.size;
	}
	KV_ASSERT(size <= UINT32_MAX);
	note_write_size(core, core->write_issued, (uint32_t)size);
	core->stats.disk_writes++;
	return core->write_issued;
}

void core_write_may_wait(struct node_core *core)
{
	struct action *a = &core->out->items[core->out->count - 1];
	KV_ASSERT(a->kind == ACT_WRITE);
	KV_ASSERT(a->write.token == core->write_issued);
	a->write.may_wait = true;
	core->write_sizes[core->write_issued % core->write_sizes_capacity].may_wait = true;
}

uint64_t core_drop(struct node_core *core, uint16_t partition)
{
	struct action *a = actions_add(core->out, ACT_DROP);
	a->drop.token = ++core->write_issued;
	a->drop.partition = partition;
	a->drop.first = a->drop.end = slice_of(NULL, 0);
	note_write_size(core, core->write_issued, 0);
	core->stats.disk_writes++;
	return core->write_issued;
}

void core_trim(struct node_core *core, struct slice first, struct slice end)
{
	KV_ASSERT(first.size > 0 && slice_compare(first, end) < 0);
	core_drop(core, /* partition= */ 0);
	struct action *a = &core->out->items[core->out->count - 1];
	a->drop.first = first;
	a->drop.end = end;
}

void core_written(struct node_core *core, uint64_t token)
{
	KV_ASSERT(token <= core->write_issued);
	while (core->write_done < token) {
		core->write_done++;
		struct write_under_way w = core->write_sizes[core->write_done % core->write_sizes_capacity];
		core->write_bytes -= w.size;
		usec_t since_us = w.may_wait ? MAX(w.since_us, core->write_began_us) : w.since_us;
		disk_watch_add(&core->disk, core->now.mono_us - since_us);
	}
}

void core_peer(struct node_core *core, node_id index, struct slice address)
{
	struct action *a = actions_add(core->out, ACT_PEER);
	a->peer.index = index;
	a->peer.address = actions_copy_slice(core->out, address);
}

void core_stop(struct node_core *core, enum kv_status status, const char *why)
{
	struct action *a = actions_add(core->out, ACT_STOP);
	a->stop.status = status;
	a->stop.why = actions_copy_slice(core->out, slice_str(why));
}

void core_save_map(struct node_core *core, const struct map_desc *desc)
{
	struct action *a = actions_add(core->out, ACT_SAVE_MAP);
	/* The description may live in a message or in a formation that ends before the actions are carried out. */
	struct cluster_map *copy = cluster_map_new(desc);
	a->save_map.map = actions_hold_map(core->out, copy);
}

bool core_buggify(struct node_core *core, const char *place)
{
	bool at_work = hash64_seeded(slice_str(place), core->config.buggify_seed) % 4 == 0;
	return at_work && rng_chance(&core->rng, 200000);
}

uint32_t core_page_size(const struct node_core *core)
{
	uint32_t wanted = core->config.page_size ? core->config.page_size : COLL_PAGE_SIZE;
	/* A plain value has to convert well before it reaches the limit. */
	return MAX(MIN(wanted, core->config.value_size_max / 4), COLL_PAGE_SIZE_MIN);
}

bool core_flush_is_due(const struct node_core *core, enum value_type type, struct slice value)
{
	return type != VALUE_STRING && (core->config.page_size != 0 || coll_is_root(type, value)) &&
	       coll_flush_is_due(type, value, core_page_size(core));
}

bool core_allows_pages(const struct node_core *core, uint32_t bucket)
{
	if (!core->catalog || !core->map)
		return false;
	const struct catalog_bucket *named = catalog_bucket_numbered(core->catalog, bucket);
	return named && named->policy.strong_writes && named->bound != 0;
}

uint32_t core_collection_room(const struct node_core *core, uint32_t bucket)
{
	bool converts = core->config.page_size != 0 && core_allows_pages(core, bucket);
	if (!converts)
		return 0;
	return core->config.collection_room ? core->config.collection_room : coll_flush_room(core_page_size(core));
}

bool core_value_fits(const struct node_core *core, uint32_t bucket, enum value_type type, struct slice value)
{
	if (value.size <= core->config.value_size_max)
		return true;
	if (type == VALUE_STRING || !value_type_is_known(type) || value.size > core_collection_room(core, bucket))
		return false;
	struct coll_iter it = coll_iter_of(type, value);
	for (struct coll_item item; coll_iter_next(&it, &item);) {
		if (coll_item_size(type, &item) > core->config.value_size_max)
			return false;
	}
	return true;
}

bool core_allows_field_expiry(const struct node_core *core)
{
	return core->map && core->map->desc.feature_level >= FEATURE_FIELD_EXPIRY;
}

bool core_may_have_lapsed(const struct node_core *core, const struct record *rec)
{
	return record_has_field_expiry(rec) &&
	       record_has_lapsed(rec, core_clock(core) + hlc_from_ms(2 * (uint64_t)MAX_DRIFT_MS));
}

bool core_root_is_full(const struct node_core *core, size_t size)
{
	return size > MIN(FLUSH_FULL_PAGES * core_page_size(core), core->config.value_size_max / 2);
}

bool core_knows_command(const struct node_core *core, uint32_t flags)
{
	/* Without a map the request fails anyway, as one that may be sent again. */
	return !(flags & COLL_LEVEL_13) || !core->map || core->map->desc.feature_level >= FEATURE_NEW_COMMANDS;
}

bool core_awaits_flush(const struct node_core *core, uint32_t bucket, enum value_type type, struct slice value)
{
	if (!core_root_is_full(core, value.size) || !core_flush_is_due(core, type, value))
		return false;
	return coll_is_root(type, value) ? core_allows_pages(core, bucket)
					 : value.size <= core_collection_room(core, bucket);
}

struct place core_locate(const struct node_core *core, struct slice key)
{
	uint64_t hash = key_hash(key);
	struct place p;
	p.partition = hash_partition(hash, core->map->desc.partitions);
	p.leaf = hash_leaf(hash, core->map->desc.partitions);
	p.row = cluster_map_row(core->map, p.partition);
	return p;
}

bool core_merges(const struct node_core *core, uint32_t bucket)
{
	if (!core->catalog || core->catalog->bucket_count == 0 || !core->map)
		return false;
	const struct catalog_bucket *named = catalog_bucket_numbered(core->catalog, bucket);
	return named && named->policy.strong_writes &&
	       (policy_allows_any(&named->policy) || slice_equal(named->name, core->config.redis_bucket));
}

bool core_may_have_locks(const struct node_core *core, uint32_t bucket)
{
	const struct catalog *c = core->catalog;
	const struct catalog_bucket *named = c && c->bucket_count > 0 ? catalog_bucket_numbered(c, bucket) : NULL;
	/* A bucket that this node has not heard of is not confirmed, so it has no locks (catalog_confirm.h). */
	return named ? named->policy.strong_writes : !c || catalog_is_spare(c, bucket);
}

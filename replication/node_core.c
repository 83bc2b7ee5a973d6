/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/node_core.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/bucket/census.h"
#include "replication/bucket/quota.h"
#include "replication/bucket/sweep.h"
#include "replication/catalog/archive_reports.h"
#include "replication/catalog/catalog_calls.h"
#include "replication/catalog/catalog_confirm.h"
#include "replication/catalog/catalog_copy.h"
#include "replication/catalog/catalog_spare.h"
#include "replication/catalog/catalog_view.h"
#include "replication/cluster/driver.h"
#include "replication/cluster/form.h"
#include "replication/cluster/founding.h"
#include "replication/cluster/map_acceptor.h"
#include "replication/cluster/map_register.h"
#include "replication/cluster/membership.h"
#include "replication/cluster/move_status.h"
#include "replication/cluster/newcomer.h"
#include "replication/cluster/relocation.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/core/room.h"
#include "replication/core/setback.h"
#include "replication/core/timer.h"
#include "replication/explain.h"
#include "replication/feed/feed.h"
#include "replication/gc/gc.h"
#include "replication/handoff/hint_map.h"
#include "replication/handoff/hint_push.h"
#include "replication/handoff/hint_replay.h"
#include "replication/held/held.h"
#include "replication/held/held_gate.h"
#include "replication/held/held_store.h"
#include "replication/held/holder.h"
#include "replication/held/landing.h"
#include "replication/inbox.h"
#include "replication/index/due_build.h"
#include "replication/index/index_build.h"
#include "replication/model/intent.h"
#include "replication/model/tenure.h"
#include "replication/move/leaving.h"
#include "replication/move/move.h"
#include "replication/move/move_copy.h"
#include "replication/move/move_source.h"
#include "replication/op/hints.h"
#include "replication/op/op.h"
#include "replication/op/op_offer.h"
#include "replication/op/op_rescue.h"
#include "replication/op/paxos/turn.h"
#include "replication/op/staleness.h"
#include "replication/op/watermark.h"
#include "replication/pages/fetch.h"
#include "replication/pages/flusher.h"
#include "replication/pages/sweeper.h"
#include "replication/peers/detector.h"
#include "replication/peers/health.h"
#include "replication/peers/map_spread.h"
#include "replication/peers/one_read.h"
#include "replication/peers/transfer.h"
#include "replication/range/index_cleanup.h"
#include "replication/range/listing.h"
#include "replication/range/range.h"
#include "replication/repair/exchange.h"
#include "replication/repair/repair.h"
#include "replication/repair/tree_serve.h"
#include "replication/replica/answer.h"
#include "replication/replica/ledger.h"
#include "replication/replica/losers.h"
#include "replication/replica/offer.h"
#include "replication/replica/partition.h"
#include "replication/replica/replica.h"
#include "replication/replica/rescue.h"
#include "replication/replica/slot.h"
#include "replication/request.h"
#include "replication/tree/scrub.h"
#include "replication/tree/tree.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/lock_recovery.h"
#include "replication/txn/locks/hold.h"
#include "replication/txn/locks/journal.h"
#include "replication/txn/locks/look.h"
#include "replication/txn/page_load.h"
#include "replication/txn/private_record.h"
#include "replication/txn/stored_reply.h"
#include "replication/txn/txns.h"
#include "schema/stored.h"

enum { CORE_TEXTS_MAX = 32 * 1024 };

/* ---- wiring ---- */

struct core_block {
	struct node_core core; /* first: freeing the core frees the block */
#define CORE_PART_(type, name) struct type name;
	CORE_PARTS(CORE_PART_)
#undef CORE_PART_
};

static struct node_core *allocate(void)
{
	struct core_block *block = xcalloc(1, sizeof *block);
#define CORE_PART_(type, name) block->core.name = &block->name;
	CORE_PARTS(CORE_PART_)
#undef CORE_PART_
	return &block->core;
}

static void on_stored(struct node_core *core, const struct stored_change *change)
{
	gc_stored(core, change->key->partition, change->after);
	hold_note_stored(core, change->key);
	leaving_note_stored(core, change->key->partition, change->after->ver);
	if (change->before->expires_ms != 0 || change->after->expires_ms != 0 ||
	    record_has_field_expiry(change->before) || record_has_field_expiry(change->after))
		expiry_stored(core, change);
	if (change->before->type != VALUE_STRING)
		sweeper_stored(core, change);
}

static bool is_held(struct node_core *core, struct op *op)
{
	return flusher_holds_op(core, op) || lock_queue_wait_if_known(core, op);
}

static const struct core_hooks hooks = {.stored = on_stored,
					.stored_key = lock_queue_note,
					.locked = txns_locked,
					.lock_found = hold_restore,
					.lock_refused = hold_note_refusal,
					.lock_met = look_for_read,
					.held = is_held,
					.txn_held = flusher_holds_txn,
					.answering = held_answering,
					.lacks_pages = fetch_start,
					.store_replies = stored_reply_write,
					.recall_reply = stored_reply_read,
					.flush_due = flusher_note,
					.grown = quotas_grown,
					.missed = repair_missed,
					.scrubbed = due_build_overdue,
					.equal = leaving_note_equal};

/* ---- life ---- */

static struct slice keep_text(struct node_core *core, struct slice text)
{
	struct slice copy = arena_copy(&core->texts, text);
	KV_ASSERT(copy.data);
	return copy;
}

static void keep_initial(struct node_core *core, struct initial_cluster *initial)
{
	KV_ASSERT(initial->count <= JOIN_SEEDS_MAX);
	for (uint32_t i = 0; i < initial->count; i++)
		initial->nodes[i] = keep_text(core, initial->nodes[i]);
	for (uint32_t i = 0; i < initial->region_count; i++)
		initial->regions[i].name = keep_text(core, initial->regions[i].name);
	initial->name = keep_text(core, initial->name);
	initial->admin = keep_text(core, initial->admin);
	initial->admin_hash = keep_text(core, initial->admin_hash);
}

static void set_defaults(struct core_config *c)
{
	c->ops_max = c->ops_max ? c->ops_max : OPS_MAX;
	c->slots_max = c->slots_max ? c->slots_max : SLOTS_MAX;
	c->hints_max = c->hints_max ? c->hints_max : HINT_KEYS_MAX;
	c->transfer_rate = c->transfer_rate ? c->transfer_rate : TRANSFER_RATE_DEFAULT;
	c->replica_timeout_us = c->replica_timeout_us ? c->replica_timeout_us : REPLICA_TIMEOUT_US;
	c->gc_grace_ms = c->gc_grace_ms ? c->gc_grace_ms : GC_GRACE_MS;
	c->slow_us = c->slow_us ? c->slow_us : TRACE_SLOW_US;
	c->tick_us = c->tick_us ? c->tick_us : TICK_US;
	c->move_stuck_us = c->move_stuck_us ? c->move_stuck_us : MOVE_STUCK_US;
	c->exchange_interval_us = c->exchange_interval_us ? c->exchange_interval_us : EXCHANGE_INTERVAL_US;
	c->exchange_settle_us = c->exchange_settle_us ? c->exchange_settle_us : EXCHANGE_SETTLE_US;
	c->value_size_max = c->value_size_max ? c->value_size_max : VALUE_SIZE_DEFAULT_MAX;
}

struct node_core *node_core_new(const struct core_config *config)
{
	KV_ASSERT(config->shard < config->shard_count);
	KV_ASSERT(config->incarnation > 0 && !uuid_is_zero(&config->node));
	struct node_core *core = allocate();
	core->hooks = hooks;
	core->config = *config;
	set_defaults(&core->config);
	core->texts = ARENA_INIT(CORE_TEXTS_MAX);
	core->config.name = keep_text(core, config->name);
	core->config.peer_address = keep_text(core, config->peer_address);
	core->config.client_address = keep_text(core, config->client_address);
	core->config.region = keep_text(core, config->region);
	for (uint32_t i = 0; i < config->initial.region_count; i++)
		core->config.initial.regions[i].name = keep_text(core, config->initial.regions[i].name);
	core->config.zone = keep_text(core, config->zone);
	core->config.redis_bucket = keep_text(core, config->redis_bucket);
	core->config.join_token = keep_text(core, config->join_token);
	core->config.seed_count = MIN(config->seed_count, JOIN_SEEDS_MAX);
	for (uint32_t i = 0; i < core->config.seed_count; i++)
		core->config.seeds[i] = keep_text(core, config->seeds[i]);
	keep_initial(core, &core->config.initial);
	rng_init(&core->rng, config->seed);
	hlc_init(&core->clock, config->hlc_limit);
	core->boot_limit = config->hlc_limit;
	core->self = NODE_NONE;
	catalog_view_init(core);
	core->boot_map = config->map ? cluster_map_new(config->map) : NULL;
	core->config.map = NULL;
	/* Message ids of an earlier life must not be mistaken for ours. */
	core->id_last = config->incarnation << 40;
	ilist_init(&core->local);
	ilist_init(&core->held);
	answers_init(core);
	one_read_init(core);
	ops_init(core);
	watermarks_init(core);
	slots_init(core->slots, config->record_cache_bytes);
	turns_init(core->turns);
	chains_init(core->chains);
	exchanges_init(core);
	tree_served_init(core);
	pace_init(core);
	moves_init(core);
	move_source_init(core);
	map_acceptor_init(core);
	membership_init(core);
	catalog_calls_init(core);
	gc_member_init(core);
	explains_init(core);
	rescues_init(core);
	held_init(core);
	losers_init(core);
	feed_init(core);
	txns_init(core);
	page_cache_init(core->page_cache, config->record_cache_bytes / PAGE_CACHE_SHARE);
	core->slots->cache.other_bytes = &core->page_cache->pages.bytes;
	fetches_init(core);
	flusher_init(core);
	listings_init(core);
	ranges_init(core);
	index_cleanup_init(core);
	return core;
}

void node_core_free(struct node_core *core)
{
	if (!core)
		return;
	watermarks_release(core);
	struct hmap_node *node;
	while ((node = hmap_first(&core->ops))) {
		struct op *op = container_of(node, struct op, node);
		core->op_count -= !op->answered;
		op->answered = true;
		turn_leave(core, op);
		chain_leave(core, &op->chain);
		op_free(core, op);
	}
	hmap_release(&core->ops);
	turns_release(core->turns);
	form_release(core);
	for (size_t i = 0; i < NODES_MAX; i++)
		free(core->recent[i]);
	free(core->write_sizes);
	hints_release(core);
	staleness_release(core);
	ledger_release(core);
	losers_release(core);
	tally_release(&core->unlanded);
	rescues_release(core);
	held_release(core);
	moves_release(core);
	leaving_release(core);
	exchanges_release(core);
	tree_served_release(core);
	repair_release(core);
	scrub_release(core);
	explains_release(core);
	trees_release(core);
	move_source_release(core);
	move_status_release(core);
	membership_release(core);
	feed_release(core);
	sweeper_release(core);
	flusher_release(core);
	fetches_release(core);
	txns_release(core);
	chains_release(core->chains);
	page_cache_release(core->page_cache);
	census_release(core);
	quotas_release(core);
	sweep_release(core);
	index_cleanup_release(core);
	ranges_release(core);
	listings_release(core);
	index_build_release(core);
	catalog_calls_release(core);
	catalog_copy_release(core);
	catalog_view_release(core);
	map_register_release(core);
	map_acceptor_release(core);
	driver_release(core);
	gc_release(core);
	due_release(core);
	partitions_release(core);
	answers_release(core);
	pool_release(&core->op_pool);
	disk_calls_release(core);
	KV_ASSERT(core->calls.count == 0 && core->timers.count == 0);
	hmap_release(&core->calls);
	iheap_release(&core->timers);
	slots_release(core->slots);
	cluster_map_free(core->map);
	cluster_map_free(core->boot_map);
	arena_release(&core->texts);
	free(core);
}

/* ---- the clock's durable limit ---- */

/**
 * True while a clock that has jumped, or is asked for the first time, may be wrong: a limit far ahead keeps the node out of service after its
 * next start, until that time has come. Others confirm it, or have not contradicted it within CLOCK_PROOF_US; if most do it is not raised at all.
 */
static bool clock_is_doubtful(struct node_core *core, hlc_t limit)
{
	uint64_t passed_ms = (core->now.mono_us - core->limit_us) / USEC_PER_MSEC;
	if (!core->map)
		return true; /* nothing needs the time yet */
	if (core->clock.limit == 0 && core->map->desc.node_count == 1)
		return false; /* there is nobody to ask */
	if (core->clock.limit != 0 && limit <= core->clock.limit + hlc_from_ms(passed_ms + CLOCK_JUMP_MS)) {
		core->jumped_us = 0;
		return false;
	}
	if (core->jumped_us == 0)
		core->jumped_us = core->now.mono_us;
	if (detector_confirms_clock(core, core->jumped_us, CLOCK_JUMP_MS))
		return false;
	return core->now.mono_us < core->jumped_us + CLOCK_PROOF_US ||
	       detector_is_ahead_of_most(core, CLOCK_JUMP_MS);
}

static void reserve_clock(struct node_core *core)
{
	hlc_correct(&core->clock, core->now.wall_us, MAX_DRIFT_MS);
	hlc_t limit = hlc_wants_limit(&core->clock, core->now.wall_us, HLC_LIMIT_AHEAD_MS);
	if (limit == 0 || core->limit_token != 0 || COVER_IF(clock_is_doubtful(core, limit), clock_doubted))
		return;
	char *name = actions_alloc(core->out, 32);
	int size = snprintf(name, 32, META_PREFIX(META_HLC_LIMIT) "%u", core->config.shard);
	KV_ASSERT(size > 0 && size < 32);
	uint8_t *value = actions_alloc(core->out, 8);
	store_le64(value, limit);
	struct disk_put put = {.key = {.table = DISK_META, .key = slice_of(name, (size_t)size)},
			       .value = slice_of(value, 8)};
	core->limit_next = limit;
	core->limit_token = core_write(core, &put, 1);
}

static void clock_written(struct node_core *core)
{
	if (core->limit_token == 0 || core->write_done < core->limit_token)
		return;
	hlc_set_limit(&core->clock, core->limit_next);
	core->limit_us = core->now.mono_us;
	core->limit_token = 0;
}

/* ---- the map ---- */

/** The wall clock that everything in the core goes by: the machine's plus clock.offset. */
static usec_t with_offset(const struct node_core *core, usec_t machine_us)
{
	return machine_us + setback_offset_ms(core) * USEC_PER_MSEC;
}

/** A node that gave everything away has left as it was asked to; any other one that was removed may not go on. */
static void stop_removed(struct node_core *core, const struct map_desc *before)
{
	const struct map_desc *map = &core->map->desc;
	/* What it proposed is over; if the map was decided here, nobody else knows yet. */
	map_register_map_changed(core);
	if (before && core->self < before->node_count && before->nodes[core->self].state == NODE_REMOVED)
		return; /* it is ending already */
	bool left = before && core->self < before->node_count && before->nodes[core->self].state == NODE_LEAVING &&
		    !cluster_map_holds(map, core->self);
	if (left)
		core_stop(core, KV_OK, "this node has handed off its partitions and left the cluster");
	else
		core_stop(core, KV_IDENTITY, "this node's identity is not a member of the cluster");
}

/** What the map says counts for all nodes, whatever this one was configured with. */
static void take_settings(struct node_core *core, const struct map_settings *settings)
{
	KV_ASSERT(settings->value_size_max <= VALUE_SIZE_MAX);
	if (settings->deletes_keep_ms != 0)
		core->config.gc_grace_ms = settings->deletes_keep_ms;
	if (settings->value_size_max != 0)
		core->config.value_size_max = settings->value_size_max;
}

static void take_catalog(struct node_core *core)
{
	if (!catalog_view_update(core))
		return;
	quotas_set_catalog(core);
	sweep_set_catalog(core);
	feed_set_catalog(core);
	archive_reports_tick(core); /* the first archiver asks as soon as its lock is in force */
	if (core->catalog->dropped_count > 0) {
		ledger_end_orphans(core);
		losers_end_dropped(core);
	}
}

const struct catalog *node_core_catalog(const struct node_core *core) { return core->catalog; }

struct page_cache *node_core_page_cache(const struct node_core *core) { return core->page_cache; }

/** Forgets the nodes of BEFORE whose indexes others have now. This node may never have seen them removed. */
static void forget_predecessors(struct node_core *core, const struct map_desc *before)
{
	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		if (!tenure_changed(before, &core->map->desc, i) || MUTANT(tenureblind))
			continue;
		(void)COVER_IF(before->nodes[i].state != NODE_REMOVED, removal_unseen);
		map_spread_forget(core, i);
		detector_forget(core, i);
		staleness_forget(core, i);
		watermark_forget(core, i);
		repair_forget(core, i);
		catalog_copy_forget(core, i);
		core->driver->heard_us[i] = 0;
		free(TAKE_PTR(core->recent[i]));
	}
}

static void take_map(struct node_core *core, const struct map_desc *desc)
{
	if (core->map && core->map->desc.epoch >= desc->epoch)
		return;
	struct cluster_map *before = core->map;
	if (before)
		actions_hold_map(core->out, before); /* answers may still point to it */
	usec_t machine_us = core->now.wall_us - setback_offset_ms(core) * USEC_PER_MSEC;
	core->map = cluster_map_new(desc);
	core->now.wall_us = with_offset(core, machine_us);
	const struct map_node *self = cluster_map_find(core->map, &core->config.node);
	core->self = self ? self->index : NODE_NONE;
	if (!self || self->state == NODE_REMOVED) {
		stop_removed(core, before ? &before->desc : NULL);
		return;
	}
	if (desc->feature_level > feature_level_of(core->config.features)) {
		core_stop(core, KV_VERSION,
			  "the cluster was finalized at a feature level that this version does not support; "
			  "install the version that the other nodes run");
		return;
	}
	forget_predecessors(core, before ? &before->desc : NULL);
	take_settings(core, &desc->settings);
	slots_set_partitions(core->slots, desc->partitions, version_floor(core->boot_limit));
	partitions_set_map(core, before);
	holds_set_map(core);
	map_spread_map_changed(core, before ? &before->desc : NULL);
	detector_set_map(core);
	staleness_set_map(core, before);
	watermarks_set_map(core);
	hints_set_map(core);
	ledger_set_map(core);
	rescues_set_map(core);
	held_store_set_map(core);
	trees_set_map(core);
	due_set_map(core);
	repair_set_map(core);
	move_status_set_map(core);
	moves_set_map(core);
	gc_set_map(core);
	feed_set_map(core);
	op_map_changed(core);
	hints_map_changed(core, before);
	driver_map_changed(core);
	newcomer_map_changed(core);
	membership_map_changed(core);
	map_register_map_changed(core);
	take_catalog(core);
	catalog_copy_map_changed(core);
	catalog_calls_advance(core);
}

struct slice node_core_name_of(const struct node_core *core, node_id index)
{
	const struct map_node *node = core->map ? cluster_map_node(core->map, index) : NULL;
	return node ? node->name : slice_of(NULL, 0);
}

uint64_t node_core_life_of(const struct node_core *core, node_id index, uint64_t incarnation)
{
	const struct map_node *node = core->map ? cluster_map_node(core->map, index) : NULL;
	return node ? tenure_raise(node, incarnation) : incarnation;
}

bool node_core_has(const struct node_core *core, node_id index)
{
	const struct map_node *node = core->map ? cluster_map_node(core->map, index) : NULL;
	return node && node->state != NODE_REMOVED;
}

void node_core_set_ops_max(struct node_core *core, uint32_t ops_max)
{
	KV_ASSERT(ops_max > 0);
	core->config.ops_max = ops_max;
}

void node_core_set_hints_max(struct node_core *core, uint64_t hints_max)
{
	KV_ASSERT(hints_max > 0);
	core->config.hints_max = hints_max;
}

void node_core_set_transfer_rate(struct node_core *core, uint64_t bytes_per_sec)
{
	KV_ASSERT(bytes_per_sec > 0 && bytes_per_sec <= TRANSFER_RATE_MAX);
	core->config.transfer_rate = bytes_per_sec;
}

uint32_t node_core_value_size_max(const struct node_core *core) { return core->config.value_size_max; }

const struct map_settings *node_core_settings(const struct node_core *core)
{
	return core->map ? &core->map->desc.settings : NULL;
}

uint32_t node_core_replicas(const struct node_core *core) { return core->map ? core->map->desc.replicas : 0; }

uint32_t node_core_partitions(const struct node_core *core) { return core->map ? core->map->desc.partitions : 0; }

hlc_t node_core_clock(const struct node_core *core, usec_t wall_us)
{
	if (detector_clock_is_off(core))
		return detector_time(core);
	wall_us = with_offset(core, wall_us);
	hlc_t wall = hlc_from_wall_us(wall_us);
	return wall > core->boot_limit ? hlc_peek(&core->clock, wall_us) : wall;
}

bool node_core_holds(const struct node_core *core, uint16_t partition)
{
	return core->map && core_holds_whole(core, partition);
}

struct core_memory node_core_memory(const struct node_core *core)
{
	const struct slots *slots = core->slots;
	return (struct core_memory){
		.operations = core->op_bytes,
		.transactions = core->txns->bytes + core->txns->page_bytes + core->lock_table->bytes,
		.writes = core->write_bytes + slots->parked_bytes,
		.polls = feed_memory(core),
		.history = slots->count * SLOT_SIZE_ESTIMATE + slots->memory_bytes + core->rescues->bytes +
			   core->turns->bytes,
	};
}

/** Without memory for their history, the oldest keys go early. */
static size_t slots_allowed(const struct node_core *core)
{
	if (core->slots->count <= SLOTS_MIN || core_has_room(core, USE_HISTORY, /* size= */ 0))
		return core->config.slots_max;
	return MIN(MAX(core->slots->count / 8 * 7, (size_t)SLOTS_MIN), (size_t)core->config.slots_max);
}

bool node_core_is_holding(const struct node_core *core) { return !held_store_is_empty(core); }

bool node_core_clock_is_off(const struct node_core *core) { return detector_clock_is_off(core); }

uint64_t node_core_epoch(const struct node_core *core) { return core_epoch(core); }

bool node_core_is_ready(const struct node_core *core)
{
	return core_is_ready(core) && core->catalog && !core->held_store->loading;
}

node_id node_core_index(const struct node_core *core) { return core->map ? core->self : NODE_NONE; }

/* ---- disk ---- */

static void on_write_done(struct node_core *core, const struct node_event *ev)
{
	core->write_began_us = ev->write.began_us;
	core_written(core, ev->write.token);
	clock_written(core);
	replica_written(core);
	locks_written(core);
	tree_served_written(core);
	exchanges_written(core);
	moves_written(core);
	map_acceptor_written(core);
	catalog_copy_written(core);
	gc_member_written(core);
	held_store_written(core);
	losers_written(core);
}

/* ---- time ---- */

static void fill_backlog(const struct node_core *core, struct hint_backlog *ret)
{
	ret->count = 0;
	for (node_id i = 0; i < core->hints->targets_end && ret->count < PING_BACKLOG_MAX; i++) {
		uint64_t pending = hints_pending(core, i);
		if (pending == 0)
			continue;
		ret->items[ret->count].target = i;
		ret->items[ret->count++].pending = (uint32_t)MIN(pending, (uint64_t)UINT32_MAX);
	}
}

/** Until the partitions are loaded, it is not known what an earlier life has left. */
static bool is_handing_over(const struct node_core *core, uint16_t partition)
{
	return !core->leaving->items || leaving_owes(core, partition);
}

static void refill_repairs(struct node_core *core)
{
	usec_t passed_us = MIN(core->now.mono_us - core->repair_refill_us, USEC_PER_SEC);
	uint32_t fresh = (uint32_t)(passed_us * READ_REPAIR_RATE_PER_SEC / USEC_PER_SEC);
	if (fresh == 0)
		return;
	core->repair_tokens = MIN(core->repair_tokens + fresh, READ_REPAIR_RATE_PER_SEC);
	core->repair_refill_us = core->now.mono_us;
}

/** GAP_US has passed since the last tick. */
static void watch_disk(struct node_core *core, uint32_t free_pct, usec_t gap_us)
{
	usec_t oldest_us = 0;
	if (core->write_done < core->write_issued)
		oldest_us = core->now.mono_us -
			    core->write_sizes[(core->write_done + 1) % core->write_sizes_capacity].since_us;

	/* This core is so busy that it may not have seen the end of the commit. */
	if (oldest_us < standing_own_delay_us(core) + gap_us)
		oldest_us = 0;

	if (free_pct != 0)
		core->disk.state.free_pct = MIN(free_pct, 100u);
	disk_watch_tick(&core->disk, core->now.mono_us, oldest_us);
}

static void on_tick(struct node_core *core, const struct node_event *ev)
{
	usec_t gap_us = core->now.mono_us - core->ticked_us;
	core->ticked_us = core->now.mono_us;
	if (ev->tick.transfer_us)
		transfer_note(core, ev->tick.transfer_us);
	reserve_clock(core);
	watch_disk(core, ev->tick.disk_free_pct, gap_us);
	core->disk.state.low = ev->tick.disk_low || BUGGIFY(core, disk_low);
	core->disk.state.tight = ev->tick.disk_tight;
	core->disk.state.frozen = ev->tick.disk_frozen;
	core->disk.state.exhausted = ev->tick.disk_exhausted;
	core->disk.state.stalled |= BUGGIFY(core, disk_stalled);
	form_tick(core);
	founding_tick(core);
	newcomer_tick(core);
	membership_tick(core);
	if (!core->map)
		return;
	map_spread_tick(core);
	map_register_tick(core);
	catalog_confirm_tick(
		core); /* before the driver, which could keep the register busy for a whole rebalance */
	catalog_spare_tick(core);
	driver_tick(core);
	take_catalog(core);
	catalog_copy_tick(core);
	catalog_calls_advance(core);
	archive_reports_tick(core);
	refill_repairs(core);
	watermark_tick(core, ev->tick.siblings, is_handing_over);
	fill_backlog(core, &core->detector->backlog);
	if (core->now.mono_us >= core->detector->ping_us) /* counting visits every partition */
		core->detector->building = trees_building(core) > 0 || index_build_left(core) > 0;
	if (detector_tick(core, leaving_is_drained(core)))
		op_note_standing(core);
	pace_tick(core);
	hint_replay_tick(core); /* before moves, which get the rest of the budget */
	ledger_tick(core);
	losers_tick(core);
	op_rescue_tick(core);
	held_store_watch_clock(core);
	landings_tick(core);
	offers_tick(core);
	trees_tick(core);
	exchanges_tick(core);
	staleness_tick(core);
	repair_tick(core);
	scrub_tick(core);
	moves_tick(core);
	move_source_tick(core); /* behind what is handed over, which has the same budget */
	gc_tick(core);
	sweep_tick(core);
	lock_recovery_tick(core);
	lock_journal_tick(core);
	reused_records_tick(core);
	sweeper_tick(core);
	index_build_tick(core);
	due_build_tick(core);
	quotas_tick(core);
	census_tick(core);
	feed_tick(core);
	slots_sweep(core->slots, core->now.mono_us, BUGGIFY(core, slots_few) ? 0 : slots_allowed(core));
	turns_sweep(core);
}

void node_core_calm(struct node_core *core)
{
	core->config.buggify_seed = 0;
	core->config.restless = 0;
}

usec_t node_core_span_us(const struct node_core *core) { return distance_span_us(core); }

void node_core_set_slow(struct node_core *core, usec_t slow_us) { core->config.slow_us = slow_us; }

void node_core_set_one_read(struct node_core *core, bool on) { core->config.one_read = on; }

void node_core_distrust_offers(struct node_core *core) { one_read_distrust(core); }

void node_core_hold_transactions(struct node_core *core, usec_t until_us) { core->slots->held_until_us = until_us; }

usec_t node_core_deadline_us(const struct node_core *core)
{
	usec_t due_us = MIN(timers_next_us(core), page_loads_due_us(core));
	/* Counted from the last tick: what else happens meanwhile does not put it off. */
	return MIN(core->ticked_us + pace_tick_us(core), due_us);
}

/* ---- the step ---- */

static void run_local(struct node_core *core)
{
	struct ilink *link;
	do {
		timers_run(core);
		while ((link = ilist_pop_front(&core->local))) {
			const struct local_msg *local = container_of(link, struct local_msg, link);
			inbox_take(core, core->self, local->msg, core->now.mono_us);
		}
		if (core->txns->woken.size > 0)
			lock_queues_resume(core);
		turns_run(core);
		if (core->feed_due)
			feed_run(core);
	} while (!ilist_is_empty(&core->local) || core->txns->woken.size > 0 ||
		 timers_next_us(core) <= core->now.mono_us);
}

void node_core_start(struct node_core *core, struct moment now, struct actions *out)
{
	core->now = now;
	core->out = out;
	core->ticked_us = now.mono_us;
	core->repair_refill_us = now.mono_us;
	core->limit_us = now.mono_us;
	map_acceptor_start(core);
	if (core->boot_map) {
		take_map(core, &core->boot_map->desc);
		held_gate_note_absence(core);
	}
	cluster_map_free(core->boot_map);
	core->boot_map = NULL;
	reserve_clock(core);
	core->out = NULL;
}

void node_core_step(struct node_core *core, const struct node_event *event, struct actions *out)
{
	KV_ASSERT(event->now.mono_us >= core->now.mono_us);
	usec_t gap_us = event->now.mono_us - core->now.mono_us;
	health_step(core, gap_us);
	usec_t even_us = core->now.wall_us + gap_us;
	core->now = event->now;
	core->now.wall_us = with_offset(core, event->now.wall_us);
	detector_clock_gained(core, (int64_t)(core->now.wall_us - even_us));
	if (gap_us >= PING_SUSPECT_US)
		held_gate_note_absence(core);
	core->out = out;
	switch (event->kind) {
	case EV_REQUEST:
		health_waited(core, event->request.arrived_us);
		request_from_client(core, event);
		break;
	case EV_MESSAGE:
		health_waited(core, event->message.arrived_us);
		core->held_store->holders = event->holders;
		inbox_take(core, event->message.from, event->message.msg, event->message.arrived_us);
		break;
	case EV_READ_DONE:
	case EV_SCAN_DONE:
		disk_calls_done(core, event);
		break;
	case EV_WRITE_DONE:
		on_write_done(core, event);
		break;
	case EV_MAP_SAVED:
		take_map(core, event->map.map);
		reserve_clock(core); /* for the first one */
		map_spread_saved(core);
		form_map_saved(core);
		break;
	case EV_CATALOG:
		catalog_view_offered(core, event->catalog);
		take_catalog(core);
		break;
	case EV_UNREACHED:
		held_gate_note_unreached(core, event->unreached.node);
		membership_unreached(core, event->unreached.node, event->unreached.why);
		break;
	case EV_TICK:
		on_tick(core, event);
		page_loads_tick(core);
		break;
	}
	run_local(core);
	core->out = NULL;
}

struct shard_watermark node_core_watermark(const struct node_core *core) { return core->watermarks->own; }

void node_core_announce_stop(struct node_core *core)
{
	struct detector *d = core->detector;
	d->stopping = true;
	d->stopping_us = d->ping_us = core->now.mono_us;
}

bool node_core_may_stop(const struct node_core *core)
{
	const struct detector *d = core->detector;
	KV_ASSERT(d->stopping);
	usec_t waited_us = core->now.mono_us - d->stopping_us;
	if (d->peers_end == 0 || waited_us >= distance_allow_us(core, STOP_NOTICE_MAX_US, STOP_NOTICE_MAX_TRIPS))
		return true;
	if (watermark_delays_stop(core) || waited_us < distance_allow_us(core, STOP_NOTICE_US, STOP_NOTICE_TRIPS))
		return false;

	/* The next write that needs this node's memory may wait for many ballots on its key. */
	usec_t pause_us = distance_allow_us(core, STOP_NOTICE_US + RETRY_BACKOFF_MAX_US, STOP_QUIET_TRIPS);
	return d->consulted_us == 0 || core->now.mono_us >= d->consulted_us + pause_us;
}

void node_core_stats(const struct node_core *core, struct core_stats *ret)
{
	*ret = core->stats;
	ret->ops_limit = core->config.ops_max;
	ret->ops_in_flight = core->op_count;
	ret->txn_in_flight = core->txns->count;
	ret->txn_lock_queues = core->txns->lock_queues.count + core->lock_table->keys.count;
	lock_table_count_stuck(core, ret);
	ret->slots = core->slots->count;
	ret->slots_evicted = core->slots->evicted;
	ret->records_cached = core->slots->cache.map.count - core->slots->count;
	ret->record_cache_bytes = core->slots->cache.bytes + core->slots->cache.lent_bytes;
	ret->record_cache_bytes_max = core->slots->cache.bytes_max;
	ret->ledger_entries = core->ledger->entries.count;
	ret->rescues_pending = core->rescues->entries.count;
	held_store_stats(core, ret);
	ret->held_losers = core->losers->count;
	feed_stats(core, ret);
	archive_reports_stats(core, ret);
	ret->gc_blocked = core->gc->blocked;
	ret->moves_in = core->moves->in_count;
	ret->move_bytes_left = moves_bytes_left(core);
	ret->move_rate = core->pace.rate;
	ret->ranges_left = core->leaving->left_count;
	ret->trees_building = trees_building(core);
	ret->scrub_left = scrub_left(core);
	ret->due_building = due_build_left(core);
	ret->index_building = index_build_left(core) + ret->due_building;
	ret->record_count = ret->record_bytes = ret->tombstone_count = ret->internal_count = 0;
	ret->largest = (struct partition_size){0};
	for (uint32_t p = core->config.shard; p < core->trees->count; p += core->config.shard_count) {
		uint64_t keys, bytes, tombstones;
		if (!tree_totals(core, (uint16_t)p, &keys, &bytes, &tombstones))
			continue;
		ret->record_count += keys;
		ret->record_bytes += bytes;
		ret->tombstone_count += tombstones;
		if (bytes > ret->largest.bytes)
			ret->largest = (struct partition_size){.partition = p, .records = keys, .bytes = bytes};
		const struct tree_usage *u = tree_usage_of(core, (uint16_t)p);
		if (u && u->count > 0 && u->entries[u->count - 1].bucket == TXN_BUCKET) /* the highest number */
			ret->internal_count += MIN((uint64_t)u->entries[u->count - 1].keys, keys - tombstones);
		if (u)
			ret->internal_count += tree_usage_hidden(u, keys - tombstones);
	}
	ret->hints_pending = 0;
	ret->partitions_dirty = 0;
	ret->peer_count = 0;
	ret->starting = !core->detector->welcomed;
	ret->form_obstacle = founding_obstacle(core);
	ret->awaited = rejoin_awaited(core);
	ret->disk_stalled = core->disk.state.stalled;
	ret->starved_intervals = health_starved_count(core->health);
	for (node_id i = 0; core->map && i < core->map->desc.node_count; i++) {
		node_id index = core->map->desc.nodes[i].index;
		ret->hints_pending += hints_pending(core, index);
		ret->partitions_dirty += hints_dirty(core, index);
		ret->peer_epochs[ret->peer_count] = core->detector->peers[index].map_epoch;
		ret->peer_ahead_ms[ret->peer_count] = core->detector->peers[index].clock_ahead_ms;
		ret->peer_silent_ms[ret->peer_count] = detector_silent_ms(core, index);
		ret->peer_link_delays[ret->peer_count] = detector_link_delays(core, index);
		ret->peer_hints_elsewhere[ret->peer_count] = backlog_pending(&core->detector->reported, index);
		ret->peer_hints_age_ms[ret->peer_count] = hints_age_ms(core, index);
		ret->peer_building[ret->peer_count] = core->detector->peers[index].building_cores != 0;
		ret->peer_backlog[ret->peer_count] = index != core->self && hints_have_backlog(core, index);
		ret->peer_unsure[ret->peer_count] = index != core->self && detector_is_unsure(core, index);
		ret->peer_has_bad_link[ret->peer_count] = core->detector->peers[index].has_bad_link;
		memcpy(ret->peer_took[ret->peer_count], core->detector->peers[index].took,
		       sizeof ret->peer_took[0]);
		struct status_peer *peer = &ret->peers[ret->peer_count++];
		detector_tell(core, index, peer);
		peer->hints_pending = hints_pending(core, index);
		peer->partitions_dirty = hints_dirty(core, index);
	}
}

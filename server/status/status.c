/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/status.h"

#include "server/sys/log_queue.h"
#include "server/sys/release.h"

#include "base/clock.h"
#include "proto/codec.h"
#include "replication/cluster/form.h"
#include "server/script/script_process.h"
#include "server/shard/shard.h"
#include "server/sys/files.h"
#include "storage/rocks_savings.h"
#include "storage/rocks_space.h"
#include "storage/store_rocks.h"

/* ---- Slow operations ---- */

static bool is_newer(const struct slow_op *a, const struct slow_op *b) { return a->wall_us > b->wall_us; }

/** Copies at most MAX slow operations of all shards to RET, newest first, and returns how many. */
static size_t slow_ops_recent(struct server *server, struct slow_op *ret, size_t max)
{
	size_t count = 0;
	CLEANUP(free_ptr) struct slow_op *one = xcalloc(SLOW_OPS_KEPT, sizeof *one);
	for (uint32_t i = 0; i < server->shard_count; i++) {
		size_t more = traces_slow(&server->shards[i]->traces, one, MIN(max, SLOW_OPS_KEPT));
		for (size_t k = 0; k < more; k++) {
			size_t at = count < max ? count++ : max;
			if (at == max && (max == 0 || !is_newer(&one[k], &ret[--at])))
				continue;
			for (; at > 0 && is_newer(&one[k], &ret[at - 1]); at--)
				ret[at] = ret[at - 1];
			ret[at] = one[k];
		}
	}
	return count;
}

/* ---- What is counted ---- */

/** Each certificate is judged by its own lifetime, so that a short-lived one does not hide the end of another. */
static void take_certificates(struct tls *tls, struct status_numbers *n)
{
	const struct tls_chain chain = tls_own_chain(tls);
	const struct tls_validity first = tls_chain_first(&chain);
	uint64_t now_s = n->wall_clock_ms / 1000;
	n->certificate_lifetime_s = first.lifetime_s;
	n->certificate_left_s = first.ends_s - MIN(first.ends_s, now_s);

	for (size_t i = 0; i < chain.count; i++) {
		uint64_t left_s = chain.of[i].ends_s - MIN(chain.of[i].ends_s, now_s);
		if (!certificate_is_ending(left_s, chain.of[i].lifetime_s))
			continue;
		if (n->certificate_ending == 0 || left_s < n->certificate_ending_left_s) {
			n->certificate_ending = i + 1;
			n->certificate_ending_left_s = left_s;
		}
	}
}

/** A loopback link has no distance, whatever a proxy adds to it. */
static bool restarts_slow_start(const struct server *server)
{
	if (form_is_loopback(slice_str(doors_advertised(server, HELLO_PEER))))
		return false;

	CLEANUP(buf_release) struct buf text = BUF_INIT;
	return files_read("/proc/sys/net/ipv4", "tcp_slow_start_after_idle", &text, NULL) == KV_OK &&
	       buf_cstr(&text)[0] == '1';
}

static void fill_numbers(const struct server *server, struct status_numbers *n)
{
#define COPY_(name) n->name = stats_get(&server->stats.name);
#define SUM_(name)  n->name = striped_sum(&server->stats.name);
	SERVER_COUNTERS_BY_KIND(COPY_, SUM_)
#undef SUM_
#undef COPY_
	const struct commit_stats *commit = commit_stats(server->commit);
	struct store_stats store;
	store_stats(server->store, &store);
	n->buffer_bytes = budget_used(&server->budget);
	n->buffer_bytes_max = budget_limit(&server->budget);
	n->memory_waiting = workspace_waiting_count(&server->budget);
	n->memory_bound_bytes = memory_bound_size(&server->memory_bound, &server->budget);
	n->machine_memory_bytes = server->memory_bound.machine_size;
	n->connections_max = atomic_load(&server->connections_max);
	n->connections_wanted = atomic_load(&server->connections_wanted);
	n->open_files_max = server->open_files_max;
	n->script_program_missing = !config_redis_is_off(server->config) && !script_process_has_program();
	n->config_refused = atomic_load(&server->settings.refused);
	n->settings_ignored = atomic_load(&server->settings.ignored);
	n->encrypted = server->tls != NULL;
	n->encrypted_at_rest = store_rocks_is_encrypted(server->store);
	n->insecure = server->config->insecure && !config_is_encrypted(server->config);
	usec_t foreign_us = stats_get(&server->stats.foreign_us);
	n->foreign_cluster = foreign_us != 0 && clock_mono_us() < foreign_us + STATUS_FOREIGN_US;
	n->tcp_slow_start = restarts_slow_start(server);
	n->log_lines_dropped = log_queue_dropped();
	n->wall_clock_ms = clock_wall_us() / USEC_PER_MSEC;
	if (server->tls)
		take_certificates(server->tls, n);
	n->disk_size_bytes = atomic_load(&commit->disk_bytes);
	n->disk_free_bytes = stats_get(&commit->free_bytes);
	n->disk_move_reserve_bytes = stats_get(&commit->move_reserve);
	n->disk_live_bytes = stats_get(&server->upkeep.live_size);
	n->disk_garbage_bytes = stats_get(&server->upkeep.garbage_size);
	n->commit_groups = stats_get(&commit->groups);
	n->commit_split_groups = stats_get(&commit->split_groups);
	n->commit_writes = stats_get(&commit->writes);
	n->commit_records = stats_get(&commit->records);
	n->commit_bytes = stats_get(&commit->bytes) + rocks_savings_written(server->store).saved_size;
	n->commit_busy_us = stats_get(&commit->busy_us);
	n->commit_group_us_max = stats_get(&commit->group_us_max);
	n->commit_records_per_sync_milli = n->commit_groups ? n->commit_records * 1000 / n->commit_groups : 0;
	n->store_batches = store.batches;
	n->store_syncs = store.syncs;
	n->store_ops = store.ops;
	n->store_reads = store.reads;
	n->store_reads_again = store.reads_again;
	n->store_bytes_live = store.bytes_live;
	struct rocks_cache_use cache = rocks_space_cache(server->store);
	n->block_cache_bytes = cache.used;
	n->block_cache_bytes_max = cache.limit;
	n->block_cache_pinned_bytes = cache.pinned;
	struct chores_stats chores = chores_stats(server->chores);
	n->background_wait_us = chores.waiting_us;
	n->background_read_us = chores.busy_us;
	struct rocks_delays delays = rocks_space_delays(server->store);
	bool was_delayed = delays.last_us != 0 && clock_mono_us() < delays.last_us + STATUS_SLOWED_US;
	n->compaction_backlog_bytes = rocks_space_backlog(server->store);
	n->store_write_delay_us = delays.total_us;
	n->store_write_slowed = was_delayed || store.write_slowed;
	n->store_write_stopped = store.write_stopped;
	usec_t writing_us = stats_get(&commit->writing_since_us);
	n->writes_stalled = writing_us != 0 && clock_mono_us() >= writing_us + STATUS_STALLED_US;
}

/** Cores each have their own view of a node; the gloomiest counts, 4 (myself) above all. */
static void merge_peer(struct core_stats *into, uint32_t at, const struct core_stats *from, uint32_t from_at)
{
	struct status_peer *to = &into->peers[at];
	const struct status_peer *other = &from->peers[from_at];
	to->index = other->index;
	to->state = MAX(to->state, other->state);
	to->round_trip_us = MAX(to->round_trip_us, other->round_trip_us);
	to->hints_pending += other->hints_pending;
	to->partitions_dirty += other->partitions_dirty;
	to->link_bad |= other->link_bad;
	to->degraded |= other->degraded;
	to->health = MAX(to->health, other->health);
	to->disk_p99_us = MAX(to->disk_p99_us, other->disk_p99_us);
	to->disk_free_pct = MAX(to->disk_free_pct, other->disk_free_pct);
	to->disk_low |= other->disk_low;
	to->one_way |= other->one_way;
	to->owes_region |= other->owes_region;
	into->peer_silent_ms[at] = MAX(into->peer_silent_ms[at], from->peer_silent_ms[from_at]);
	into->peer_link_delays[at] = MAX(into->peer_link_delays[at], from->peer_link_delays[from_at]);
	into->peer_hints_elsewhere[at] += from->peer_hints_elsewhere[from_at];
	into->peer_hints_age_ms[at] = MAX(into->peer_hints_age_ms[at], from->peer_hints_age_ms[from_at]);
	into->peer_building[at] |= from->peer_building[from_at];
	into->peer_backlog[at] |= from->peer_backlog[from_at];
	into->peer_unsure[at] |= from->peer_unsure[from_at];
	into->peer_has_bad_link[at] |= from->peer_has_bad_link[from_at];
	into->peer_epochs[at] = MAX(into->peer_epochs[at], from->peer_epochs[from_at]);
	for (unsigned work = 0; work < REPLICA_WORK_COUNT; work++) {
		into->peer_took[at][work].count += from->peer_took[from_at][work].count;
		into->peer_took[at][work].us += from->peer_took[from_at][work].us;
	}
	int64_t ahead_ms = from->peer_ahead_ms[from_at];
	if (llabs(ahead_ms) > llabs(into->peer_ahead_ms[at]))
		into->peer_ahead_ms[at] = ahead_ms;
}

static void merge_core(struct core_stats *into, const struct core_stats *from)
{
#define ADD_(name) into->name += from->name;
	CORE_COUNTERS(ADD_)
#undef ADD_
	if (from->starting && (!into->starting || into->awaited == NODE_NONE))
		into->awaited = from->awaited;
	into->starting |= from->starting;
	into->disk_stalled |= from->disk_stalled;
	into->starved_intervals = MAX(into->starved_intervals, from->starved_intervals);
	into->held_age_ms = MAX(into->held_age_ms, from->held_age_ms);
	into->held_lead_ms = MAX(into->held_lead_ms, from->held_lead_ms);
	into->record_count += from->record_count;
	into->record_bytes += from->record_bytes;
	into->tombstone_count += from->tombstone_count;
	into->internal_count += from->internal_count;
	if (from->largest.bytes > into->largest.bytes)
		into->largest = from->largest;
	for (uint32_t i = 0; i < from->peer_count; i++) {
		uint32_t at = 0;
		while (at < into->peer_count && into->peers[at].index != from->peers[i].index)
			at++;
		if (at == NODES_MAX)
			continue;
		if (at == into->peer_count)
			into->peer_count++;
		merge_peer(into, at, from, i);
	}
}

/** A peer that told of a newer map: it should be here in a moment. */
static bool map_is_old(struct server *server, const struct status *s)
{
	bool newer = false;
	for (uint32_t i = 0; i < s->core.peer_count; i++)
		newer = newer || s->core.peer_epochs[i] > s->map_epoch;
	usec_t now_us = clock_mono_us(), since_us = 0;
	if (!newer) {
		atomic_store(&server->map_old_us, 0);
		return false;
	}
	bool is_first = atomic_compare_exchange_strong(&server->map_old_us, &since_us, now_us);
	return !is_first && now_us > since_us + STATUS_MAP_LAG_US; /* another thread's time may be later */
}

static void fill_who(const struct server *server, struct status *s)
{
	s->node = server->identity.node;
	s->index = NODE_NONE;
	s->incarnation = server->identity.incarnation;
	s->uptime_us = clock_mono_us() - server->started_us;
	s->shards = server->shard_count;
	s->version = slice_str(release.version);
	s->name = slice_str(server->config->node_name);
	s->zone = slice_str(server->config->node_zone);
	s->client_address = slice_str(doors_advertised(server, HELLO_CLIENT));
	s->http_address = slice_str(server->http_door.address);
}

/** What runs out or expires. */
static void fill_limits(const struct server *server, const struct client_ends *ends, struct status *s)
{
	const struct upkeep *upkeep = &server->upkeep;
	for (enum capacity_kind kind = 0; kind < CAPACITY_COUNT; kind++)
		s->capacities[kind] = capacity_usage_get(&upkeep->outlook, kind);

	struct status_numbers *n = &s->numbers;
	n->crash_streak = atomic_load(&server->crash_streak);
	n->restart_obstacle = atomic_load(&upkeep->restart.obstacle);
	n->disk_reserve_bytes = stats_get(&commit_stats(server->commit)->reserve);
	n->disk_backup_bytes = stats_get(&upkeep->brake.backups.own_size);
	n->disk_shared_bytes = stats_get(&upkeep->brake.backups.shared_size);
	n->disk_missing_bytes = reclaim_missing_size(upkeep->reclaim);

	uint64_t now_s = clock_wall_us() / USEC_PER_SEC;
	n->client_certificate_id = ends->certificate.client;
	n->client_certificate_left_s = ends->certificate.at_s - MIN(ends->certificate.at_s, now_s);
	struct client_end overdue = ends->renewal.at_s <= now_s ? ends->renewal : (struct client_end){0};
	n->client_overdue_id = overdue.client;
	n->client_overdue_left_s = overdue.expires_s - MIN(overdue.expires_s, now_s);
	n->client_password_id = ends->password.client;
	n->client_password_left_s = ends->password.at_s - MIN(ends->password.at_s, now_s);
}

void status_collect_counts(struct server *server, struct status *ret)
{
	struct shard_status one;
	struct client_ends ends = {0};
	memset(&ret->core, 0, sizeof ret->core);
	fill_who(server, ret);
	ret->ready = true;
	ret->stranded = NULL;
	ret->numbers.clock_wait_ms = 0;
	for (uint32_t i = 0; i < server->shard_count; i++) {
		shard_status_copy(server->shards[i], &one);
		merge_core(&ret->core, &one.core);
		client_end_keep_first(&ends.certificate, one.client_ends.certificate);
		client_end_keep_first(&ends.renewal, one.client_ends.renewal);
		client_end_keep_first(&ends.password, one.client_ends.password);
		ret->ready = ret->ready && one.ready;
		ret->stranded = ret->stranded ? ret->stranded : one.stranded;
		ret->numbers.clock_wait_ms = MAX(ret->numbers.clock_wait_ms, one.clock_wait_ms);
		if (i > 0)
			continue;
		ret->cluster = one.cluster;
		ret->index = one.index;
		ret->map_epoch = one.epoch;
		ret->numbers.clock_offset_ms = one.clock_offset_ms;
	}
	fill_numbers(server, &ret->numbers);
	for (size_t i = 0; i < REDIS_ERROR_CODES; i++)
		ret->redis_errors[i] = stats_get(&server->stats.redis_errors.counts[i]);
	fill_limits(server, &ends, ret);
	ret->numbers.starting = ret->core.starting;
	ret->numbers.disk_stalled = ret->core.disk_stalled;
	ret->numbers.keys = ret->core.record_count - ret->core.tombstone_count - ret->core.internal_count;
	ret->numbers.held_age_ms = ret->core.held_age_ms;
	ret->numbers.held_lead_ms = ret->core.held_lead_ms;
	ret->numbers.data_bytes = ret->core.record_bytes;
	ret->numbers.largest_partition = ret->core.largest.partition;
	ret->numbers.largest_partition_records = ret->core.largest.records;
	ret->numbers.largest_partition_bytes = ret->core.largest.bytes;
	ret->disk_free_pct = atomic_load_explicit(&commit_stats(server->commit)->free_pct, memory_order_relaxed);
	ret->joined = ret->index != NODE_NONE;
	ret->draining = atomic_load(&server->draining);
	ret->map_old = map_is_old(server, ret);
}

/* ---- What is measured ---- */

static void add_opstats(struct status *s, const struct opstats *o)
{
	for (unsigned op = 0; op < OPSTATS_OP_COUNT; op++) {
		for (unsigned level = 0; level < OPSTATS_LEVEL_COUNT; level++) {
			hist_merge_live(&s->took_us[op][level], &o->took_us[op][level]);
			for (unsigned i = 0; i < OPSTATS_STATUS_COUNT; i++)
				s->results[op][level][i] += stats_get(&o->results[op][level][i]);
		}
	}
	for (unsigned queue = 0; queue < OPSTATS_QUEUE_COUNT; queue++)
		hist_merge_live(&s->queue_us[queue], &o->queue_us[queue]);
	hist_merge_live(&s->loop_lag_us, &o->loop_lag_us);
}

static void fill_measured(const struct server *server, struct status *s)
{
	memset(s->results, 0, sizeof s->results);
	for (unsigned op = 0; op < OPSTATS_OP_COUNT; op++) {
		for (unsigned level = 0; level < OPSTATS_LEVEL_COUNT; level++)
			hist_init(&s->took_us[op][level]);
	}
	for (unsigned queue = 0; queue < OPSTATS_QUEUE_COUNT; queue++)
		hist_init(&s->queue_us[queue]);
	hist_init(&s->loop_lag_us);
	hist_init(&s->sync_us);
	for (uint32_t i = 0; i < server->shard_count; i++)
		add_opstats(s, server->shards[i]->opstats);
	hist_merge_live(&s->sync_us, commit_sync_us(server->commit));
}

/* ---- The cluster ---- */

static void fill_quotas(struct server *server, struct buf *bytes, struct arena *arena, struct status *s)
{
	shard_told_copy(server->shards[0], SHARD_QUOTAS, bytes);
	s->quotas = NULL;
	s->quota_count = bytes->size / sizeof *s->quotas;
	if (s->quota_count == 0)
		return;

	struct shard_quota *quotas = arena_alloc(arena, bytes->size);
	KV_ASSERT(quotas);
	s->quotas = memcpy(quotas, bytes->data, bytes->size);
}

/** The answer that a shard keeps of what it asked its core; false if there is none yet. */
static bool load_answer(struct shard *shard, enum shard_told what, struct buf *bytes, struct arena *arena,
			struct msg *ret)
{
	shard_told_copy(shard, what, bytes);
	if (bytes->size == 0)
		return false;
	const struct frame_limits limits = FRAME_LIMITS_OPEN(VALUE_SIZE_MAX);
	struct frame_header header;
	enum frame_error error = frame_header_decode(bytes->data, &limits, &header);
	KV_ASSERT(error == FRAME_OK);
	struct slice meta = slice_of(bytes->data + FRAME_HEADER_SIZE, header.meta_size);
	enum kv_status status = codec_decode(&header, meta, slice_of(NULL, 0), arena, ret);
	KV_ASSERT(status == KV_OK);
	return ret->opcode != OP_ERROR;
}

/** Keeps the oldest pairs, oldest first. */
static void add_pair(struct status *s, const struct repair_pair *pair)
{
	uint32_t at = s->pair_count;
	while (at > 0 && s->pairs[at - 1].equal_age_ms < pair->equal_age_ms)
		at--;
	if (at == STATUS_PAIRS_MAX)
		return;
	uint32_t behind = MIN(s->pair_count, STATUS_PAIRS_MAX - 1) - at;
	memmove(&s->pairs[at + 1], &s->pairs[at], behind * sizeof s->pairs[0]);
	s->pairs[at] = *pair;
	s->pair_count = MIN(s->pair_count + 1, STATUS_PAIRS_MAX);
}

static void add_repair(struct status *s, const struct msg_repair *one)
{
	struct msg_repair *all = &s->repair;
	all->partitions += one->partitions;
	all->oldest_ms = MAX(all->oldest_ms, one->oldest_ms);
	all->building += one->building;
	all->exchanges += one->exchanges;
	all->differing += one->differing;
	all->repaired += one->repaired;
	all->scrubbed += one->scrubbed;
	all->corrupt += one->corrupt;
	all->tombstones += one->tombstones;
	all->purge_blocked += one->purge_blocked;
	if (one->purge_age_ms > all->purge_age_ms) {
		all->purge_age_ms = one->purge_age_ms;
		all->purge_blocked_by = one->purge_blocked_by;
	}
	for (uint32_t i = 0; i < one->pair_count; i++)
		add_pair(s, &one->pairs[i]);
}

static void fill_work(struct server *server, struct buf *bytes, struct arena *arena, struct status *s)
{
	struct msg answer;
	s->moves = (struct msg_move_list){0};
	s->repair = (struct msg_repair){.shards = server->shard_count, .purge_blocked_by = NODE_NONE};
	s->pair_count = 0;
	if (load_answer(server->shards[0], SHARD_MOVES, bytes, arena, &answer))
		s->moves = answer.move_list;
	for (uint32_t i = 0; i < server->shard_count; i++) {
		if (load_answer(server->shards[i], SHARD_REPAIR, bytes, arena, &answer) &&
		    answer.repair.status == KV_OK)
			add_repair(s, &answer.repair);
	}
}

void status_collect(struct server *server, struct arena *arena, struct status *ret)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	arena_reset(arena);
	arena->limit = SIZE_MAX / 2;
	status_collect_counts(server, ret);
	fill_measured(server, ret);
	ret->map = shard_map_copy(server->shards[0], arena);
	const struct map_node *self = status_node(ret, ret->index);
	if (self)
		ret->zone = self->zone; /* placement ignores a later change of node.zone */
	fill_quotas(server, &bytes, arena, ret);
	fill_work(server, &bytes, arena, ret);
	pages_copy(&server->pages, arena, ret->pages);
	if (ret->index != NODE_NONE)
		ret->pages[ret->index] = slice_str(server->pages.own);
	status_judge(ret);
	ret->slow_count = (uint32_t)slow_ops_recent(server, ret->slow, STATUS_SLOW_MAX);
}

/* ---- Questions ---- */

bool status_is_fit(const struct status *s, const char **ret_why)
{
	*ret_why = s->draining           ? "the node is shutting down"
		   : !s->joined          ? "the node is not in a cluster"
		   : !s->ready           ? "the node cannot issue write timestamps yet"
		   : s->map_old          ? "the node has not received the latest cluster map"
		   : s->numbers.starting ? "the node is waiting until its peers can reach it"
					 : "";
	return **ret_why == '\0';
}

const struct map_node *status_node(const struct status *s, node_id index)
{
	return s->map && index < s->map->node_count ? &s->map->nodes[index] : NULL;
}

bool status_has_regions(const struct status *s) { return s->map && s->map->region_count > 0; }

uint32_t status_partitions_held(const struct map_desc *map, node_id node)
{
	uint32_t held = 0;
	for (size_t i = 0; i < map_cells(map); i++)
		held += map->rows[i] == node;
	return held;
}

const char *status_peer_state_name(uint32_t state)
{
	static const char *const names[] = {"unknown", "up", "suspect", "down", "myself"};
	return state < ARRAY_SIZE(names) ? names[state] : names[0];
}

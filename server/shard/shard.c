/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/shard.h"

#include <unistd.h>

#include "base/clock.h"
#include "base/klog.h"
#include "base/rng.h"
#include "proto/codec.h"
#include "replication/bucket/quota.h"
#include "replication/core/setback.h"
#include "replication/hello.h"
#include "replication/peers/isolation.h"
#include "replication/peers/peers_limits.h"
#include "server/access/caller.h"
#include "server/shard/page_fetch.h"
#include "server/shard/parcel.h"
#include "server/shard/progress.h"
#include "server/shard/shard_memory.h"
#include "server/shard/throttle.h"

/* Retries bridge a short outage, which costs less than moving all clients. */
static void check_obstacle(struct shard *s, usec_t now_us)
{
	const char *why = isolation_find(s->node.core);
	if (!why || s->obstacle_us == 0)
		s->obstacle_us = why ? now_us : 0;
	if (now_us < s->obstacle_us + STRANDED_US + node_core_span_us(s->node.core) && !s->stranded)
		return;
	if (s->index == 0 && why && !s->stranded)
		log_warn("node.stranded", L_STR("reason", why),
			 L_STR("action", "strong requests need another node; see kvctl doctor"));
	else if (s->index == 0 && !why && s->stranded)
		log_info("node.stranded_ended", L_STR("reason", s->stranded));
	s->stranded = why;
}

/** All shards read one store, so a wrong offer that one has found concerns them all. */
static void share_wrong_offer(struct shard *s)
{
	if (s->status.core.offers_wrong > 0 && !atomic_exchange(&s->server->offer_was_wrong, true))
		log_error(
			"offer.mismatch", L_U64("shard", s->index),
			L_STR("action",
			      "a store has returned another record than was written to it, so all replicas read their "
			      "disks until this node restarts; run kvctl repair run --scrub"));

	if (atomic_load(&s->server->offer_was_wrong))
		node_core_distrust_offers(s->node.core);
}

/** Logs those that were lost after the first LOGGED. */
static void log_lost_writes(const struct core_stats *stats, uint64_t logged)
{
	uint64_t count = stats->txn_writes_lost;
	for (uint64_t i = count - MIN(count - logged, (uint64_t)LOST_WRITES_KEPT); i < count; i++) {
		const struct lost_write *lost = &stats->lost_writes[i % LOST_WRITES_KEPT];
		log_error(
			"txn.write_lost", L_U64("bucket", lost->key.bucket),
			L_BYTES("key", slice_of(lost->key.start, lost->key.size)),
			L_STR("action",
			      "an unsafe recovery has lost the value that a committed transaction changed, so the key keeps an older one; check it and the transaction's other keys"));
	}
}

static void log_stuck_locks(const struct core_stats *stats)
{
	log_warn("txn.locks_stuck", L_U64("keys", stats->txn_locks_stuck), L_U64("bucket", stats->stuck_key.bucket),
		 L_BYTES("key", slice_of(stats->stuck_key.start, stats->stuck_key.size)),
		 L_STR("action",
		       "a transaction lost the quorum of its record while deciding; bring the missing nodes back"));
}

/** One line for each bucket of the held writes that were dropped after the first BEFORE. */
static void log_dropped_writes(const struct shard *s, uint64_t before)
{
	const struct core_stats *stats = &s->status.core;
	uint64_t end = stats->held_dropped, first = MAX(before, end - MIN(end, (uint64_t)DROPPED_BUCKETS_KEPT));
	for (uint64_t i = first; i < end; i++) {
		uint32_t bucket = stats->dropped_buckets[i % DROPPED_BUCKETS_KEPT];
		uint64_t count = 0, earlier = 0;
		for (uint64_t j = first; j < end; j++) {
			if (stats->dropped_buckets[j % DROPPED_BUCKETS_KEPT] == bucket)
				*(j < i ? &earlier : &count) += 1;
		}
		if (earlier == 0)
			log_error(
				"held.dropped", L_U64("writes", count), L_U64("bucket", bucket),
				L_STR("action",
				      "they were held for longer than deletes.keep; see kvctl ledger ls --bucket with this number"));
	}
	if (first > before)
		log_error(
			"held.dropped", L_U64("writes", first - before), L_STR("bucket", "unknown"),
			L_STR("action",
			      "they were held for longer than deletes.keep; kvctl ledger ls shows their buckets"));
}

static void publish(struct shard *s)
{
	struct msg_hello hello = {0};
	hello_fill(s->node.core, &hello);
	uint64_t wait_ms = setback_wait_ms(s->node.core);
	if (s->index == 0 && wait_ms > 0 && s->status.clock_wait_ms == 0)
		log_warn("clock.went_back", L_U64("wait_ms", wait_ms),
			 L_STR("action", "writes are refused until the clock catches up; see kvctl doctor"));
	uint64_t dropped = s->status.core.held_dropped, lead_ms = s->status.core.held_lead_ms;
	uint64_t lost = s->status.core.txn_writes_lost, stuck = s->status.core.txn_locks_stuck;
	pthread_mutex_lock(&s->status_mutex);
	s->status.clock_wait_ms = wait_ms;
	s->status.clock_offset_ms = setback_offset_ms(s->node.core);
	node_core_stats(s->node.core, &s->status.core);
	s->status.core.ops_overloaded += s->intake.refused;
	s->status.cluster = hello.cluster;
	s->status.index = node_core_index(s->node.core);
	s->status.epoch = node_core_epoch(s->node.core);
	s->status.ready = node_core_is_ready(s->node.core);
	s->status.stranded = s->stranded;
	s->status.client_ends = s->clients.ends;
	const struct catalog *before = s->catalog;
	s->catalog = catalog_ref(node_core_catalog(s->node.core));
	catalog_unref(before);
	pthread_mutex_unlock(&s->status_mutex);
	log_lost_writes(&s->status.core, lost);
	if (s->status.core.txn_locks_stuck > stuck)
		log_stuck_locks(&s->status.core);
	share_wrong_offer(s);
	log_dropped_writes(s, dropped);
	if (lead_ms == 0 && s->status.core.held_lead_ms > 0)
		log_warn("held.clock_was_ahead", L_U64("ahead_ms", s->status.core.held_lead_ms),
			 L_STR("action",
			       "correct the clock (NTP); its held writes yield to later writes of their keys"));
}

void shard_status_copy(struct shard *s, struct shard_status *ret)
{
	pthread_mutex_lock(&s->status_mutex);
	*ret = s->status;
	pthread_mutex_unlock(&s->status_mutex);
}

const struct catalog *shard_catalog(struct shard *s)
{
	pthread_mutex_lock(&s->status_mutex);
	const struct catalog *catalog = catalog_ref(s->catalog);
	pthread_mutex_unlock(&s->status_mutex);
	return catalog;
}

void shard_told_copy(struct shard *s, enum shard_told what, struct buf *ret)
{
	buf_clear(ret);
	pthread_mutex_lock(&s->status_mutex);
	buf_append_slice(ret, buf_slice(&s->told[what]));
	pthread_mutex_unlock(&s->status_mutex);
}

const struct map_desc *shard_map_copy(struct shard *s, struct arena *arena)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	shard_told_copy(s, SHARD_MAP, &bytes);
	if (bytes.size == 0)
		return NULL;

	struct map_desc *map = arena_alloc(arena, sizeof *map);
	KV_ASSERT(map);
	enum kv_status status = codec_map_decode(buf_slice(&bytes), arena, map);
	KV_ASSERT(status == KV_OK); /* this process encoded it */
	return map;
}

void shard_tell(struct shard *s, enum shard_told what, struct slice bytes)
{
	pthread_mutex_lock(&s->status_mutex);
	buf_clear(&s->told[what]);
	buf_append_slice(&s->told[what], bytes);
	pthread_mutex_unlock(&s->status_mutex);
}

/** Asks the own core as a client would; the answers are kept by shard_tell. */
static void ask_core(struct shard *s)
{
	const struct node_origin origin = {.shard = s->index};
	const struct msg repair = {.opcode = OP_REPAIR, .id = 1, .repair = {.shard = s->index}};
	const struct msg moves = {.opcode = OP_MOVE_LIST, .id = 1};
	usec_t now_us = clock_mono_us();
	node_request(&s->node, &origin, &repair, now_us);
	if (s->index == 0)
		node_request(&s->node, &origin, &moves, now_us);
}

void shard_hot_keys(struct shard *s, struct hot_sum *sum)
{
	pthread_mutex_lock(&s->status_mutex);
	hot_sum_add(sum, s->hot_last);
	pthread_mutex_unlock(&s->status_mutex);
}

void shard_took(struct shard *s, struct hist ret[LATENCY_GROUPS])
{
	pthread_mutex_lock(&s->status_mutex);
	for (int g = 0; g < LATENCY_GROUPS; g++)
		hist_merge(&ret[g], &s->took_last[g]);
	pthread_mutex_unlock(&s->status_mutex);
}

static void turn_window(struct shard *s, usec_t now_us)
{
	if (now_us < s->window_until_us)
		return;
	pthread_mutex_lock(&s->status_mutex);
	struct hot_keys *last = s->hot_last;
	s->hot_last = s->hot;
	latency_window_turn(&s->latency, s->opstats, s->took_last);
	pthread_mutex_unlock(&s->status_mutex);
	hot_keys_clear(last);
	s->hot = last;
	s->window_until_us = now_us + HOT_WINDOW_US;
}

static void tell_if_quiet(struct shard *s)
{
	if (!s->draining || atomic_load(&s->quiet) || node_requests_open(&s->node) > 0 ||
	    !conn_set_is_quiet(&s->conns) || !node_core_may_stop(s->node.core))
		return;
	atomic_store(&s->quiet, true);
	uint64_t one = 1;
	ssize_t size = write(s->server->wake_fd, &one, sizeof one);
	(void)size; /* the counter cannot be full */
}

static void publish_quotas(struct shard *s)
{
	CLEANUP(buf_release) struct buf quotas = BUF_INIT;
	const struct catalog *catalog = node_core_catalog(s->node.core);
	for (uint32_t i = 0; catalog && i < catalog->bucket_count; i++) {
		const struct catalog_bucket *bucket = &catalog->buckets[i];
		if (bucket->policy.quota_bytes == 0)
			continue;

		struct shard_quota quota = {.used = quota_used(s->node.core, bucket->number),
					    .limit = bucket->policy.quota_bytes,
					    .number = bucket->number};
		KV_ASSERT(bucket->name.size < sizeof quota.bucket);
		memcpy(quota.bucket, bucket->name.data, bucket->name.size);
		buf_append(&quotas, &quota, sizeof quota);
	}
	shard_tell(s, SHARD_QUOTAS, buf_slice(&quotas));
}

static void on_house(void *data)
{
	struct shard *s = data;
	usec_t now_us = clock_mono_us();
	if (s->house_us != 0)
		hist_add(&s->opstats->loop_lag_us, now_us > s->house_us ? now_us - s->house_us : 0);
	conn_set_check_times(&s->conns, now_us);
	clients_turn(&s->clients, now_us);
	if (s->index == 0) {
		reserve_check_times(s, now_us);
		cpu_meter_turn(&s->server->cpu, now_us);
		memory_bound_enforce(&s->server->memory_bound, &s->server->budget, now_us);
	}
	if (now_us >= s->ask_us) {
		s->ask_us = now_us + SHARD_ASK_US;
		ask_core(s);
		clients_find_ends(s);
		if (s->index == 0)
			publish_quotas(s);
	}
	check_obstacle(s, now_us);
	publish(s);
	s->intake.admission.span_us = node_core_span_us(s->node.core);
	if (s->index == 0)
		throttle_report(s);
	if (!s->has_many && s->status.core.record_cache_bytes >= SHARD_MEMORY_MANY) {
		s->has_many = true;
		shard_memory_begin();
	}
	if (isolation_hears_all_quorums(s->node.core))
		atomic_store(&s->cut_off_us, 0);
	else if (atomic_load(&s->cut_off_us) == 0)
		atomic_store(&s->cut_off_us, now_us);
	atomic_store(&s->beat_us, now_us);
	turn_window(s, now_us);
	shard_sched_choose(&s->sched, now_us);
	s->house_us = now_us + SHARD_PUBLISH_US;
	loop_timer_set(&s->house, s->house_us);
}

struct sibling_trouble shard_sibling_trouble(const struct shard *s)
{
	struct sibling_trouble trouble = {0};
	usec_t now_us = clock_mono_us();
	for (uint32_t i = 0; i < s->server->shard_count; i++) {
		if (i == s->index)
			continue;

		const struct shard *other = s->server->shards[i];
		usec_t beat_us = atomic_load(&other->beat_us), cut_off_us = atomic_load(&other->cut_off_us);
		trouble.hangs |= now_us > beat_us + SHARD_HUNG_US;
		trouble.lacks_quorum |= cut_off_us != 0 && beat_us >= cut_off_us + SHARD_HUNG_US;
	}
	return trouble;
}

static void after_round(void *data)
{
	struct shard *s = data;
	s->sched.rounds++;
	if (s->desk.has_served)
		workspace_serve(&s->desk);
	conn_set_read_in_turn(&s->conns);
	conn_set_serve(&s->conns);
	intake_run(s); /* after everything that concerns admitted work */
	conn_set_flush(&s->conns);
	clients_trim(&s->clients);
	intake_flush(s);
	peer_set_flush(&s->peers);
	node_flush(&s->node);
	workspace_hand_out(&s->server->budget);
	tell_if_quiet(s);
}

static void wake_desk(struct workspace_desk *desk) { loop_wake(&container_of(desk, struct shard, desk)->loop); }

static void limit_silent(struct shard *s)
{
	for (enum hello_kind kind = HELLO_CLIENT; kind < HELLO_KINDS; kind++)
		s->conns.config.silent_max[kind] = doors_silent_max(s->server, kind);
}

enum kv_status shard_new(struct server *server, uint32_t index, const struct core_config *core,
			 const struct conn_events *conn_events, const struct peer_events *peer_events,
			 struct shard **ret, struct error *err)
{
	struct shard *s = xcalloc(1, sizeof *s);
	s->server = server;
	s->index = index;
	s->status.index = NODE_NONE;
	s->opstats = opstats_new();
	latency_window_init(&s->latency);
	for (int g = 0; g < LATENCY_GROUPS; g++)
		hist_init(&s->took_last[g]);
	enum kv_status status = loop_init(&s->loop, err);
	if (status != KV_OK) {
		free(s->opstats);
		free(s);
		return status;
	}
	pthread_mutex_init(&s->status_mutex, NULL);
	traces_init(&s->traces);
	clients_init(&s->clients);
	workspace_desk_init(&s->desk, &server->budget, wake_desk);
	ilist_init(&s->unfolds);
	ilist_init(&s->page_fetches);
	s->hot = xcalloc(1, sizeof *s->hot);
	s->hot_last = xcalloc(1, sizeof *s->hot_last);
	loop_set_after_round(&s->loop, after_round, s);
	loop_timer_init(&s->house, &s->loop, on_house, s);
	bool dials_plain = server->config->tls_mode == TLS_OFFERED;
	conn_set_init(&s->conns,
		      &(struct conn_config){.loop = &s->loop,
					    .events = conn_events,
					    .owner = s,
					    .desk = &s->desk,
					    .stats = &server->stats,
					    .tls = server->tls,
					    .clients_certified = server->config->tls_client_auth,
					    .streams_certified = server->config->tls_redis_client_auth,
					    .plain_too = server->config->tls_mode != TLS_REQUIRED,
					    .inflight_max = (uint32_t)server->config->limits_inflight,
					    .value_size_max = (uint32_t)server->config->limits_value_size});
	limit_silent(s);
	intake_init(s, (uint32_t)server->config->limits_operations);
	peer_set_init(&s->peers, &(struct peer_config){.loop = &s->loop,
						       .budget = &server->budget,
						       .tls = dials_plain ? NULL : server->tls,
						       .stats = &server->stats,
						       .events = peer_events,
						       .owner = s,
						       .seed = rng_entropy()});
	node_init(&s->node, &(struct node_config){.loop = &s->loop,
						  .store = server->store,
						  .commit = server->commit,
						  .reader = server->reader,
						  .chores = server->chores,
						  .budget = &server->budget,
						  .holders = &server->holders,
						  .watermarks = server->watermarks,
						  .stats = &server->stats,
						  .opstats = s->opstats,
						  .events = &shard_node_events,
						  .owner = s,
						  .core = core});
	s->node.packer.pool = server->packers;
	if (index == 0 && core->map) {
		status = codec_map_encode(core->map, &s->told[SHARD_MAP]);
		KV_ASSERT(status == KV_OK); /* it was decoded from what is stored */
	}
	*ret = s;
	return KV_OK;
}

static void *shard_main(void *data)
{
	struct shard *s = data;
	node_start(&s->node);
	s->conns.config.value_size_max = node_core_value_size_max(s->node.core);
	on_house(s);
	if (s->index == 0)
		progress_start(s);
	loop_run(&s->loop);
	return NULL;
}

void shard_start(struct shard *s)
{
	int failed = pthread_create(&s->thread, NULL, shard_main, s);
	KV_ASSERT(failed == 0);
	char name[16];
	snprintf(name, sizeof name, "kvd-shard-%u", s->index);
	pthread_setname_np(s->thread, name);
}

void shard_join(struct shard *s) { pthread_join(s->thread, NULL); }

void shard_free(struct shard *s)
{
	if (!s)
		return;
	conn_set_release(&s->conns);
	clients_release(&s->clients);
	intake_release(s);
	unfolds_release(s);
	peer_set_release(&s->peers);
	loop_timer_release(&s->house);
	progress_stop(s);
	/* First what came back from the threads and was not looked at, then what it refers to. */
	loop_drop_inbox(&s->loop);
	page_fetches_release(s);
	node_release(&s->node);
	catalog_unref(s->catalog);
	loop_release(&s->loop);
	arena_release(&s->arena);
	for (size_t i = 0; i < SHARD_TOLD_COUNT; i++)
		buf_release(&s->told[i]);
	free(s->opstats);
	pthread_mutex_destroy(&s->status_mutex);
	traces_release(&s->traces);
	free(s->hot);
	free(s->hot_last);
	free(s);
}

/** An order from another thread. */
struct order {
	struct loop_item item;
	struct shard *shard;
	int fd; /* accept */
	const struct server_door *door;
	struct buf bytes;              /* map: as stored */
	const struct catalog *catalog; /* a reference */
	struct node_origin origin;     /* request */
	struct parcel request;
	size_t charged;                        /* for that */
	uint32_t inflight_max, operations_max; /* limits */
	uint64_t hints_max, transfer_rate;     /* the same */
	bool one_read;                         /* the same */
	usec_t slow_us;                        /* the same */
};

static struct order *order_new(struct shard *s, void (*run)(struct loop_item *item, bool live))
{
	struct order *order = xcalloc(1, sizeof *order);
	order->item.run = run;
	order->shard = s;
	order->fd = -1;
	return order;
}

static void order_free(struct order *order)
{
	buf_release(&order->bytes);
	budget_settle(&order->shard->server->budget, BUDGET_OPERATIONS, &order->charged, 0);
	parcel_release(&order->request);
	catalog_unref(order->catalog);
	free(order);
}

static void run_accept(struct loop_item *item, bool live)
{
	struct order *order = container_of(item, struct order, item);
	if (live)
		conn_accept_stream(&order->shard->conns, order->fd, order->door->kind, order->door->stream);
	else
		close(order->fd);
	order_free(order);
}

void shard_post_accept(struct shard *s, int fd, const struct server_door *door)
{
	struct order *order = order_new(s, run_accept);
	order->fd = fd;
	order->door = door;
	loop_post(&s->loop, &order->item);
}

static void run_drain(struct loop_item *item, bool live)
{
	struct order *order = container_of(item, struct order, item);
	struct shard *s = order->shard;
	order_free(order);
	if (!live)
		return;
	s->draining = true;
	node_core_announce_stop(s->node.core);
	if (s->index == 0)
		doors_stop(s->server);
	conn_set_drain(&s->conns);
}

void shard_post_drain(struct shard *s) { loop_post(&s->loop, &order_new(s, run_drain)->item); }

static void run_stop(struct loop_item *item, bool live)
{
	struct order *order = container_of(item, struct order, item);
	struct shard *s = order->shard;
	order_free(order);
	if (!live)
		return;
	if (s->index == 0)
		doors_stop(s->server);
	loop_stop(&s->loop);
}

void shard_post_stop(struct shard *s) { loop_post(&s->loop, &order_new(s, run_stop)->item); }

static void run_limits(struct loop_item *item, bool live)
{
	struct order *order = container_of(item, struct order, item);
	struct shard *s = order->shard;
	if (live) {
		s->conns.config.inflight_max = order->inflight_max;
		limit_silent(s);
		intake_set_limit(s, order->operations_max);
		node_core_set_ops_max(s->node.core, order->operations_max);
		node_core_set_hints_max(s->node.core, order->hints_max);
		node_core_set_transfer_rate(s->node.core, order->transfer_rate);
		node_core_set_one_read(s->node.core, order->one_read);
		node_core_set_slow(s->node.core, order->slow_us);
		s->node.slow_us = order->slow_us;
	}
	order_free(order);
}

void shard_post_limits(struct shard *s, const struct config *now)
{
	struct order *order = order_new(s, run_limits);
	order->inflight_max = (uint32_t)now->limits_inflight;
	order->operations_max = (uint32_t)now->limits_operations;
	order->hints_max = now->limits_hints;
	order->transfer_rate = now->limits_transfer_rate;
	order->one_read = now->storage_one_read;
	order->slow_us = MAX(now->trace_slow_us, (usec_t)1);
	loop_post(&s->loop, &order->item);
}

static void run_map(struct loop_item *item, bool live)
{
	struct order *order = container_of(item, struct order, item);
	struct shard *s = order->shard;
	if (live) {
		s->arena.limit = codec_arena_max(order->bytes.size);
		struct map_desc map;
		enum kv_status status = codec_map_decode(buf_slice(&order->bytes), &s->arena, &map);
		KV_ASSERT(status == KV_OK); /* this process encoded it */
		if (s->index == 0) {
			if (node_core_epoch(s->node.core) == 0)
				join_spend_permit(s->server->config);
			map_log_changed(&s->server->map_log, &map);
			settings_take_map(&s->server->settings, &map.settings);
			settings_take_member(&s->server->settings, &map, &s->server->identity.node);
			shard_tell(s, SHARD_MAP, buf_slice(&order->bytes));
		}
		node_map_saved(&s->node, &map);
		s->conns.config.value_size_max = node_core_value_size_max(s->node.core);
		arena_reset(&s->arena);
		peer_set_greet_again(&s->peers);
		publish(s);
	}
	order_free(order);
}

void shard_post_map(struct shard *s, struct slice stored)
{
	struct order *order = order_new(s, run_map);
	buf_append_slice(&order->bytes, stored);
	loop_post(&s->loop, &order->item);
}

void shard_end_stale_login(void *shard, struct conn *c)
{
	struct shard *s = shard;
	if (!c->caller || !caller_must_log_in_again(c->caller, node_core_catalog(s->node.core)))
		return;
	const struct slice why = slice_str("the login is no longer valid; log in again");
	conn_send(c, &(struct msg){.opcode = OP_GOAWAY, .result = {.status = KV_DENIED, .message = why}});
}

static void run_catalog(struct loop_item *item, bool live)
{
	struct order *order = container_of(item, struct order, item);
	struct shard *s = order->shard;
	if (live) {
		node_catalog_saved(&s->node, order->catalog);
		conn_set_each(&s->conns, shard_end_stale_login);
		publish(s);
	}
	order_free(order);
}

void shard_post_catalog(struct shard *s, const struct catalog *catalog)
{
	struct order *order = order_new(s, run_catalog);
	order->catalog = catalog_ref(catalog);
	loop_post(&s->loop, &order->item);
}

static void run_request(struct loop_item *item, bool live)
{
	struct order *order = container_of(item, struct order, item);
	struct shard *s = order->shard;
	if (live) {
		struct msg msg;
		parcel_open(&order->request, &s->arena, &msg);
		unfold_request(s, &order->origin, &msg, clock_mono_us());
		arena_reset(&s->arena);
	}
	order_free(order);
}

void shard_post_request(struct shard *s, const struct node_origin *origin, const struct msg *msg)
{
	struct order *order = order_new(s, run_request);
	order->origin = *origin;
	enum kv_status status = parcel_pack(&order->request, msg);
	KV_ASSERT(status == KV_OK);
	order->charged = shard_charge_crossing(s, BUDGET_OPERATIONS, order->request.frame.size);
	loop_post(&s->loop, &order->item);
}

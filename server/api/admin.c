/* SPDX-License-Identifier: Apache-2.0 */
#include "server/api/admin.h"

#include "base/clock.h"
#include "proto/codec.h"
#include "server/access/audit_event.h"
#include "server/api/catalog_export.h"
#include "server/api/client_admin.h"
#include "server/backup/backups.h"
#include "server/shard/gate.h"
#include "server/shard/progress.h"
#include "server/status/status.h"
#include "server/sys/server_limits.h"

enum {
	COUNTERS_MAX = STATUS_COUNTERS_MAX, /* fixed ones, one for each silent peer, and some for reverted ones */
	ARENA_LIMIT = 128 << 10,
	CONFIG_ARENA_LIMIT = 1 << 20,
	CLUSTER_ENTRIES = 2,
	HOT_ARENA_LIMIT = 4 << 20
};

struct counters {
	struct status_counter *items;
	uint32_t count;
};

static void add(struct counters *c, const char *name, uint64_t value)
{
	KV_ASSERT(c->count < COUNTERS_MAX);
	c->items[c->count++] = (struct status_counter){.name = slice_str(name), .value = value};
}

static void add_all(struct counters *c, const struct status *s)
{
#define ADD_(name) add(c, #name, s->core.name);
	CORE_COUNTERS(ADD_)
#undef ADD_
#define ADD_(name) add(c, #name, s->numbers.name);
	STATUS_SERVER_NUMBERS(ADD_)
#undef ADD_
}

/** Only those near their limit, which leaves the room to the counters of peers. */
static void add_capacities(struct counters *c, const struct status *s)
{
	for (enum capacity_kind kind = 0; kind < CAPACITY_COUNT; kind++) {
		if (!capacity_is_near_limit(s->capacities[kind]))
			continue;
		add(c, capacity_about(kind)->used_counter, s->capacities[kind].used);
		add(c, capacity_about(kind)->max_counter, s->capacities[kind].max);
	}
}

/** Of the last whole window. */
static void add_latencies(struct counters *c, struct server *server)
{
	static const char *const names[LATENCY_GROUPS][2] = {
		[LATENCY_READS] = {"reads_p50_us", "reads_p99_us"},
		[LATENCY_READS_STRONG] = {"reads_strong_p50_us", "reads_strong_p99_us"},
		[LATENCY_WRITES] = {"writes_p50_us", "writes_p99_us"},
		[LATENCY_WRITES_STRONG] = {"writes_strong_p50_us", "writes_strong_p99_us"}};
	struct hist took[LATENCY_GROUPS];
	for (int g = 0; g < LATENCY_GROUPS; g++)
		hist_init(&took[g]);
	for (uint32_t i = 0; i < server->shard_count; i++)
		shard_took(server->shards[i], took);
	for (int g = 0; g < LATENCY_GROUPS; g++) {
		add(c, names[g][0], hist_quantile(&took[g], 500));
		add(c, names[g][1], hist_quantile(&took[g], 990));
	}
}

/** "peer_3_WHAT", unless VALUE is 0 or it does not fit. These are counters because the client's struct kv_peer_status cannot grow. */
static void add_of_peer(struct counters *c, struct arena *arena, node_id peer, const char *what, uint64_t value)
{
	const size_t size = sizeof "peer_65535_" + strlen(what);
	char *name = value != 0 && c->count < COUNTERS_MAX ? arena_alloc(arena, size) : NULL;
	if (!name)
		return;

	snprintf(name, size, "peer_%u_%s", peer, what);
	add(c, name, value);
}

/** Those that matter most come first. */
static void add_peers(struct counters *c, const struct server *server, const struct core_stats *core,
		      struct arena *arena)
{
	for (uint32_t i = 0; i < core->peer_count; i++)
		add_of_peer(c, arena, core->peers[i].index, "silent_ms", core->peer_silent_ms[i]);

	for (node_id i = 0; i < NODES_MAX; i++)
		add_of_peer(c, arena, i, "reverted", progress_refused(server->progress, i));

	for (uint32_t i = 0; i < core->peer_count; i++)
		add_of_peer(c, arena, core->peers[i].index, "backlog", core->peer_backlog[i]);

	if (core->starved_intervals > 0 && c->count < COUNTERS_MAX)
		add(c, "starved_intervals", core->starved_intervals);

	for (uint32_t i = 0; i < core->peer_count; i++) {
		const struct status_peer *peer = &core->peers[i];
		add_of_peer(c, arena, peer->index, "link_delays", core->peer_link_delays[i]);
		add_of_peer(c, arena, peer->index, "one_way", peer->one_way);
		add_of_peer(c, arena, peer->index, "owes_region", peer->owes_region);
	}
}

enum kv_status admin_status(struct server *server, struct arena *arena, struct msg_status *ret)
{
	struct counters counters = {.items = arena_alloc(arena, COUNTERS_MAX * sizeof *counters.items)};
	struct status_peer *peers = arena_alloc(arena, NODES_MAX * sizeof *peers);
	if (!counters.items || !peers)
		return KV_OVERLOADED;
	CLEANUP(free_ptr) struct status *s = xcalloc(1, sizeof *s);
	status_collect_counts(server, s);
	add_all(&counters, s);
	add_capacities(&counters, s);
	add_latencies(&counters, server);
	add_peers(&counters, server, &s->core, arena);
	memcpy(peers, s->core.peers, s->core.peer_count * sizeof *peers);
	*ret = (struct msg_status){
		.cluster = s->cluster,
		.node = s->node,
		.index = s->index,
		.incarnation = s->incarnation,
		.map_epoch = s->map_epoch,
		.uptime_ms = s->uptime_us / USEC_PER_MSEC,
		.shards = (uint32_t)s->shards,
		.ready = s->ready,
		.version = s->version,
		.name = s->name,
		.peer_count = s->core.peer_count,
		.peers = peers,
		.counter_count = counters.count,
		.counters = counters.items,
	};
	return KV_OK;
}

static void admin_reply_status(struct shard *shard, struct conn *c, const struct msg *request)
{
	struct server *server = shard->server;
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(ARENA_LIMIT);
	struct msg reply = {.opcode = OP_STATUS, .reply = true, .id = request->id};
	enum kv_status status = admin_status(server, &arena, &reply.status);
	KV_ASSERT(status == KV_OK); /* sized for it */
	conn_send(c, &reply);
}

/** What the cluster was formed with: no file of a node says so. */
static void add_cluster_entry(struct arena *arena, struct msg_config *config, const char *name, uint32_t value)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_printf(&text, "%u", value);
	struct config_entry *entries = (struct config_entry *)(uintptr_t)config->entries;
	entries[config->count++] = (struct config_entry){.name = slice_str(name),
							 .value = arena_copy(arena, buf_slice(&text)),
							 .scope = CONFIG_FORMED,
							 .source = CONFIG_MAP};
}

static void admin_reply_config(struct shard *shard, struct conn *c, const struct msg *request)
{
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(CONFIG_ARENA_LIMIT);
	struct msg reply = {.opcode = OP_CONFIG_GET, .reply = true, .id = request->id};
	bool fits = settings_list(&shard->server->settings, &arena, CLUSTER_ENTRIES, &reply.config);
	KV_ASSERT(fits); /* sized for it */
	if (node_core_partitions(shard->node.core) > 0) {
		add_cluster_entry(&arena, &reply.config, "cluster.partitions",
				  node_core_partitions(shard->node.core));
		add_cluster_entry(&arena, &reply.config, "cluster.replicas", node_core_replicas(shard->node.core));
	}
	conn_send(c, &reply);
}

/** Carries CONFIG_SET out and answers it. True, with no answer yet, if the cluster must be asked for RET_CHANGE. */
static bool admin_change_config(struct server *server, struct conn *c, const struct msg *request,
				struct msg_change *ret_change)
{
	struct error error = {0};
	struct msg reply = {.opcode = OP_CONFIG_SET, .reply = true, .id = request->id};
	*ret_change = (struct msg_change){.kind = CHANGE_SETTINGS, .node = NODE_NONE};
	struct map_settings *cluster = &ret_change->settings;
	reply.result.status = settings_set(&server->settings, request->config_set.name, request->config_set.value,
					   cluster, &error);
	if (cluster->deletes_keep_ms != 0 || cluster->value_size_max != 0 || cluster->has_clock_offset ||
	    cluster->keep_pages != SWITCH_UNSET)
		return true;
	if (reply.result.status != KV_OK)
		reply.result.message = slice_str(error.message);
	audit_act_answered(audit_act(c->caller, request), &reply);
	conn_send(c, &reply);
	return false;
}

void admin_submit(struct shard *shard, struct conn *c, const struct msg *request, struct audit_line *audit)
{
	/* An act does not wait for admission, so it takes no place in a window, even if it is an operation on a key. */
	struct node_origin origin = gate_enter(shard, c, request, GATE_UNADMITTED, clock_mono_us());
	origin.audit = audit;
	conn_request_began(c);
	shard_route_built(shard, &origin, request, clock_mono_us());
}

/** A key of the whole cluster is changed in its map, as nodes are: by the core that looks after it. */
static void change_config(struct shard *s, struct conn *c, const struct msg *msg)
{
	struct msg change = {.opcode = OP_CLUSTER_CHANGE, .id = msg->id};
	if (!admin_change_config(s->server, c, msg, &change.change))
		return;
	struct node_origin origin = gate_enter(s, c, msg, gate_class_of(msg), clock_mono_us());
	origin.audit = audit_act(c->caller, msg);
	conn_request_began(c);
	shard_post_request(s->server->shards[0], &origin, &change);
}

bool admin_check_change(struct conn *c, const struct msg *request)
{
	struct error error;
	struct msg reply = {.opcode = OP_CLUSTER_CHANGE, .reply = true, .id = request->id};
	reply.result.status = settings_check_cluster(&request->change.settings, &error);
	if (reply.result.status == KV_OK)
		return true;
	reply.result.message = slice_str(error.message);
	audit_act_answered(audit_act(c->caller, request), &reply);
	conn_send(c, &reply);
	return false;
}

/** What all shards counted in the last whole window. */
static void admin_reply_hot_keys(struct shard *shard, struct conn *c, const struct msg *request)
{
	struct server *server = shard->server;
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(HOT_ARENA_LIMIT);
	struct msg reply = {.opcode = OP_HOT_KEYS, .reply = true, .id = request->id};
	struct hot_sum *sum = arena_alloc(&arena, sizeof *sum);
	KV_ASSERT(sum);
	sum->count = 0;
	sum->total = 0;
	for (uint32_t i = 0; i < server->shard_count; i++)
		shard_hot_keys(server->shards[i], sum);
	hot_sum_tell(sum, &arena, &reply.hot_keys);
	conn_send(c, &reply);
}

/* ---- Backups ---- */

struct backup_call {
	struct reader_job job;
	struct server *server;
	struct shard *shard;
	uint32_t next_shard; /* that has yet to learn of the hold */
	uint64_t conn, id;
	struct msg_backup asked;
	struct audit_line *audit;
	struct buf name, frame;
};

static void backup_work(struct reader_job *job)
{
	struct backup_call *call = container_of(job, struct backup_call, job);
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(BACKUPS_ARENA_MAX);
	struct msg reply = {.opcode = OP_BACKUP, .reply = true, .id = call->id};
	backups_ask(call->shard->server->backups, &call->asked, &arena, &reply.backups);
	audit_act_answered(call->audit, &reply);
	enum kv_status status = codec_encode(&reply, &call->frame);
	KV_ASSERT(status == KV_OK); /* its parts have the wire's limits */
}

static void backup_done(struct loop_item *item, bool live)
{
	struct backup_call *call = container_of(item, struct backup_call, job.done);
	struct conn *c = live ? conn_find(&call->shard->conns, call->conn) : NULL;
	if (c)
		conn_send_bytes(c, buf_slice(&call->frame));
	if (c && c->state != CONN_DEAD)
		conn_request_ended(c);
	atomic_fetch_sub(&call->server->backup_calls, 1);
	buf_release(&call->name);
	buf_release(&call->frame);
	free(call);
}

/** Visits each shard in turn and then replies, so a hold is in force everywhere before the client hears of it. */
static void spread_hold(struct loop_item *item, bool live)
{
	struct backup_call *call = container_of(item, struct backup_call, job.done);
	struct server *server = call->server;
	if (!live) {
		backup_done(item, live);
		return;
	}
	struct shard *here = server->shards[call->next_shard++];
	node_core_hold_transactions(here->node.core, backups_held_until_us(server->backups));
	bool last = call->next_shard == server->shard_count;
	item->run = last ? backup_done : spread_hold;
	loop_post(last ? &call->shard->loop : &server->shards[call->next_shard]->loop, item);
}

/** Answers from a thread of its own. */
static void admin_reply_backup(struct shard *shard, struct conn *c, const struct msg *request)
{
	struct server *server = shard->server;
	if (atomic_fetch_add(&server->backup_calls, 1) >= BACKUP_CALLS_MAX) {
		atomic_fetch_sub(&server->backup_calls, 1);
		audit_end(audit_act(c->caller, request), KV_OVERLOADED, slice_of(NULL, 0));
		conn_send_error(c, request->opcode, request->id, KV_OVERLOADED,
				"%u backup requests are already in progress; retry when they finish",
				BACKUP_CALLS_MAX);
		return;
	}
	struct backup_call *call = xcalloc(1, sizeof *call);
	call->job = (struct reader_job){.done.run = backup_done, .owner = &shard->loop, .work = backup_work};
	enum backup_work work = request->backup.work;
	if (work == BACKUP_HOLD || work == BACKUP_RELEASE || work == BACKUP_ABANDON) {
		call->job.done.run = spread_hold;
		call->job.owner = &server->shards[0]->loop;
	}
	call->server = server;
	call->shard = shard;
	call->conn = c->handle;
	call->id = request->id;
	call->asked = request->backup;
	call->audit = audit_act(c->caller, request);
	buf_append_slice(&call->name, request->backup.name);
	call->asked.name = buf_slice(&call->name);
	conn_request_began(c);
	reader_submit(server->backup_reader, &call->job);
}

/* ---- Kept timelines ---- */

/** Newer ones first. */
static int compare_kept(const void *left, const void *right)
{
	const struct kept_trace *a = *(struct kept_trace *const *)left, *b = *(struct kept_trace *const *)right;
	return a->wall_us > b->wall_us ? -1 : a->wall_us < b->wall_us;
}

/** References to what is asked for, newest first, in an array that the caller frees. */
static struct kept_trace **find_traces(struct server *server, const struct msg_trace_query *query,
				       size_t *ret_count)
{
	bool whole = query->trace_hi != 0 || query->trace_lo != 0;
	size_t count = 0, max = whole ? TRACES_WHOLE_MAX : TRACES_TOLD_MAX;
	struct kept_trace **all = xcalloc(server->shard_count * (size_t)TRACES_KEPT, sizeof(struct kept_trace *));
	for (uint32_t i = 0; i < server->shard_count; i++) {
		size_t end = count + traces_recent(&server->shards[i]->traces, all + count, TRACES_KEPT);
		for (size_t k = count; k < end; k++) {
			const struct trace_context *context = &all[k]->timeline.context;
			if (!whole ||
			    (context->trace_hi == query->trace_hi && context->trace_lo == query->trace_lo))
				all[count++] = all[k];
			else
				kept_trace_unref(all[k]);
		}
	}
	qsort(all, count, sizeof(struct kept_trace *), compare_kept);
	while (count > max)
		kept_trace_unref(all[--count]);
	*ret_count = count;
	return all;
}

/** Of what all shards kept, the newest, or one trace. */
static void admin_reply_traces(struct shard *shard, struct conn *c, const struct msg *request)
{
	struct server *server = shard->server;
	const struct msg_trace_query *query = &request->trace_query;
	bool whole = query->trace_hi != 0 || query->trace_lo != 0;
	size_t count;
	CLEANUP(free_ptr) struct kept_trace **found = find_traces(server, query, &count);
	CLEANUP(free_ptr) struct kept_timeline *told = xcalloc(count + 1, sizeof *told);
	CLEANUP(free_ptr) struct msg_timeline *timelines = xcalloc(count + 1, sizeof *timelines);
	struct msg reply = {.opcode = OP_TRACES, .reply = true, .id = request->id};
	for (size_t i = 0; i < count; i++) {
		timelines[i] = found[i]->timeline;
		timelines[i].span_count = whole ? timelines[i].span_count : 1;
		told[i] = (struct kept_timeline){.wall_us = found[i]->wall_us,
						 .slow = timelines[i].slow,
						 .timeline = &timelines[i],
						 .client = timelines[i].client};
	}
	reply.traces = (struct msg_traces){.count = (uint32_t)count, .traces = told};
	conn_send(c, &reply);
	for (size_t i = 0; i < count; i++)
		kept_trace_unref(found[i]);
}

/* ---- Dispatch ---- */

/** One entry for every opcode with ROUTE_SERVER. */
static const struct {
	uint16_t opcode;
	void (*serve)(struct shard *shard, struct conn *c, const struct msg *request);
} handlers[] = {
	{.opcode = OP_STATUS, .serve = admin_reply_status},
	{.opcode = OP_CONFIG_GET, .serve = admin_reply_config},
	{.opcode = OP_CONFIG_SET, .serve = change_config},
	{.opcode = OP_HOT_KEYS, .serve = admin_reply_hot_keys},
	{.opcode = OP_BACKUP, .serve = admin_reply_backup},
	{.opcode = OP_TRACES, .serve = admin_reply_traces},
	{.opcode = OP_CLIENT_LIST, .serve = client_admin_serve},
	{.opcode = OP_CLIENT_KILL, .serve = client_admin_serve},
	{.opcode = OP_CATALOG_EXPORT, .serve = catalog_export_serve},
};

/* NOLINTNEXTLINE(bugprone-macro-parentheses): one term of a sum */
#define COUNT_SERVED(name, number, request, reply, senders, permission, route, traits)                             \
	+(ROUTE_##route == ROUTE_SERVER)
_Static_assert(ARRAY_SIZE(handlers) == 0 OPCODES(COUNT_SERVED), "every opcode with ROUTE_SERVER needs a handler");

void admin_serve(struct shard *shard, struct conn *c, const struct msg *request)
{
	KV_ASSERT(!request->reply);
	for (size_t i = 0; i < ARRAY_SIZE(handlers); i++) {
		if (handlers[i].opcode == request->opcode) {
			handlers[i].serve(shard, c, request);
			return;
		}
	}
	KV_UNREACHABLE("an opcode without a handler");
}

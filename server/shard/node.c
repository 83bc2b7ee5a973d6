/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/node.h"

#include "base/advice.h"
#include "base/clock.h"
#include "proto/request_facts.h"
#include "server/access/audit_event.h"
#include "server/link/flow.h"
#include "server/shard/node_disk.h"
#include "server/shard/shared_watermark.h"
#include "server/sys/workspace.h"

enum { REQUESTS_FIRST = 256 };

/* In eighths of limits.memory. */
enum {
	POLLS_SHARE = 7,     /* above budget_may_keep, since blocked commands that were let in need waits */
	LOCK_WAIT_SHARE = 3, /* below the reserve of operations, which the holders of the locks need */
	SMALL_WRITES_SHARE = 8,
};

#define REQUEST_NONE UINT32_MAX

struct node_request {
	struct node_origin origin;
	uint32_t generation; /* counts up with each answer, so that a token is never used twice */
	uint32_t next_free;
	enum msg_level level;
	usec_t arrived_us;
	bool open;
};

static struct moment moment_now(void)
{
	return (struct moment){.mono_us = clock_mono_us(), .wall_us = clock_wall_us()};
}

static void requests_grow(struct node *n)
{
	uint32_t count = n->request_count ? n->request_count * 2 : REQUESTS_FIRST;
	n->requests = xrealloc(n->requests, count * sizeof *n->requests);
	for (uint32_t i = count; i-- > n->request_count;) {
		n->requests[i] = (struct node_request){.generation = 1, .next_free = n->request_free};
		n->request_free = i;
	}
	n->request_count = count;
}

static uint64_t request_open(struct node *n, const struct node_origin *origin, enum msg_level level,
			     usec_t arrived_us)
{
	if (n->request_free == REQUEST_NONE)
		requests_grow(n);
	uint32_t index = n->request_free;
	struct node_request *r = &n->requests[index];
	n->request_free = r->next_free;
	r->origin = *origin;
	r->level = level;
	r->arrived_us = arrived_us;
	r->open = true;
	n->requests_open += !opcode_has(origin->opcode, IS_POLL);
	return (uint64_t)r->generation << 32 | index;
}

/** Ends the request of TOKEN. Gives back what it was, until the next one is opened. */
static const struct node_request *request_close(struct node *n, uint64_t token)
{
	uint32_t index = (uint32_t)token;
	KV_ASSERT(index < n->request_count);
	struct node_request *r = &n->requests[index];
	KV_ASSERT(r->open);
	KV_ASSERT(r->generation == (uint32_t)(token >> 32));
	r->open = false;
	r->generation++;
	r->next_free = n->request_free;
	n->request_free = index;
	n->requests_open -= !opcode_has(r->origin.opcode, IS_POLL);
	return r;
}

/** Replaces the advice in the message of RESULT, since the library shows only 150 bytes. The new one is in TEXT. */
static void advise_of_default_level(struct msg_result *result, struct buf *text)
{
	const uint8_t *advice =
		result->message.size > 0 ? memchr(result->message.data, ';', result->message.size) : NULL;
	buf_append_slice(text, advice ? slice_of(result->message.data, (size_t)(advice - result->message.data))
				      : result->message);
	buf_append_str(text, text->size > 0 ? "; " ADVICE_DEFAULT_LEVEL : ADVICE_DEFAULT_LEVEL);
	result->message = buf_slice(text);
}

static void reply(struct node *n, uint64_t token, const struct msg *msg)
{
	const struct node_request *request = request_close(n, token);
	const struct node_origin origin = request->origin;
	if (opcode_is_client(origin.opcode) && origin.opcode != OP_MAP && result_lacked_size(&msg->result) == 0) {
		usec_t took_us = clock_mono_us() - request->arrived_us;
		opstats_answered(n->config.opstats, origin.opcode, request->level, msg->result.status, took_us);
		if (took_us >= n->slow_us && opcode_has(origin.opcode, IS_OPERATION))
			n->slow_replies[n->slow_count++ % NODE_SLOW_REPLIES] =
				(struct slow_reply){token, origin.client};
	}
	struct msg answer = *msg;
	answer.id = origin.id;
	if (msg->opcode == OP_CLUSTER_CHANGE)
		answer.opcode = origin.opcode; /* CONFIG_SET may have become one */
	answer.reply = true;
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (origin.is_unchosen && result_may_lack_quorum(&answer.result))
		advise_of_default_level(&answer.result, &text);
	if (origin.audit)
		audit_act_answered(origin.audit, &answer);
	n->config.events->reply(n->config.owner, &origin, &answer);
}

static void carry_out(struct node *n, const struct action *action)
{
	const struct node_events *events = n->config.events;
	void *owner = n->config.owner;
	switch (action->kind) {
	case ACT_SEND:
		events->send(owner, action->send.to, action->send.msg);
		return;
	case ACT_REPLY:
		reply(n, action->reply.client, action->reply.msg);
		return;
	case ACT_READ:
		node_disk_read(n, action->read.token, &action->read.key, action->read.look);
		return;
	case ACT_WRITE:
		node_disk_write(n, action);
		return;
	case ACT_HURRY:
		commit_hurry(n->config.commit);
		return;
	case ACT_DROP:
		node_disk_drop(n, action);
		return;
	case ACT_SCAN:
		node_disk_scan(n, action->scan.token, &action->scan.scan);
		return;
	case ACT_SAVE_MAP:
		events->save_map(owner, action->save_map.map);
		return;
	case ACT_CATALOG:
		events->catalog(owner, action->catalog);
		return;
	case ACT_PEER:
		events->peer(owner, action->peer.index, action->peer.address);
		return;
	case ACT_TRACE:
		events->trace(owner, action->trace.timeline);
		return;
	case ACT_STOP:
		events->stop(owner, action->stop.status, action->stop.why);
		return;
	}
	KV_UNREACHABLE("action kind");
}

/** The other shards must know of a held write before its client does. */
static void note_holding(struct node *n)
{
	if (n->holding == node_core_is_holding(n->core))
		return;
	n->holding = !n->holding;
	atomic_fetch_xor(n->config.holders, UINT64_C(1) << (n->lane - 1));
}

static void finish_step(struct node *n)
{
	note_holding(n);
	for (size_t i = 0; i < n->actions.count; i++)
		carry_out(n, &n->actions.items[i]);
	actions_reset(&n->actions);
	n->busy = false;
}

static void step_one(struct node *n, struct node_event *event)
{
	KV_ASSERT(!n->busy);
	n->busy = true;
	event->now = moment_now();
	node_core_step(n->core, event, &n->actions);
	finish_step(n);
}

/** Gives the core what was read from memory meanwhile; each may cause more. */
static void deliver_ready(struct node *n)
{
	if (n->delivering)
		return;
	n->delivering = true;
	struct node_event event;
	for (struct node_read *read; (read = node_disk_next_ready(n, &event));) {
		step_one(n, &event);
		node_disk_recycle(n, read);
	}
	n->delivering = false;
}

void node_step(struct node *n, struct node_event *event)
{
	step_one(n, event);
	deliver_ready(n);
}

static void publish_watermark(struct node *n)
{
	const struct shard_watermark now = node_core_watermark(n->core);
	struct shared_watermark *own = &n->config.watermarks[n->lane - 1];
	atomic_store(&own->on_quorum, now.marks.on_quorum);
	atomic_store(&own->on_all, now.marks.on_all);
	atomic_store(&own->left_epoch, now.marks.left_epoch);
	atomic_store(&own->latest, now.latest);
}

/** The watermark of the other shards. */
static struct shard_watermark collect_watermarks(struct node *n)
{
	struct shard_watermark all = {.marks = {UINT64_MAX, UINT64_MAX, UINT64_MAX}};
	for (uint32_t i = 0; i < n->shard_count; i++) {
		if (i == n->lane - 1u)
			continue;

		struct shared_watermark *other = &n->config.watermarks[i];
		all = shard_watermark_join(
			all, (struct shard_watermark){.marks.on_quorum = atomic_load(&other->on_quorum),
						      .marks.on_all = atomic_load(&other->on_all),
						      .marks.left_epoch = atomic_load(&other->left_epoch),
						      .latest = atomic_load(&other->latest)});
	}
	return all;
}

static void on_tick(void *data)
{
	struct node *n = data;
	const struct commit_stats *stats = commit_stats(n->config.commit);
	struct node_event event = {
		.kind = EV_TICK,
		.tick = {.disk_free_pct = atomic_load_explicit(&stats->free_pct, memory_order_relaxed),
			 .disk_tight = atomic_load_explicit(&stats->room_tight, memory_order_relaxed),
			 .disk_low = atomic_load_explicit(&stats->room_low, memory_order_relaxed),
			 .disk_frozen = atomic_load_explicit(&stats->room_frozen, memory_order_relaxed),
			 .disk_exhausted = atomic_load_explicit(&stats->room_exhausted, memory_order_relaxed)},
	};

	const struct shard_watermark siblings = collect_watermarks(n);
	event.tick.siblings = &siblings;
	usec_t transfer_us[NODES_MAX];
	if (flow_collect(n->config.stats, &n->transfers_known, transfer_us))
		event.tick.transfer_us = transfer_us;
	node_step(n, &event);
	publish_watermark(n);
}

static void charge_core(struct node *n, struct core_memory held)
{
	struct budget *budget = n->config.budget;
	budget_settle(budget, BUDGET_OPERATIONS, &n->charged.operations, held.operations);
	budget_settle(budget, BUDGET_TRANSACTIONS, &n->charged.transactions, held.transactions);
	budget_settle(budget, BUDGET_WRITES, &n->charged.writes, held.writes);
	budget_settle(budget, BUDGET_KEPT, &n->charged.polls, held.polls);
	budget_settle(budget, BUDGET_HISTORY, &n->charged.history, held.history);
}

/** core_config.has_room */
static bool has_room(void *node, enum core_use use, size_t size)
{
	struct node *n = node;
	const struct budget *budget = n->config.budget;
	/* It was charged at the end of the last round, which is soon enough for what comes without a size. */
	if (size > 0)
		charge_core(n, node_core_memory(n->core));

	switch (use) {
	case USE_CLIENT:
		return workspace_fits(budget, WORKSPACE_WORK, size);
	case USE_UPDATE:
		return workspace_fits_update(budget, size);
	case USE_OPERATION:
		return budget_allows(budget, BUDGET_OPERATIONS);
	case USE_LOCK_WAIT:
		return budget_use_is_within(budget, BUDGET_OPERATIONS, /* size= */ 0, LOCK_WAIT_SHARE);
	case USE_PAGES: /* the largest goes on, so that each can finish */
		return budget_allows(budget, BUDGET_TRANSACTIONS) ||
		       2 * size >= budget_held(budget, BUDGET_TRANSACTIONS);
	case USE_STORE:
		return size > MEMORY_TRIFLE_SIZE
			       ? budget_allows(budget, BUDGET_WRITES)
			       : budget_use_is_within(budget, BUDGET_WRITES, size, SMALL_WRITES_SHARE);
	case USE_POLL:
		return budget_use_is_within(budget, BUDGET_KEPT, size, POLLS_SHARE);
	case USE_HISTORY:
		return budget_allows(budget, BUDGET_HISTORY);
	}
	KV_UNREACHABLE("use of memory");
}

void node_init(struct node *n, const struct node_config *config)
{
	*n = (struct node){.config = *config, .slow_us = config->core->slow_us, .request_free = REQUEST_NONE};
	n->lane = (uint8_t)(1 + config->core->shard);
	n->shard_count = config->core->shard_count;
	n->config.core = NULL; /* borrowed for the call */
	ilist_init(&n->ready);
	ilist_init(&n->spare);
	ilist_init(&n->postponed);
	ilist_init(&n->scans);
	actions_init(&n->actions);
	loop_timer_init(&n->tick, config->loop, on_tick, n);

	struct core_config core = *config->core;
	core.has_room = has_room;
	core.host = n;
	n->core = node_core_new(&core);
	note_holding(n);
	requests_grow(n);
}

void node_release(struct node *n)
{
	if (!n->core)
		return;
	loop_timer_release(&n->tick);
	node_disk_release(n);
	actions_release(&n->actions);
	node_core_free(n->core);
	charge_core(n, (struct core_memory){0});
	free(n->requests);
	*n = (struct node){0};
}

void node_start(struct node *n)
{
	KV_ASSERT(!n->busy);
	n->busy = true;
	node_core_start(n->core, moment_now(), &n->actions);
	finish_step(n);
	deliver_ready(n);
	node_flush(n);
}

/** What arrived at ARRIVED_US was taken up by the core as EVENT. */
static void note_queue(struct node *n, enum opstats_queue queue, usec_t arrived_us, const struct node_event *event)
{
	usec_t taken_us = event->now.mono_us;
	hist_add(&n->config.opstats->queue_us[queue], taken_us > arrived_us ? taken_us - arrived_us : 0);
}

void node_request(struct node *n, const struct node_origin *origin, const struct msg *msg, usec_t arrived_us)
{
	enum msg_level level =
		opcode_is_client(msg->opcode) && msg->opcode != OP_MAP ? request_level(msg) : LEVEL_DEFAULT;
	struct node_event event = {
		.kind = EV_REQUEST,
		.holders = atomic_load(n->config.holders),
		.request = {.client = request_open(n, origin, level, arrived_us),
			    .msg = msg,
			    .arrived_us = arrived_us},
	};
	node_step(n, &event);
	note_queue(n, OPSTATS_QUEUE_CLIENT, arrived_us, &event);
}

void node_message(struct node *n, node_id from, const struct msg *msg, usec_t arrived_us)
{
	struct node_event event = {.kind = EV_MESSAGE,
				   .holders = atomic_load(n->config.holders),
				   .message = {.from = from, .msg = msg, .arrived_us = arrived_us}};
	node_step(n, &event);
	note_queue(n, OPSTATS_QUEUE_PEER, arrived_us, &event);
}

void node_unreached(struct node *n, node_id index, struct slice why)
{
	struct node_event event = {.kind = EV_UNREACHED, .unreached = {.node = index, .why = why}};
	node_step(n, &event);
}

void node_map_saved(struct node *n, const struct map_desc *map)
{
	struct node_event event = {.kind = EV_MAP_SAVED, .map = {.map = map}};
	node_step(n, &event);
}

void node_catalog_saved(struct node *n, const struct catalog *catalog)
{
	struct node_event event = {.kind = EV_CATALOG, .catalog = catalog};
	node_step(n, &event);
}

void node_flush(struct node *n)
{
	charge_core(n, node_core_memory(n->core));
	if (n->write_awaited)
		commit_hurry(n->config.commit);
	n->write_awaited = false;
	if (n->reads_queued)
		reader_wake(n->config.reader);
	n->reads_queued = false;
	loop_timer_set(&n->tick, node_core_deadline_us(n->core));
}

uint64_t node_slow_client(const struct node *n, uint64_t token)
{
	for (uint64_t age = 1; token != 0 && age <= MIN(n->slow_count, (uint64_t)NODE_SLOW_REPLIES); age++) {
		const struct slow_reply *slow = &n->slow_replies[(n->slow_count - age) % NODE_SLOW_REPLIES];
		if (slow->token == token)
			return slow->client;
	}
	return 0;
}

uint32_t node_requests_open(const struct node *n) { return n->requests_open; }

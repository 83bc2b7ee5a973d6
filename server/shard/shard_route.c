/* SPDX-License-Identifier: Apache-2.0 */
/* Which shard gets a message, how it crosses between shards, and where a core's replies and messages go. */
#include "base/clock.h"
#include "base/klog.h"
#include "proto/codec.h"
#include "proto/opcode.h"
#include "proto/request_facts.h"
#include "proto/untyped.h"
#include "replication/core/room.h"
#include "replication/replica/ahead.h"
#include "server/disk/map_store.h"
#include "server/shard/dispatch.h"
#include "server/shard/parcel.h"
#include "server/shard/poll_room.h"
#include "server/shard/shard.h"

/** A message on its way to another shard's core: the frame it came in, decoded again over there. */
struct crossing {
	struct loop_item item;
	struct shard *to;
	bool is_request;
	bool glanced;              /* its key's memory was asked for */
	struct node_origin origin; /* of a request */
	node_id from;              /* of a peer's message */
	usec_t arrived_us;
	struct msg_local local; /* of a request, or of a message from another core of this node */
	size_t charged;
	struct frame_header header;
	uint8_t body[];
};

size_t shard_charge_crossing(struct shard *s, enum budget_use use, size_t size)
{
	if (size <= MEMORY_TRIFLE_SIZE)
		return 0;

	budget_charge(&s->server->budget, use, size);
	return size;
}

static void crossing_run(struct loop_item *item, bool live);

/** Asks for the memory of what ITEM and the crossings right behind it are about. */
static void glance_at_crossings(struct shard *s, struct loop_item *item)
{
	struct msg_glance glances[AHEAD_MANY];
	size_t count = 0;
	for (; item && item->run == crossing_run && count < AHEAD_MANY; item = loop_item_next(item)) {
		struct crossing *x = container_of(item, struct crossing, item);
		x->glanced = true;
		count += codec_glance(&x->header, slice_of(x->body, x->header.meta_size), &glances[count]);
	}
	ahead_many(s->node.core, glances, count);
}

static void crossing_run(struct loop_item *item, bool live)
{
	struct crossing *x = container_of(item, struct crossing, item);
	struct shard *s = x->to;
	if (live) {
		if (!x->glanced)
			glance_at_crossings(s, item);
		struct slice meta = slice_of(x->body, x->header.meta_size);
		struct slice value = slice_of(x->body + x->header.meta_size, x->header.value_size);
		struct msg msg = {0};
		s->arena.limit = codec_arena_max(x->header.meta_size);
		enum kv_status status = codec_decode(&x->header, meta, value, &s->arena, &msg);
		KV_ASSERT(status == KV_OK); /* it was decoded once already */
		parcel_give_local(&msg, &x->local);
		if (x->is_request)
			unfold_request(s, &x->origin, &msg, x->arrived_us);
		else
			node_message(&s->node, x->from, &msg, x->arrived_us);
		arena_reset(&s->arena);
	}
	budget_settle(&s->server->budget, BUDGET_OPERATIONS, &x->charged, 0);
	free(x);
}

static void cross(struct shard *s, uint32_t to, const struct crossing *about, struct slice meta, struct slice value)
{
	struct crossing *x = xmalloc(sizeof *x + meta.size + value.size);
	*x = *about;
	x->item.run = crossing_run;
	x->to = s->server->shards[to];
	x->charged = shard_charge_crossing(s, BUDGET_OPERATIONS, meta.size + value.size);
	memcpy(x->body, meta.data, meta.size);
	if (value.size > 0)
		memcpy(x->body + meta.size, value.data, value.size);
	striped_count(&s->server->stats.requests_crossed, 1);
	loop_post(&x->to->loop, &x->item);
}

void shard_route_request(struct shard *s, const struct node_origin *origin, const struct frame_header *header,
			 struct slice meta, struct slice value, const struct msg *msg, usec_t now_us)
{
	uint32_t to = dispatch_shard(msg, node_core_partitions(s->node.core), s->server->shard_count);
	if (to == s->index)
		unfold_request(s, origin, msg, now_us);
	else
		cross(s, to,
		      &(struct crossing){.is_request = true,
					 .origin = *origin,
					 .arrived_us = now_us,
					 .local.room = origin->room,
					 .header = *header},
		      meta, value);
}

void shard_route_built(struct shard *s, const struct node_origin *origin, const struct msg *msg, usec_t now_us)
{
	uint32_t to = dispatch_shard(msg, node_core_partitions(s->node.core), s->server->shard_count);
	if (to == s->index) {
		unfold_request(s, origin, msg, now_us);
		return;
	}
	striped_count(&s->server->stats.requests_crossed, 1);
	shard_post_request(s->server->shards[to], origin, msg);
}

void shard_route_message(struct shard *s, node_id from, const struct frame_header *header, struct slice meta,
			 struct slice value, const struct msg *msg, usec_t now_us)
{
	uint32_t to = dispatch_shard(msg, node_core_partitions(s->node.core), s->server->shard_count);
	if (to == s->index)
		node_message(&s->node, from, msg, now_us);
	else
		cross(s, to, &(struct crossing){.from = from, .arrived_us = now_us, .header = *header}, meta,
		      value);
}

static void deliver_parcel(struct shard *s, struct node_waiter *waiter, const struct parcel *parcel)
{
	struct msg msg;
	parcel_open(parcel, &s->arena, &msg);
	waiter->answered(waiter, &msg);
	arena_reset(&s->arena);
}

static void leave_admission(struct shard *s, const struct node_origin *origin, bool served, size_t reply_size)
{
	if (origin->pass.cost > 0)
		admission_leave(&s->intake.admission, &origin->pass, served, reply_size, clock_mono_us());
}

/** The bytes of its value, or of the keys and values of its page or its transaction. */
static size_t result_size(const struct msg_result *result)
{
	size_t size = result->value.size;
	for (uint32_t i = 0; i < result->item_count; i++)
		size += result->items[i].key.size + result->items[i].value.size;
	for (uint32_t i = 0; i < result->txn.count; i++)
		size += result->txn.results[i].value.size;
	return size;
}

static bool is_served(const struct node_origin *origin, const struct msg *msg)
{
	return origin->pass.cost > 0 && status_class(msg->result.status) == STATUS_DONE;
}

static void refuse_poll(struct conn *c, const struct node_origin *origin, size_t size)
{
	const struct msg refusal = poll_refusal(c, origin->opcode, origin->id, size, origin->age, clock_mono_us());
	conn_send(c, &refusal);
}

/** The answer is MSG, or PARCEL if that is NULL. With LACKED_SIZE it is a refusal for want of so much memory. */
static void deliver_answer(struct shard *s, const struct node_origin *origin, const struct msg *msg,
			   const struct parcel *parcel, size_t lacked_size)
{
	if (origin->kept && intake_takes_back(origin->kept, lacked_size))
		return;

	struct conn *c = origin->conn != 0 ? conn_find(&s->conns, origin->conn) : NULL;
	if (!c && (origin->conn != 0 || !origin->waiter))
		return; /* nobody waits for it any more */
	if (origin->waiter) {
		if (msg)
			origin->waiter->answered(origin->waiter, msg);
		else
			deliver_parcel(s, origin->waiter, parcel);
		return;
	}
	bool is_poll = opcode_has(origin->opcode, IS_POLL);
	size_t size = !is_poll ? 0 : msg ? poll_reply_size(msg) : parcel->frame.size;
	if (is_poll && (lacked_size > 0 || !poll_room_on(c, size, origin->age)))
		refuse_poll(c, origin, MAX(size, lacked_size));
	else if (msg)
		conn_send(c, msg);
	else
		conn_send_bytes(c, buf_slice(&parcel->frame));
	if (is_poll)
		c->polls--;
	else
		conn_request_ended(c);
}

/** An answer on its way back to the shard whose connection asked, already encoded. */
struct answer {
	struct loop_item item;
	struct shard *to;
	struct node_origin origin;
	bool served;
	size_t lacked_size, charged;
	struct parcel parcel;
};

static void answer_run(struct loop_item *item, bool live)
{
	struct answer *a = container_of(item, struct answer, item);
	if (live) {
		leave_admission(a->to, &a->origin, a->served, a->parcel.frame.size);
		deliver_answer(a->to, &a->origin, NULL, &a->parcel, a->lacked_size);
	}
	budget_settle(&a->to->server->budget, BUDGET_REPLIES, &a->charged, 0);
	parcel_release(&a->parcel);
	free(a);
}

static void pack_answer(struct parcel *out, const struct msg *msg)
{
	enum kv_status status = parcel_pack(out, msg);
	if (status == KV_OK)
		return;
	const struct msg error = {.opcode = OP_ERROR, .reply = true, .id = msg->id, .result = {.status = status}};
	status = parcel_pack(out, &error);
	KV_ASSERT(status == KV_OK);
}

static void post_answer(struct shard *to, const struct node_origin *origin, const struct msg *msg,
			size_t lacked_size)
{
	struct answer *a = xcalloc(1, sizeof *a);
	a->item.run = answer_run;
	a->to = to;
	a->origin = *origin;
	a->served = is_served(origin, msg);
	a->lacked_size = lacked_size;
	pack_answer(&a->parcel, msg);
	a->charged = shard_charge_crossing(to, BUDGET_REPLIES, a->parcel.frame.size);
	loop_post(&to->loop, &a->item);
}

/** What the shard asked its core to tell is kept as the frame a client would get. */
static void keep_answer(struct shard *s, enum shard_told what, const struct msg *msg)
{
	CLEANUP(parcel_release) struct parcel parcel = {0};
	pack_answer(&parcel, msg);
	shard_tell(s, what, buf_slice(&parcel.frame));
}

/** The answer to something that the process asked itself: how things stand, or the outcome of its first request. */
static void take_own_answer(struct shard *s, const struct msg *msg)
{
	if (msg->opcode == OP_REPAIR || msg->opcode == OP_MOVE_LIST) {
		keep_answer(s, msg->opcode == OP_REPAIR ? SHARD_REPAIR : SHARD_MOVES, msg);
		return;
	}
	if (msg->id == 0)
		return;
	if (msg->opcode == OP_CATALOG_CHANGE)
		admin_reset_answered(s->server, &msg->result);
	else if (msg->result.status == KV_OK)
		log_info("request.done", L_STR("opcode", opcode_name(msg->opcode)));
	else
		server_fail(s->server, msg->result.status, msg->result.message);
}

uint32_t shard_catalog_version(const struct shard *s)
{
	const struct catalog *catalog = node_core_catalog(s->node.core);
	return catalog ? (uint32_t)catalog->version : 0;
}

/* A core answers its polls when the catalog changes, but one may have been on its way from another shard just then. */
static bool may_have_lost_grant(const struct shard *s, const struct node_origin *origin, const struct msg *msg)
{
	if (!opcode_has(origin->opcode, IS_POLL) || origin->catalog_version == shard_catalog_version(s))
		return false;
	const struct catalog *catalog = node_core_catalog(s->node.core);
	bool shows_keys = msg->opcode == OP_WAIT ? status_class(msg->result.status) == STATUS_DONE
						 : msg->result.item_count > 0;
	return catalog && catalog->auth_enabled && shows_keys;
}

/** False if a reply of SIZE bytes must not be copied now. Every read passes this, whatever has made its reply. */
static bool reply_has_room(const struct shard *s, const struct node_origin *origin, size_t size)
{
	if (size <= MAX(origin->room, MEMORY_TRIFLE_SIZE))
		return true;

	/* A poll does not queue for memory, so it must not yield to those who do. */
	if (opcode_has(origin->opcode, IS_POLL))
		return budget_allows(&s->server->budget, BUDGET_REPLIES);

	return workspace_fits(&s->server->budget, WORKSPACE_WORK, size);
}

struct msg shard_lack_reply(const struct node_origin *origin, size_t size)
{
	return (struct msg){.opcode = origin->opcode,
			    .reply = true,
			    .id = origin->id,
			    .result = {.status = KV_OVERLOADED,
				       .message = slice_str(ROOM_LACKING_TEXT),
				       .retry_after_ms = OVERLOAD_RETRY_MS,
				       .value_size = (uint32_t)MIN(size, (size_t)UINT32_MAX)}};
}

/** A transaction has keys on all shards, but its core has judged the quorums only by its own links. */
static bool is_wrongly_busy(const struct shard *s, const struct msg *msg)
{
	if (msg->opcode != OP_TXN || !msg->result.busy || msg->result.status == KV_OVERLOADED)
		return false;

	return shard_sibling_trouble(s).lacks_quorum;
}

/** What to tell the client of a request that has only run out of time behind others, if that is due to the load. Otherwise NULL. */
static const char *overload_text(const struct shard *s, const struct msg *msg)
{
	if (!opcode_has(msg->opcode, IS_OPERATION) || !msg->result.busy || msg->result.status == KV_OVERLOADED ||
	    !intake_is_overloaded(s))
		return NULL;

	return msg->result.in_doubt
		       ? "the write may have been applied, but the node is overloaded and could not confirm it in time; query its outcome, and slow down"
		       : "the node is overloaded and could not finish the request in time; slow down, or add nodes";
}

void shard_reply(struct shard *s, const struct node_origin *origin, const struct msg *msg)
{
	struct msg warning, replaced;
	if (is_wrongly_busy(s, msg)) {
		replaced = *msg;
		replaced.result.busy = false;
		shard_reply(s, origin, &replaced);
		return;
	}

	struct msg explained;
	const char *why = overload_text(s, msg);
	if (why) {
		explained = *msg;
		explained.result.message = slice_str(why);
		msg = &explained;
	}

	struct untyped_text text;
	bool has_result = opcode_body(msg->opcode, /* reply= */ true) == BODY_RESULT;
	size_t size = has_result ? result_size(&msg->result) : 0;
	if (origin->may_repeat && !reply_has_room(s, origin, size)) {
		replaced = shard_lack_reply(origin, size);
		shard_reply(s, origin, &replaced);
		return;
	}

	size_t lacked_size = has_result ? result_lacked_size(&msg->result) : 0;
	if (origin->untyped && untyped_replace(msg, &text, &replaced))
		msg = &replaced;
	if (origin->pass.backlog_ms > 0 && is_served(origin, msg)) {
		warning = *msg;
		warning.result.retry_after_ms = origin->pass.backlog_ms;
		msg = &warning;
	}
	if (may_have_lost_grant(s, origin, msg)) {
		warning = (struct msg){.opcode = msg->opcode, .reply = true, .id = msg->id};
		warning.result.status = KV_STALE;
		warning.result.message =
			slice_str("users or grants changed while the request waited; send it again");
		msg = &warning;
	}
	if (origin->conn == 0 && !origin->waiter) {
		take_own_answer(s, msg);
	} else if (origin->shard == s->index) {
		bool served = is_served(origin, msg);
		leave_admission(s, origin, served, size);
		deliver_answer(s, origin, msg, NULL, lacked_size);
	} else {
		post_answer(s->server->shards[origin->shard], origin, msg, lacked_size);
	}
}

static void on_reply(void *owner, const struct node_origin *origin, const struct msg *msg)
{
	unfold_reply(owner, origin, msg);
}

/** A message to another core of this node: taken as if a peer had sent it. One that cannot be encoded is lost. */
static void send_within(struct shard *s, const struct msg *msg)
{
	static const struct frame_limits limits = {
		.meta_max = META_SIZE_MAX, .meta_admin_max = META_SIZE_ADMIN_MAX, .value_max = PAGE_SIZE_MAX};
	CLEANUP(parcel_release) struct parcel parcel = {0};
	struct crossing about = {.from = node_core_index(s->node.core), .arrived_us = clock_mono_us()};
	if (parcel_pack(&parcel, msg) != KV_OK ||
	    frame_header_decode(parcel.frame.data, &limits, &about.header) != FRAME_OK)
		return;
	about.local = parcel.local;
	uint32_t to = dispatch_shard(msg, node_core_partitions(s->node.core), s->server->shard_count);
	struct slice meta = slice_of(parcel.frame.data + FRAME_HEADER_SIZE, about.header.meta_size);
	KV_ASSERT(to != s->index);
	cross(s, to, &about, meta, slice_of(meta.data + meta.size, about.header.value_size));
}

static void on_send(void *owner, node_id to, const struct msg *msg)
{
	struct shard *s = owner;
	if (to == node_core_index(s->node.core))
		send_within(s, msg);
	else
		peer_send(&s->peers, to, msg);
}

static void on_peer(void *owner, node_id index, struct slice address)
{
	peer_point(&((struct shard *)owner)->peers, index, address);
}

static void on_map_stored(void *owner, struct slice stored)
{
	struct shard *s = owner;
	for (uint32_t i = 0; i < s->server->shard_count; i++)
		shard_post_map(s->server->shards[i], stored);
}

static void on_save_map(void *owner, const struct map_desc *map)
{
	struct shard *s = owner;
	map_store_save(s->server->commit, &s->loop, map, on_map_stored, s);
}

static void on_catalog(void *owner, const struct catalog *catalog)
{
	struct shard *s = owner;
	for (uint32_t i = 0; i < s->server->shard_count; i++)
		shard_post_catalog(s->server->shards[i], catalog);
}

static void on_stop(void *owner, enum kv_status status, struct slice why)
{
	struct server *server = ((struct shard *)owner)->server;
	if (status == KV_OK)
		server_retire(server);
	else
		server_fail(server, status, why);
}

const struct node_events shard_node_events = {
	.send = on_send,
	.reply = on_reply,
	.peer = on_peer,
	.trace = shard_trace,
	.save_map = on_save_map,
	.catalog = on_catalog,
	.stop = on_stop,
};

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/request.h"

#include "collection/operand.h"
#include "proto/request_facts.h"
#include "proto/request_flags.h"
#include "replication/bucket/census.h"
#include "replication/bucket/overwrite.h"
#include "replication/bucket/policy.h"
#include "replication/catalog/archive_reports.h"
#include "replication/catalog/catalog_calls.h"
#include "replication/cluster/form.h"
#include "replication/cluster/membership.h"
#include "replication/cluster/move_status.h"
#include "replication/cluster/prediction.h"
#include "replication/core/actions.h"
#include "replication/core/room.h"
#include "replication/core/setback.h"
#include "replication/explain.h"
#include "replication/feed/feed.h"
#include "replication/gc/gc.h"
#include "replication/held/held.h"
#include "replication/held/held_gate.h"
#include "replication/held/held_store.h"
#include "replication/held/holder.h"
#include "replication/model/archive_rules.h"
#include "replication/model/deletion_list.h"
#include "replication/model/recent.h"
#include "replication/op/level.h"
#include "replication/op/local.h"
#include "replication/op/op_trace.h"
#include "replication/op/paxos/large_value.h"
#include "replication/op/paxos/op_delegate.h"
#include "replication/op/paxos/op_land.h"
#include "replication/op/paxos/op_rewrite.h"
#include "replication/op/reservation.h"
#include "replication/peers/detector.h"
#include "replication/peers/nearest.h"
#include "replication/peers/reply_clock.h"
#include "replication/range/range.h"
#include "replication/repair/repair.h"
#include "replication/replica/losers.h"
#include "replication/txn/admit.h"
#include "replication/txn/txn.h"
#include "schema/stored.h"

/** To the node FROM, or to CLIENT if that is NODE_NONE. */
static void answer_error(struct node_core *core, uint64_t client, node_id from, const struct msg *req,
			 usec_t arrived_us, enum kv_status status, const char *text)
{
	KV_ASSERT(opcode_is_client(req->opcode) && req->opcode != OP_MAP); /* whose answer is a result */
	struct msg *m = core_msg(core, req->opcode, req->id, /* reply= */ true);
	m->shard = req->shard;
	m->result.status = status;
	m->result.message = slice_str(text);
	m->result.retry_after_ms = status_class(status) == STATUS_RETRY ? OVERLOAD_RETRY_MS : 0;
	if (status == KV_STALE)
		m->result.defaults = policy_defaults(core, req->request.bucket);
	core->stats.ops_overloaded += status == KV_OVERLOADED;
	op_trace_refused(core, req, arrived_us, m);
	if (from == NODE_NONE)
		core_reply(core, client, m);
	else
		core_send(core, from, m);
}

/** The rules of conditions, fences, sums and retries, which only strong operations know. */
static enum kv_status check_strong(const struct msg *m, bool is_landing, const char **ret_text)
{
	const struct msg_request *r = &m->request;
	bool has_base = is_landing || r->local.derived; /* model/derived.h */
	bool conditional = ((r->has_expected || r->if_present) && !has_base) || r->has_expected_hash;
	bool changes = m->opcode == OP_ADD || m->opcode == OP_APPEND;
	bool only_strong = conditional || r->fence != 0 || opcode_has(m->opcode, IS_STRONG);
	if (only_strong && request_level(m) != LEVEL_STRONG)
		*ret_text = "conditions, fencing tokens, CAS, ADD, APPEND, UPDATE and OUTCOME need level strong";
	else if (conditional && m->opcode != OP_PUT && m->opcode != OP_CAS && m->opcode != OP_DEL &&
		 m->opcode != OP_UPDATE)
		*ret_text = "only PUT, CAS, DEL and UPDATE take conditions";
	else if (m->opcode == OP_CAS && !conditional)
		*ret_text = "CAS needs a condition: a version, a value's hash, absent or present";
	else if (changes && r->ttl_ms != 0)
		*ret_text = "ADD and APPEND keep the key's time to live and do not accept a new one";
	else if (r->fence != 0 && (m->opcode == OP_GET || op_is_page(m->opcode) || m->opcode == OP_OUTCOME))
		*ret_text = "only writes accept a fencing token";
	else if (m->opcode == OP_OUTCOME && request_id_is_none(r->rid))
		*ret_text = "OUTCOME needs the request id of the write";
	else
		return KV_OK;
	return KV_INVALID;
}

/** Who is told more than that a write may be seen must be told of what is durable. */
static enum kv_status check_no_sync(const struct msg *m, const char **ret_text)
{
	const struct msg_request *r = &m->request;
	bool puts = m->opcode == OP_PUT || m->opcode == OP_DEL;
	enum msg_level level = request_level(m);
	bool eventual = level == LEVEL_DEFAULT || level == LEVEL_EVENTUAL;
	if (!r->no_sync || (puts && eventual && r->session.size == 0))
		return KV_OK;
	*ret_text = "only eventual puts and deletes outside a session can be acknowledged before fsync";
	return KV_INVALID;
}

/** M asks for more than one reply. Only writes and defaults may ignore that. */
static enum kv_status check_replies(const struct msg *m, const char **ret_text)
{
	const struct msg_request *r = &m->request;
	KV_ASSERT(replies_are_several(r->replies));

	if (request_takes_replies(m) || r->replies_open || opcode_has(m->opcode, IS_WRITE))
		return KV_OK;

	if (r->level > LEVEL_EVENTUAL || r->available)
		*ret_text =
			"replies applies only to eventual reads, and this one has another level, perhaps from its "
			"bucket; name the level eventual, or omit replies";
	else
		*ret_text = "replies applies only to gets and to scans that are not raw; omit it";
	return KV_INVALID;
}

static enum kv_status check_update(const struct node_core *core, const struct msg *m, const char **ret_text)
{
	const struct msg_request *r = &m->request;
	*ret_text = write_update_flaw(r);
	if (*ret_text)
		return KV_INVALID;

	const struct slice operand = slice_of(r->value.data, r->value.size - r->update.match_size);
	if (r->update.action == UPDATE_COLLECTION && !core_knows_command(core, coll_operand_flags(operand))) {
		*ret_text = COMMAND_LEVEL_TEXT;
		return KV_UNSUPPORTED;
	}
	return KV_OK;
}

/** M, which has ACKS_ANY, is a client's. The replicas rely on what the node that forwards it has checked. */
static enum kv_status check_any(const struct msg *m, const char **ret_text)
{
	*ret_text = "only nodes may mark a request with acks=any as forwarded";
	return m->request.forwarded ? KV_INVALID : KV_OK;
}

/** A write that its holder hands over has passed the policy and the limits of its time (held/landing.h). So has a HOLD, on the Redis port. */
static enum kv_status check_landing(const struct node_core *core, const struct msg *m, const char **ret_text)
{
	*ret_text = "a standby takes no held writes";
	if (core->catalog->standby.active)
		return KV_REFUSED;
	enum kv_status status = level_check(&m->request, m->opcode, ret_text);
	return status == KV_OK ? check_strong(m, /* is_landing= */ true, ret_text) : status;
}

/** True if the value of M may be larger than limits.value_size. */
static bool may_exceed_limit(const struct node_core *core, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	enum stored_kind kind = stored_kind_of_key(r->bucket, r->key);
	if (kind == STORED_STAGING && write_action(m->opcode, r) == UPDATE_COLLECTION)
		return r->value.size <= (size_t)core->config.value_size_max + STAGING_SLACK_SIZE;
	return kind == STORED_DELETION_LIST || write_is_unlimited(r->key, r->type, r->value);
}

/** What is wrong with the request itself: KV_OK if nothing. */
static enum kv_status check_request(const struct node_core *core, const struct msg *m, const char **ret_text)
{
	const struct msg_request *r = &m->request;
	*ret_text = NULL;
	if (!opcode_has(m->opcode, IS_OPERATION)) {
		*ret_text = "this version does not support that operation; upgrade the node";
		return KV_UNSUPPORTED;
	}
	if (m->opcode == OP_REWRITE) {
		*ret_text = op_rewrite_flaw(r);
		return *ret_text ? KV_INVALID : KV_OK;
	}
	enum kv_status status = level_check(r, m->opcode, ret_text);
	if (status == KV_OK)
		status = check_strong(m, /* is_landing= */ false, ret_text);
	if (status == KV_OK)
		status = check_no_sync(m, ret_text);
	if (status == KV_OK && replies_are_several(r->replies))
		status = check_replies(m, ret_text);
	if (status == KV_OK && m->opcode == OP_UPDATE)
		status = check_update(core, m, ret_text);
	if (status != KV_OK)
		return status;
	if (op_is_page(m->opcode)) {
		*ret_text = "the partition number is out of range";
		return r->partition < core->map->desc.partitions ? KV_OK : KV_INVALID;
	}
	size_t compared = m->opcode == OP_UPDATE ? r->update.match_size : 0;
	if (coll_is_root(r->type, r->value) && m->opcode != OP_UPDATE && !core->catalog->standby.active) {
		*ret_text = "the value is not a collection in the plain format";
		return KV_INVALID;
	}
	if (!core_value_fits(core, r->bucket, r->type, slice_of(r->value.data, r->value.size - compared)) &&
	    !may_exceed_limit(core, m)) {
		*ret_text = "the value is larger than this node's limit (limits.value_size)";
		return KV_TOO_LARGE;
	}
	if (r->value.size > 0 && r->value_hash != 0 && r->value_hash != hash64(r->value)) {
		*ret_text = "the value does not match the checksum sent with it; send it again";
		return KV_CORRUPT;
	}
	const struct slice operand = slice_of(r->value.data, r->value.size - compared);
	enum update_action action = write_action(m->opcode, r);
	if (!core_allows_field_expiry(core) && write_needs_field_expiry(action, r->type, operand)) {
		*ret_text = FIELD_EXPIRY_LEVEL_TEXT;
		return KV_UNSUPPORTED;
	}
	return write_check_type(action, r->type, operand, ret_text);
}

/** Whether the core may take work on now. */
static enum kv_status check_state(struct node_core *core, const struct msg *m, const char **ret_text)
{
	bool needs_clock = request_level(m) == LEVEL_STRONG || (m->opcode != OP_GET && !op_is_page(m->opcode));
	if (!core->map) {
		*ret_text = "the node is not part of a cluster yet; run 'kvctl cluster init'";
		return KV_NOT_READY;
	}
	if (!core->catalog) {
		*ret_text = CATALOG_UNKNOWN_TEXT;
		return KV_NOT_READY;
	}
	if (core->held_store->loading) {
		*ret_text = "the node has just started and is looking for held writes; try again shortly";
		return KV_NOT_READY;
	}
	if (needs_clock && detector_clock_is_off(core)) {
		*ret_text = "this node's clock differs from the other nodes' by more than 500 ms; correct it (NTP) "
			    "or use another node";
		return KV_CLOCK;
	}
	bool setback = setback_wait_ms(core) > 0;
	if (COVER_IF(needs_clock && setback && m->opcode != OP_GET, setback_refuses)) {
		*ret_text = setback_text(core);
		return KV_CLOCK;
	}
	if (needs_clock && !setback && !core_is_ready(core)) {
		*ret_text = "the node has just started and is waiting for its clock; try again shortly";
		return KV_NOT_READY;
	}
	if (BUGGIFY(core, overloaded) || core->op_count >= core->config.ops_max ||
	    (m->request.forwarded &&
	     !request_has_room(core, /* room= */ 0, USE_OPERATION, m->request.value.size))) {
		*ret_text = "too many requests in flight on this node; slow down or use another node";
		return KV_OVERLOADED;
	}
	return KV_OK;
}

static void refuse(struct node_core *core, struct op *op, enum kv_status status, bool in_doubt, const char *text)
{
	op_fail(core, op, status, in_doubt, text);
	op_free(core, op);
}

static void make_request_id(struct node_core *core, struct op *op)
{
	if (!request_id_is_none(op->rid) || op->opcode == OP_GET || op_is_page(op->opcode))
		return;
	uint64_t client = hash_u64(core->config.boot_nonce + core->self);
	const struct request_id plain = {.client = client | 1, .seq = core_next_id(core)};
	op->rid = request_id_make(plain, OWNER_NODE, op->level == LEVEL_STRONG ? REQUEST_STRONG : REQUEST_WEAK);
	op->t0 = 0;
	op->retry = false;
}

/** A strong write is ordered above its client's t0, by which a retry tells how far back to look. */
static void start_strong(struct node_core *core, struct op *op, const struct msg *m)
{
	if (m->request.local.wishes & WISH_PATIENT)
		op->deadline_us += large_value_extra_us(core, op);

	core_observe(core, op->t0);
	if (op->t0 > core_clock(core))
		refuse(core, op, KV_CLOCK, /* in_doubt= */ op->retry,
		       "the client's estimate of the cluster clock is more than 500 ms ahead of this node's clock");
	else if (!op_delegate(core, op, m))
		op_direct_start(core, op);
}

/** Also starts OUTCOME. */
static void start_write(struct node_core *core, struct op *op, const struct msg *m)
{
	bool lacks_room = !write_may_shrink(&op->write) && op_lacks_room(core, op);
	const char *no_room = COVER_IF(lacks_room, write_lacks_room) ? op_no_room_text : NULL;
	make_request_id(core, op);
	if (opcode_has(op->opcode, IS_WRITE) && !page_key_is(blob_slice(op->key)) && !policy_is_any(m))
		policy_give_ttl(core, op->bucket, &op->write);
	if (no_room) {
		refuse(core, op, KV_NO_SPACE, /* in_doubt= */ op->retry || op->sent_before, no_room);
	} else if (op->level == LEVEL_STRONG) {
		start_strong(core, op, m);
	} else if (op->any.lands) {
		op_land_start(core, op, m);
	} else {
		op->class = &op_put_class;
		if (op_reserve(core, op, op_put_bytes(op)))
			op_put_start(core, op);
		else
			overwrite_start(core, op);
	}
}

/** Sends M on to a replica, unless another node has done so already. */
static void start_forward(struct node_core *core, struct op *op, const struct msg *m)
{
	op->class = &op_forward_class;
	if (m->request.forwarded)
		refuse(core, op, KV_STALE, /* in_doubt= */ false,
		       "this node is not a replica of the key; refresh the map");
	else
		op_forward_start(core, op, m);
}

static void start_get(struct node_core *core, struct op *op, const struct msg *m) { op_get_start(core, op); }

static void start_rewrite(struct node_core *core, struct op *op, const struct msg *m)
{
	op_rewrite_start(core, op);
}

static void start_scan(struct node_core *core, struct op *op, const struct msg *m)
{
	int position = row_position(&op->row, core->self);
	bool compares = m->request.level == LEVEL_STRONG || m->request.level == LEVEL_SESSION;
	if ((compares && !m->request.raw) || replies_are_several(op->read.replies)) {
		op->class = &range_class;
		range_start(core, op, m);
	} else if (m->request.raw || (position >= 0 && op->row.old & 1u << position)) {
		op_scan_start(core, op, m);
	} else {
		start_forward(core, op, m);
	}
}

static held_gate_fn take_from_client;

static bool waits_at_gate(struct node_core *core, const struct arrival *a, const struct msg *m)
{
	return (a->holders != 0 || a->asks_others) && held_gate_takes(core, a, m, take_from_client);
}

static void take_txn(struct node_core *core, const struct arrival *a, const struct msg *m)
{
	const char *text = NULL;
	enum kv_status status = check_state(core, m, &text);
	struct error err;
	if (status == KV_OK && (status = txn_admit(core, m, &err)) != KV_OK)
		text = actions_copy(core->out, err.message, strlen(err.message) + 1);
	if (status != KV_OK)
		answer_error(core, a->client, a->from, m, a->arrived_us, status, text);
	else if (!waits_at_gate(core, a, m))
		txn_start(core, a->client, a->from, m, a->arrived_us);
}

static void handle_wait(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	wait_asked(core, client, NODE_NONE, m, arrived_us);
}

static void handle_dismiss(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	const char *text = "DISMISS needs the version of an entry of the conflict ledger in `expected`";
	enum kv_status status = m->request.has_expected ? check_state(core, m, &text) : KV_INVALID;
	if (status == KV_OK)
		losers_dismiss(core, client, m);
	else
		answer_error(core, client, NODE_NONE, m, arrived_us, status, text);
}

static void handle_map(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	struct msg *reply = core_msg(core, OP_MAP, m->id, /* reply= */ true);
	reply->map.status = core->map ? KV_OK : KV_NOT_READY;
	reply->map.have_epoch = core_epoch(core);
	if (core->map && m->map.have_epoch < core->map->desc.epoch) {
		/* Tokens are short hashes; who sees one could make a text for it. */
		struct map_desc *told = actions_copy(core->out, &core->map->desc, sizeof *told);
		told->token_count = 0;
		told->catalog_change = slice_of(NULL, 0); /* it may hold a password hash */
		reply->map.map = told;
	}
	core_reply(core, client, reply);
}

static void handle_repair(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	struct msg *reply = repair_asked(core, m);
	if (reply->repair.status == KV_OK)
		gc_report(core, &reply->repair);
	core_reply(core, client, reply);
}

/** Unless it is about a transaction, a request is either served by its subsystem, or becomes an operation of `class`, which `start` takes over. */
static const struct handler {
	void (*serve)(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us);
	const struct op_class *class;
	void (*start)(struct node_core *core, struct op *op, const struct msg *m);
} handlers[OPCODE_PLACES] = {
	[PLACE_GET] = {.class = &op_get_class, .start = start_get},
	[PLACE_PUT] = {.class = &op_direct_class, .start = start_write},
	[PLACE_DEL] = {.class = &op_direct_class, .start = start_write},
	[PLACE_CAS] = {.class = &op_direct_class, .start = start_write},
	[PLACE_ADD] = {.class = &op_direct_class, .start = start_write},
	[PLACE_APPEND] = {.class = &op_direct_class, .start = start_write},
	[PLACE_UPDATE] = {.class = &op_direct_class, .start = start_write},
	[PLACE_OUTCOME] = {.class = &op_direct_class, .start = start_write},
	[PLACE_REWRITE] = {.class = &op_direct_class, .start = start_rewrite},
	[PLACE_LAND] = {.class = &op_direct_class, .start = op_land_start_merging},
	[PLACE_DISMISS] = {.serve = handle_dismiss},
	[PLACE_SCAN] = {.class = &op_scan_class, .start = start_scan},
	[PLACE_RANGE] = {.class = &range_class, .start = range_start},
	[PLACE_LEDGER] = {.class = &op_ledger_class, .start = op_ledger_start},
	[PLACE_WATCH] = {.serve = watch_asked},
	[PLACE_WAIT] = {.serve = handle_wait},
	[PLACE_MAP] = {.serve = handle_map},
	[PLACE_REPAIR] = {.serve = handle_repair},
	[PLACE_EXPLAIN] = {.serve = explain_asked},
	[PLACE_CLUSTER_INIT] = {.serve = form_start},
	[PLACE_CLUSTER_CHANGE] = {.serve = membership_change},
	[PLACE_CLUSTER_PLAN] = {.serve = membership_plan},
	[PLACE_CHANGE_PLAN] = {.serve = membership_plan},
	[PLACE_MOVE_LIST] = {.serve = move_status_list},
	[PLACE_CATALOG_CHANGE] = {.serve = catalog_calls_asked},
	[PLACE_CATALOG_LIST] = {.serve = catalog_calls_asked},
	[PLACE_ARCHIVE] = {.serve = archive_reports_asked},
	[PLACE_CENSUS] = {.serve = census_asked},
	[PLACE_BUCKET_USAGE] = {.serve = census_asked},
};

/**
 * True if a write is forwarded because this node's disk has stalled. Nothing of it has begun here, and it is never taken back, so it
 * has one coordinator like any other.
 */
static bool needs_stand_in(const struct node_core *core, const struct handler *handler, const struct op *op,
			   const struct msg *m)
{
	return handler->start == start_write && !m->request.forwarded &&
	       nearest_stand_in(core, &op->row, op->region) >= 0;
}

static void start_or_forward(struct node_core *core, struct op *op, const struct msg *m)
{
	const struct handler *handler = &handlers[opcode_place(m->opcode)];
	bool has_key = opcode_has(m->opcode, HAS_KEY);
	int own = has_key ? row_position(&op->row, core->self) : -1;
	bool belongs_elsewhere = has_key && (own < 0 || !(op->region & 1u << own));

	if (has_key && !(op->region & op->row.old))
		refuse(core, op, KV_UNAVAILABLE, /* in_doubt= */ false, local_absence_text(core, op));
	else if (belongs_elsewhere || COVER_IF(needs_stand_in(core, handler, op, m), stalled_forwards))
		start_forward(core, op, m);
	else
		handler->start(core, op, m);
}

/** The write gets its origin and its TTL before it is forwarded, because this node may have to hold it. */
static void start_any(struct node_core *core, struct op *op, const struct msg *m)
{
	struct msg fixed = *m;
	const char *text = NULL;
	make_request_id(core, op);
	enum kv_status status = held_prepare(core, op, &fixed.request, &text);
	if (status != KV_OK) {
		refuse(core, op, status, /* in_doubt= */ op->sent_before, text);
		return;
	}
	if (!op->any.was_held)
		policy_give_ttl(core, op->bucket, &op->write);
	if (m->request.local.derived)
		held_take_derived(core, op, &fixed.request);
	else
		start_or_forward(core, op, &fixed);
}

static void count_replies(struct node_core *core, const struct op *op)
{
	if (op->read.replies == REPLIES_MAJORITY)
		core->stats.reads_of_majority++;
	else if (op->read.replies == REPLIES_ALL)
		core->stats.reads_of_all++;
	else if (op->read.replies == REPLIES_LOCAL)
		core->stats.reads_of_region++;
}

static void start_operation(struct node_core *core, const struct arrival *a, struct op *op, const struct msg *m)
{
	if (a->from == NODE_NONE) {
		op_from_client(op, a->client);
		count_replies(core, op);
	} else {
		op_from_node(op, a->from, m);
	}
	if (a->shown)
		held_show(core, op, a->shown);
	else if (m->opcode == OP_GET && held_is_available(core, m))
		held_prepare_get(core, op);
	if (op_is_late(core, op))
		refuse(core, op, KV_DEADLINE, /* in_doubt= */ false,
		       "the deadline passed before the request was processed");
	else if (policy_is_any(m))
		start_any(core, op, m);
	else if (a->holders == 0 ||
		 !range_start_with_held(core, op, m, core->held_store->sums[op->partition].count))
		start_or_forward(core, op, m);
}

static void handle_operation(struct node_core *core, const struct arrival *a, const struct msg *m)
{
	const char *text = NULL;
	struct msg completed;
	bool is_landing = a->from != NODE_NONE && request_was_held(&m->request) && policy_is_any(m);
	is_landing |= m->opcode == OP_LAND || m->opcode == OP_HOLD;
	bool has_policy = core->catalog && opcode_has(m->opcode, IS_OPERATION) && !is_landing;
	enum kv_status status = has_policy ? policy_admit(core, &m, &completed, &text) : KV_OK;
	if (status == KV_OK)
		status = check_state(core, m, &text);
	if (status == KV_OK)
		status = is_landing ? check_landing(core, m, &text) : check_request(core, m, &text);
	if (status == KV_OK && m->request.acks == ACKS_ANY && a->from == NODE_NONE)
		status = check_any(m, &text);
	if (status == KV_OK && (acks_need_regions(m->request.acks) || m->request.replies == REPLIES_LOCAL))
		status = local_admit(core, &m, &completed, &text);
	if (status != KV_OK) {
		answer_error(core, a->client, a->from, m, a->arrived_us, status, text);
		return;
	}
	if (holder_takes(core, a, m) || waits_at_gate(core, a, m))
		return;
	struct op *op = op_new(core, handlers[opcode_place(m->opcode)].class, m, a->arrived_us);
	if (op)
		start_operation(core, a, op, m);
	else
		answer_error(core, a->client, a->from, m, a->arrived_us, KV_OVERLOADED,
			     "out of memory for the request");
}

/** Only nodes may read and write these. Listings leave them out. */
static bool names_txn_record(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	return opcode_is_client(m->opcode) && m->opcode != OP_MAP &&
	       stored_rules_of_key(r->bucket, m->opcode == OP_WATCH ? r->prefix : r->key)->show == SHOW_NEVER;
}

/** Every port's requests pass here. A core without a catalog refuses all writes anyway (check_state). */
static enum kv_status check_standby(const struct node_core *core, const struct msg *m, struct error *err)
{
	if (!core->catalog || core->catalog->standby.token == 0 || !request_writes(m))
		return KV_OK;
	return standby_admit(core->catalog, m->request.standby_token, err);
}

static void take_from_client(struct node_core *core, const struct arrival *a, const struct msg *m)
{
	const struct handler *handler = &handlers[opcode_place(m->opcode)];
	struct error err;
	core_observe(core, m->hlc);
	if (names_txn_record(m))
		answer_error(core, a->client, NODE_NONE, m, a->arrived_us, KV_REFUSED,
			     "the key is reserved for the record of a transaction");
	else if (check_standby(core, m, &err) != KV_OK)
		answer_error(core, a->client, NODE_NONE, m, a->arrived_us, err.status,
			     actions_copy(core->out, err.message, strlen(err.message) + 1));
	else if (handler->serve)
		handler->serve(core, a->client, m, a->arrived_us);
	else if (m->opcode == OP_TXN || m->opcode == OP_TXN_OUTCOME)
		take_txn(core, a, m);
	else
		handle_operation(core, a, m);
}

void request_from_client(struct node_core *core, const struct node_event *ev)
{
	uint64_t own = held_store_is_empty(core) ? 0 : UINT64_C(1) << core->config.shard;
	const struct arrival arrival = {.client = ev->request.client,
					.from = NODE_NONE,
					.arrived_us = ev->request.arrived_us,
					.holders = ev->holders | own,
					.asks_others = held_gate_knows_holders(core)};
	take_from_client(core, &arrival, ev->request.msg);
}

static bool take_forwarded(struct node_core *core, node_id from, const struct msg *m)
{
	if (m->id == 0)
		return false;
	if (!core->recent[from])
		core->recent[from] = xcalloc(1, sizeof *core->recent[from]);
	return recent_take(core->recent[from], m->id, m->shard);
}

void request_forwarded(struct node_core *core, node_id from, const struct msg *m, usec_t arrived_us)
{
	const struct arrival arrival = {.from = from, .arrived_us = arrived_us};
	if (!take_forwarded(core, from, m))
		return;
	if (m->opcode == OP_TXN)
		take_txn(core, &arrival, m);
	else
		handle_operation(core, &arrival, m);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/held.h"

#include "base/decimal.h"
#include "base/mutant.h"
#include "proto/request_facts.h"
#include "proto/request_flags.h"
#include "replication/bucket/policy.h"
#include "replication/bucket/quota.h"
#include "replication/core/actions.h"
#include "replication/held/held_gate.h"
#include "replication/held/held_store.h"
#include "replication/held/holder.h"
#include "replication/held/holder_write.h"
#include "replication/held/landing.h"
#include "replication/model/derived.h"
#include "replication/op/level.h"
#include "replication/op/reservation.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"
#include "replication/peers/reply_clock.h"
#include "replication/replica/ledger.h"
#include "replication/replica/losers.h"

/** A write on its way to the disk, and what the answer to its client needs. */
struct take {
	struct ilink link;
	struct held_use use;
	struct core_timer deadline;
	bool answered;
	struct blob *bytes;
	struct record rec; /* points into bytes */
	uint64_t client;
	enum msg_level level;
	struct version seen; /* by its session, with this write; none: it has no session */
	bool receipt_wanted, asked_available;
	bool in_doubt;                 /* an earlier try may take effect */
	bool replaces, replaces_value; /* an earlier held write, and one that has a value */
	bool wants_copy;               /* it has yet to read this node's copy, for the next field */
	uint32_t covered;              /* see held_entry */
	enum msg_hold hold;
	struct derivation derivation;
	usec_t read_us; /* its read began no earlier */
};

/* ---- the first try ---- */

/** Leaves at least half of the time for what follows if the replicas are silent. */
static void hurry(const struct node_core *core, struct op *op, usec_t extra_us)
{
	usec_t left_us = op->deadline_us - MIN(op->deadline_us, core->now.mono_us);
	usec_t try_us = core->config.replica_timeout_us + DEADLINE_TRIPS * distance_span_us(core) + extra_us;
	op->any.deadline_us = op->deadline_us;
	op->deadline_us = core->now.mono_us + MIN(try_us, left_us / 2);
}

enum kv_status held_prepare(struct node_core *core, struct op *op, struct msg_request *r, const char **ret_text)
{
	KV_ASSERT(op->acks == ACKS_ANY && !request_id_is_none(op->rid));
	struct version version;
	enum kv_status status = op_put_version(core, op, &version, ret_text);
	if (status != KV_OK)
		return status;
	r->t0 = op->t0 = version.hlc;
	r->rid = op->rid;
	op->any.origin = version_of_request(op->t0, op->rid);
	op->any.was_held = request_was_held(r);
	op->any.lands = op->any.was_held || op_may_meet_locks(core, op);
	op->any.may_hold = !op->remote;
	op->any.available = r->available && r->may_hold;
	op->any.merges = op->any.available && !op->session_wanted && core_merges(core, op->bucket);
	request_set_was_held(r, false);
	if (op->any.may_hold)
		hurry(core, op, request_extra_ms(r) * USEC_PER_MSEC);
	return KV_OK;
}

bool held_is_available(const struct node_core *core, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	if (!r->available || r->level != LEVEL_EVENTUAL || r->session.size > 0 || r->local.derived)
		return false;
	if (m->opcode == OP_GET)
		return !replies_are_several(request_replies(m)) && !r->local.skips_held &&
		       r->large != LARGE_PAGES && !core->catalog->standby.active;
	return r->may_hold && policy_is_any(m) && core_merges(core, r->bucket) && !core->catalog->standby.active;
}

void held_prepare_get(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->opcode == OP_GET);
	if (!isolation_has_quorum(core, op->partition) || MUTANT(mergestale))
		return;
	op->read.replies = REPLIES_MAJORITY;
	op->any.available = true;
	op->any.may_hold = !op->remote;
	if (op->any.may_hold)
		hurry(core, op, /* extra_us= */ 0);
}

void held_add_receipt(struct node_core *core, struct msg_result *result, enum msg_level level, bool available)
{
	const struct msg_receipt receipt = {.asked = level,
					    .available = available,
					    .achieved = level == LEVEL_DEFAULT ? LEVEL_EVENTUAL : level,
					    .version = result->version,
					    .epoch = core_epoch(core)};
	result->receipt = actions_copy(core->out, &receipt, sizeof receipt);
}

/** The answer to a request that wrote or read the held write with ORIGIN. */
static struct msg_result result_of(struct version origin)
{
	return (struct msg_result){.status = KV_OK, .held = true, .version = origin};
}

/* ---- holding ---- */

static void take_free(struct node_core *core, struct take *t)
{
	held_store_close(core, &t->use);
	timer_cancel(core, &t->deadline);
	ilist_remove(&t->link);
	blob_unref(t->bytes);
	free(t);
}

static void answer(struct node_core *core, struct take *t, const struct msg_result *result)
{
	struct msg *m = core_msg(core, t->rec.tombstone ? OP_DEL : OP_PUT, 0, /* reply= */ true);
	m->result = *result;
	if (!t->answered)
		core_reply(core, t->client, m);
	t->answered = true;
}

static void take_end(struct node_core *core, struct take *t, const struct msg_result *result)
{
	answer(core, t, result);
	take_free(core, t);
}

/** A write that the disk has already been given keeps its key open. */
static void on_deadline(struct node_core *core, struct core_timer *timer)
{
	struct take *t = container_of(timer, struct take, deadline);
	core->stats.ops_deadline++;
	core->stats.ops_in_doubt++;
	answer(core, t,
	       &(struct msg_result){
		       .status = KV_DEADLINE,
		       .in_doubt = true,
		       .version = t->rec.org,
		       .message = slice_str(
			       "neither the replicas of the key nor this node's disk responded in time")});
	if (!t->use.of->loaded)
		take_free(core, t);
}

static void on_durable(struct node_core *core, struct held_use *use)
{
	struct take *t = container_of(use, struct take, use);
	struct msg_result result = result_of(t->rec.org);
	if (t->receipt_wanted)
		held_add_receipt(core, &result, t->level, t->asked_available);
	if (!version_is_none(t->seen))
		result.session = level_token(core, use->of->bucket, blob_slice(use->of->key), t->seen);
	result.local.read_held = t->replaces;
	result.update.existed = t->replaces_value;
	core->stats.held_taken += !t->answered;
	take_end(core, t, &result);
}

static void set_write(struct take *t, const struct held_write *w)
{
	struct blob *bytes = held_row_encode(w);
	KV_ASSERT(bytes);
	blob_unref(t->bytes);
	t->bytes = bytes;
	record_reread(blob_slice(bytes), /* left_out= */ 0, &t->rec);
}

static held_use_fn on_opened;

static void on_copy(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct take *t = owner;
	struct blob *bytes = read->found ? blob_new(read->value) : NULL;
	struct record copy;
	if (bytes && record_decode(blob_slice(bytes), &copy) == KV_OK && !record_hidden(&copy, detector_time(core)))
		t->covered = held_store_quota_bytes(t->use.of, &copy);
	blob_unref(bytes);
	on_opened(core, &t->use);
}

/** Gives T the record that it derives from ROW. False if it has ended instead. A row that has come and gone leaves no other trace. */
static bool derive(struct node_core *core, struct take *t, const struct held_write *row)
{
	const struct held_key *k = t->use.of;
	usec_t removed_us = core->held_store->removed_us;
	bool has_quorum = t->hold != HOLD_REST && isolation_has_quorum(core, k->partition);
	bool has_changed = !derivation_is_current(&t->derivation, row);
	if (has_quorum || has_changed || (t->derivation.has_read && removed_us != 0 && removed_us >= t->read_us)) {
		take_end(core, t,
			 &(struct msg_result){.status = KV_CONDITION_FAILED,
					      .try_other = has_quorum,
					      .held = has_changed && k->bytes && !row->merges});
		return false;
	}
	const struct held_write w = derivation_make(&t->derivation, row, t->rec);
	set_write(t, &w);
	return true;
}

/** ROW is about to be replaced by T, which has read a later write from a replica. So ROW will not get to land. */
static void count_if_lost(struct node_core *core, const struct take *t, const struct held_write *row)
{
	const struct held_key *k = t->use.of;
	const struct derivation *d = &t->derivation;
	if (!row->derived || d->is_blind || d->found_held || held_base_stands(row->base, row->rec.org, d->origin))
		return;
	const struct disk_key key = {
		.partition = k->partition, .leaf = k->leaf, .bucket = k->bucket, .key = blob_slice(k->key)};
	core->stats.held_conflicts++;
	losers_keep(core, &key, &row->rec, row->base, d->origin, LEDGER_BASE_CHANGED);
}

/** Stores T unless ROW is later, or T only checks. */
static enum kv_status store(struct node_core *core, const struct take *t, const struct held_write *row,
			    const char **ret_text)
{
	struct held_key *k = t->use.of;
	struct held_entry e = {.count = 1, .covered = k->bytes ? k->entry.covered : t->covered};
	/* A derived write may yet lose, so it stands for no blind write after its base. */
	bool is_later = (t->hold != HOLD_NONE && !t->derivation.is_blind) ||
			version_less(row->derived ? row->base : row->rec.org, t->rec.org);
	if (!is_later)
		return KV_OK;
	bool is_whole = held_row_decode(blob_slice(t->bytes), &e.writes[0]);
	KV_ASSERT(is_whole);
	enum kv_status status = held_store_admit(core, k, &e, ret_text);
	if (status != KV_OK || t->hold == HOLD_CHECK)
		return status;
	if (t->hold != HOLD_NONE)
		count_if_lost(core, t, row);
	held_store_set(core, k, &e);
	return KV_OK;
}

/** A plain put or delete must not discard the delete in a merging write, so it becomes a part of that. */
static enum kv_status join_merging(struct node_core *core, const struct take *t, const char **ret_text)
{
	struct holder_answer answer;
	holder_write_blindly(core, t->use.of, /* copy= */ NULL, &t->rec, &answer);
	*ret_text = (const char *)answer.result.message.data;
	return answer.result.status;
}

static void on_opened(struct node_core *core, struct held_use *use)
{
	struct take *t = container_of(use, struct take, use);
	const struct held_write row = *held_store_write(use->of);
	const char *text = NULL;
	if (t->wants_copy) {
		const struct held_key *k = use->of;
		const struct disk_key key = {.table = DISK_DATA,
					     .partition = k->partition,
					     .leaf = k->leaf,
					     .bucket = k->bucket,
					     .key = blob_slice(k->key)};
		t->wants_copy = false;
		actions_hold(core->out, k->key);
		core_read(core, &key, on_copy, t);
		return;
	}
	if (t->hold != HOLD_NONE && !derive(core, t, &row))
		return;
	t->replaces = use->of->bytes != NULL;
	t->replaces_value = !record_hidden(&row.rec, detector_time(core));
	enum kv_status status = row.merges ? join_merging(core, t, &text) : store(core, t, &row, &text);
	if (status != KV_OK) {
		take_end(core, t,
			 &(struct msg_result){.status = status,
					      .in_doubt = t->in_doubt,
					      .version = t->in_doubt ? t->rec.org : VERSION_NONE,
					      .try_other = status == KV_UNAVAILABLE,
					      .message = slice_str(text)});
		return;
	}
	if (t->hold == HOLD_CHECK) {
		take_end(core, t, &(struct msg_result){.status = KV_OK});
		return;
	}
	held_store_sync(core, use, on_durable);
}

bool held_is_out_of_reach(enum kv_status status)
{
	return status == KV_UNAVAILABLE || status == KV_DEADLINE || status == KV_IN_DOUBT ||
	       status == KV_CONFLICT || status == KV_STALE || status == KV_NOT_READY || status == KV_CLOCK;
}

/** NULL when out of memory. */
static struct take *take_new(struct node_core *core, const struct op *op, bool in_doubt)
{
	const struct record rec = op_put_record(op, op->any.origin);
	struct blob *bytes = record_encode(&rec);
	if (!bytes)
		return NULL;
	struct take *t = xmalloc(sizeof *t);
	*t = (struct take){.bytes = bytes,
			   .client = op->client,
			   .level = op->level,
			   .seen = op->session_wanted ? version_max(op->session.seen, rec.org) : VERSION_NONE,
			   .receipt_wanted = op->receipt_wanted,
			   .asked_available = op->asked_available,
			   .in_doubt = in_doubt || op->sent_before};
	record_reread(blob_slice(bytes), /* left_out= */ 0, &t->rec);
	t->wants_copy = quota_is_set(core, op->bucket) && core_holds_whole(core, op->partition);
	ilist_push_back(&core->held_takes->list, &t->link);
	timer_set(core, &t->deadline, op->any.deadline_us, on_deadline);
	return t;
}

static bool hold(struct node_core *core, const struct op *op, bool in_doubt)
{
	struct take *t = take_new(core, op, in_doubt);
	if (t)
		held_store_open(core, &t->use, op->bucket, blob_slice(op->key), on_opened);
	return t != NULL;
}

void held_take_derived(struct node_core *core, struct op *op, const struct msg_request *r)
{
	KV_ASSERT(op->any.may_hold && r->hold != HOLD_NONE && !op->sent_before);
	struct take *t = take_new(core, op, /* in_doubt= */ false);
	op->any.may_hold = false;
	if (t) {
		usec_t ago_us = r->local.read_ms == UINT16_MAX ? USEC_NEVER : r->local.read_ms * USEC_PER_MSEC;
		op->answered = true; /* by T */
		core->op_count--;
		t->hold = r->hold;
		t->read_us = op->started_us - MIN(op->started_us, ago_us);
		t->derivation = (struct derivation){.has_read = r->has_expected,
						    .found_value = r->local.read_value,
						    .found_held = r->local.read_held,
						    .is_blind = r->local.is_blind,
						    .origin = r->expected};
		held_store_open(core, &t->use, op->bucket, blob_slice(op->key), on_opened);
	} else {
		op_fail(core, op, KV_OVERLOADED, /* in_doubt= */ false, "out of memory for the request");
	}
	op_free(core, op);
}

/* ---- reading ---- */

void held_show(struct node_core *core, struct op *op, struct blob *held)
{
	KV_ASSERT(op->opcode == OP_GET && op->level != LEVEL_STRONG && !op->any.shown);
	op->any.shown = blob_ref(held);
	hurry(core, op, /* extra_us= */ 0);
}

static void push_as_repair(struct node_core *core, const struct op *op, const struct record *rec)
{
	actions_hold(core->out, op->key);
	for (uint32_t i = 0; i < op->row.count; i++) {
		struct msg *m = core_msg(core, OP_PUSH, core_next_id(core), /* reply= */ false);
		m->replica = (struct msg_replica){.partition = op->partition,
						  .bucket = op->bucket,
						  .key = blob_slice(op->key),
						  .record = *rec};
		m->epoch = m->replica.read_epoch = op->row.config_epoch;
		core_send(core, op->row.nodes[i], m);
	}
}

void held_fill_read(const struct node_core *core, const struct record *rec, bool no_value,
		    struct msg_result *result)
{
	result->version = rec->org;
	result->status = record_hidden(rec, detector_time(core)) ? KV_NOT_FOUND : KV_OK;
	if (result->status != KV_OK)
		return;
	result->type = rec->type;
	result->expires_ms = rec->expires_ms;
	if (no_value) {
		result->value_size = rec->value_size;
	} else {
		result->value = rec->value;
		result->value_hash = rec->value_hash;
	}
}

/** Only the answer changes. As the read's best record, the held write would repair replicas, and could replace a lock. */
static void overlay(struct node_core *core, const struct op *op, struct msg_result *result)
{
	struct held_write w;
	bool is_whole = held_row_decode(blob_slice(op->any.shown), &w);
	KV_ASSERT(is_whole);
	const struct record rec = w.rec;
	if ((result->status == KV_OK || result->status == KV_NOT_FOUND) &&
	    version_at_most(rec.org, result->version))
		return;
	actions_hold(core->out, op->any.shown);
	if (MUTANT(heldrepair))
		push_as_repair(core, op, &rec);
	*result = result_of(rec.org);
	if (op->receipt_wanted)
		held_add_receipt(core, result, op->session_wanted ? LEVEL_SESSION : op->level, op->asked_available);
	/* Replicas compare the origin of a request with their origin, so none meets this token with an older value. */
	if (op->session_wanted)
		result->session = level_token(core, op->bucket, blob_slice(op->key),
					      MUTANT(heldtoken) ? op->session.seen : rec.org);
	held_fill_read(core, &rec, op->read.no_value, result);
}

bool held_answering(struct node_core *core, const struct op *op, struct msg *m)
{
	if (op->any.may_hold && !held_is_out_of_reach(m->result.status))
		return false;
	if (op->any.may_hold && op->opcode != OP_GET && !op->any.merges)
		return hold(core, op, m->result.in_doubt);
	if (op->any.may_hold) {
		holder_take_over(core, op, m->result.in_doubt);
		return true;
	}
	overlay(core, op, &m->result);
	if (m->result.held)
		m->value_in = op->any.shown;
	return false;
}

/* ---- life ---- */

void held_init(struct node_core *core)
{
	ilist_init(&core->held_takes->list);
	held_store_init(core);
	landings_init(core);
	held_gate_init(core);
	holder_init(core);
}

void held_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->held_takes->list));)
		take_free(core, container_of(link, struct take, link));
	holder_release(core);
	held_gate_release(core);
	landings_release(core);
	held_store_release(core);
}

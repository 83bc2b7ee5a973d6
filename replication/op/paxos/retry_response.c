/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/retry_response.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/model/intent.h"
#include "replication/op/paxos/packed_reply.h"
#include "replication/op/paxos/turn.h"
#include "replication/replica/replica_limits.h"
#include "resp/resp_reply.h"

struct retry_response_note {
	struct retry_response_note *next;
	struct version attempt;
	enum kv_status status;
	const char *text;
	struct msg_update_result update;
	struct blob *value;
	usec_t kept_us;  /* when the core took it over */
	bool is_omitted; /* retry_response_is_omitted holds for its attempt */

	/* What a refusal was judged on. */
	struct version found; /* none: the key was absent */
	uint64_t value_hash, expires_ms;
	enum value_type type;
};

/** The record that the response to C describes, or NULL. */
static const struct record *found_by(const struct node_core *core, const struct op *op,
				     const struct write_effect *c)
{
	if (c->status == KV_OK || op_judge(core, op) == SIGHT_HIDDEN)
		return NULL;
	return &op->best.rec;
}

static bool returns_found_value(const struct op *op) { return op->write.update.action != UPDATE_COLLECTION; }

#define UNCHANGED_REPLY ":0\r\n"

/** OUTCOME does not know the kind of its write, and a sum can have any tag. A hash of the request ID tells the two apart. */
static uint64_t unchanged_result(struct request_id rid)
{
	uint64_t hash = hash_u64(hash_u64(rid.client) ^ rid.seq);
	return (uint64_t)PACKED_UNCHANGED << PACKED_TAG_SHIFT | hash >> (64 - PACKED_TAG_SHIFT);
}

bool retry_response_is_unchanged(const struct op *op, uint64_t result)
{
	bool may_be_command = op->opcode == OP_OUTCOME || op->write.update.action == UPDATE_COLLECTION;
	return may_be_command && result == unchanged_result(op->rid);
}

/** True if C returns a reply or a float that was too long to go into its result as it is. */
static bool omits_reply(const struct op *op, const struct write_effect *c)
{
	enum update_action action = op->write.update.action;
	return op->opcode == OP_UPDATE && (action == UPDATE_COLLECTION || action == UPDATE_INCR_FLOAT) &&
	       c->result >> PACKED_TAG_SHIFT == PACKED_OMITTED;
}

bool retry_response_is_omitted(const struct op *op, uint64_t result)
{
	const struct msg_update *u = &op->write.update;
	bool returns_bytes = u->want_old || u->action == UPDATE_COLLECTION || u->action == UPDATE_INCR_FLOAT;
	return op->opcode == OP_UPDATE && returns_bytes && result >> PACKED_TAG_SHIFT == PACKED_OMITTED;
}

uint64_t retry_response_combined(const struct op *op, uint64_t result, uint32_t later)
{
	return retry_response_is_omitted(op, result) ? result | later : result;
}

struct version retry_response_ballot(struct version attempt, uint64_t result)
{
	KV_ASSERT(result >> PACKED_TAG_SHIFT == PACKED_OMITTED);
	return (struct version){.hlc = attempt.hlc + (uint8_t)result, .id = attempt.id};
}

uint64_t retry_response_stored(const struct node_core *core, const struct op *op, const struct write_effect *c)
{
	uint64_t packed;
	if (omits_reply(op, c) && packed_reply_encode(write_returned(c), &packed))
		return packed;

	if (c->result != RESULT_FAILED)
		return c->result;

	bool replies_zero = op->write.update.action == UPDATE_COLLECTION &&
			    slice_equal(blob_slice(c->reply), slice_str(UNCHANGED_REPLY));
	return replies_zero ? unchanged_result(op->rid) : RESULT_FAILED;
}

void retry_response_note(struct node_core *core, struct op *op, const struct write_effect *c)
{
	KV_ASSERT(retry_response_covers(op, c->result));
	const struct record *found = found_by(core, op, c);
	bool has_value = found && found->has_value && returns_found_value(op);
	struct blob *value = blob_new(has_value ? found->value : write_returned(c));
	if (!value)
		return; /* as if another coordinator had made the attempt */
	struct retry_response_note *note = xmalloc(sizeof *note);
	*note = (struct retry_response_note){
		.next = op->paxos.notes,
		.attempt = op->version,
		.status = c->status,
		.text = c->text,
		.update = c->update,
		.value = value,
		.is_omitted = retry_response_is_omitted(op, retry_response_stored(core, op, c))};
	if (found) {
		note->found = found->org;
		note->value_hash = found->value_hash;
		note->expires_ms = found->expires_ms;
		note->type = found->type;
	}

	op->paxos.notes = note;
	core->op_bytes += value->size;
}

void retry_response_release(struct node_core *core, struct op *op)
{
	while (op->paxos.notes) {
		struct retry_response_note *note = op->paxos.notes;
		op->paxos.notes = note->next;
		core->op_bytes -= note->value->size;
		blob_unref(note->value);
		free(note);
	}
}

void retry_response_keep(struct node_core *core, struct op *op)
{
	if (!op->paxos.notes || write_is_recoverable(&op->write))
		return;

	struct kept_responses *kept = &core->turns->responses;
	while (op->paxos.notes) {
		struct retry_response_note *note = op->paxos.notes;
		op->paxos.notes = TAKE_PTR(note->next);
		core->op_bytes -= note->value->size;

		note->kept_us = core->now.mono_us;
		if (kept->first)
			kept->last->next = note;
		else
			kept->first = note;
		kept->last = note;
		kept->count++;
		kept->bytes += note->value->size;
	}
	retry_responses_sweep(kept, core->now.mono_us);
}

void retry_responses_sweep(struct kept_responses *kept, usec_t now_us)
{
	while (kept->first) {
		struct retry_response_note *note = kept->first;
		bool fits = kept->count <= KEPT_RESPONSES_MAX && kept->bytes <= KEPT_RESPONSES_SIZE;
		if (fits && now_us < note->kept_us + MEM_AGE_US)
			return;

		kept->first = note->next;
		kept->count--;
		kept->bytes -= note->value->size;
		blob_unref(note->value);
		free(note);
	}
	KV_ASSERT(kept->count == 0 && kept->bytes == 0);
}

static const struct retry_response_note *find_note(const struct retry_response_note *note, struct version attempt)
{
	while (note && !version_equal(note->attempt, attempt))
		note = note->next;
	return note;
}

struct blob *retry_response_to_store(const struct op *op)
{
	/* Without the time of its first try, a request cannot be retried. */
	if (op->t0 == 0 || MUTANT(portlost))
		return NULL;

	const struct retry_response_note *note = find_note(op->paxos.notes, op->version);
	return note && note->is_omitted ? note->value : NULL;
}

bool retry_response_is_missing(const struct node_core *core, const struct op *op, struct version attempt,
			       uint64_t result)
{
	if (!retry_response_is_omitted(op, result) || version_equal(op->paxos.sought, attempt))
		return false;
	return !find_note(op->paxos.notes, attempt) && !find_note(core->turns->responses.first, attempt);
}

void retry_response_recalled(struct node_core *core, struct op *op, struct version attempt,
			     const struct slice *value)
{
	if (!value) {
		op->paxos.sought = attempt;
		return;
	}

	struct blob *copy = blob_new(*value);
	if (!copy)
		return; /* it will be sought again */

	struct retry_response_note *note = xmalloc(sizeof *note);
	*note = (struct retry_response_note){.next = op->paxos.notes,
					     .attempt = attempt,
					     .status = KV_OK,
					     .update.existed = update_can_return_old(op->write.update.action),
					     .value = copy};
	op->paxos.notes = note;
	core->op_bytes += copy->size;
}

static void set_value(struct msg *m, struct slice value)
{
	m->result.value = value;
	m->result.value_hash = hash64(value);
}

static bool from_notes(struct node_core *core, const struct op *op, struct version attempt, struct msg *m)
{
	const struct retry_response_note *note = find_note(op->paxos.notes, attempt);
	if (!note)
		note = find_note(core->turns->responses.first, attempt);
	if (!note)
		return false;
	m->result.status = note->status;
	m->result.update = note->update;
	if (note->text)
		m->result.message = slice_str(note->text);
	if (note->value->size > 0 || (op->write.update.want_old && note->update.existed)) {
		core_lend_value(core, m, note->value);
		set_value(m, blob_slice(note->value));
	}
	if (note->status == KV_OK)
		return true;

	m->result.version = note->found;
	if (returns_found_value(op)) {
		m->result.value_hash = note->value_hash;
		m->result.expires_ms = note->expires_ms;
		m->result.type = note->type;
	}
	return true;
}

void retry_response_restore(struct node_core *core, const struct op *op, struct msg *m)
{
	if (op->opcode == OP_UPDATE && m->result.status == KV_OK && m->result.update.lost)
		from_notes(core, op, m->result.version, m);
}

/** Takes the value from the greatest record, if ATTEMPT wrote it. */
static void from_record(struct node_core *core, const struct op *op, struct version attempt, struct msg *m)
{
	const struct record committed = record_committed(&op->best.rec), *rec = &committed;
	m->result.update.lost = !rec->has_value || !version_equal(rec->org, attempt);
	if (m->result.update.lost)
		return;
	core_lend_value(core, m, op->best.value);
	set_value(m, rec->value);
}

static void from_number(struct node_core *core, uint64_t result, struct msg *m)
{
	char text[WRITE_NUMBER_SIZE];
	set_value(m, actions_copy_slice(core->out, write_number((int64_t)result, text)));
}

static void from_packed(struct node_core *core, const struct op *op, struct version attempt, uint64_t result,
			struct msg *m)
{
	enum update_action action = op->write.update.action;
	uint64_t tag = result >> PACKED_TAG_SHIFT;
	m->result.update.existed = update_can_return_old(action) && tag != PACKED_ABSENT;
	if (tag == PACKED_ABSENT || (update_can_return_old(action) && !op->write.update.want_old))
		return;

	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	if (tag >= PACKED_INLINE && tag <= PACKED_INLINE + PACKED_SIZE_MAX) {
		uint8_t bytes[sizeof result];
		store_le64(bytes, result);
		set_value(m, actions_copy_slice(core->out, slice_of(bytes, tag - PACKED_INLINE)));
	} else if (tag == PACKED_INTEGER) {
		resp_reply_integer(&reply, (int64_t)(result << (64 - PACKED_TAG_SHIFT)) >> (64 - PACKED_TAG_SHIFT));
		set_value(m, actions_copy_slice(core->out, buf_slice(&reply)));
	} else if (packed_reply_decode(result, &reply)) {
		set_value(m, actions_copy_slice(core->out, buf_slice(&reply)));
	} else if (action == UPDATE_KEEP || action == UPDATE_INCR_FLOAT) {
		from_record(core, op, attempt, m);
	} else {
		m->result.update.lost = true;
	}
}

/** True if a refusal of W without a version would say that the key is absent. Its client may not know that a node has retried W. */
static bool refusal_shows_record(const struct write *w)
{
	bool compares =
		w->condition.has_expected || w->condition.has_hash || w->update.if_match || w->update.if_ttl;
	return compares || w->update.want_old;
}

void retry_response_fill(struct node_core *core, const struct op *op, struct version attempt, uint64_t result,
			 struct msg *m)
{
	KV_ASSERT(retry_response_covers(op, result));
	enum update_action action = op->write.update.action;
	if (from_notes(core, op, attempt, m) || op->opcode != OP_UPDATE)
		return;
	if (result == RESULT_FAILED || result == RESULT_CANCELLED) {
		bool only_reason = result == RESULT_FAILED && update_can_return_old(action) && op->write.fence == 0;
		m->result.update.refusal = only_reason ? REFUSAL_CONDITION : REFUSAL_UNKNOWN;
		m->result.update.lost = refusal_shows_record(&op->write);
	} else if (retry_response_is_unchanged(op, result)) {
		m->result.update.refusal = REFUSAL_CONDITION;
		set_value(m, slice_str(UNCHANGED_REPLY));
	} else if (action == UPDATE_INCR && result == write_pack_sum(INT64_MIN)) {
		from_record(core, op, attempt, m);
	} else if (action == UPDATE_INCR || action == UPDATE_APPEND || action == UPDATE_SPLICE) {
		from_number(core, result, m);
	} else {
		from_packed(core, op, attempt, result, m);
	}
}

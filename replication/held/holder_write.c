/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/holder_write.h"

#include "base/mutant.h"
#include "collection/field_expiry.h"
#include "collection/operand.h"
#include "replication/bucket/policy.h"
#include "replication/held/held.h"
#include "replication/model/held_coalescing.h"
#include "replication/model/life.h"
#include "replication/op/paxos/in_doubt_changes.h"
#include "replication/peers/detector.h"
#include "replication/replica/slot.h"

/** The key while one request works on it. */
struct holder_key {
	struct node_core *core;
	struct held_key *k;
	const struct record *copy;  /* may be NULL */
	const struct record *shown; /* NULL: nothing is known of the key */
	struct held_value value;    /* of that, now */
	struct holder_answer *answer;
};

static struct holder_key key_of(struct node_core *core, struct held_key *k, const struct record *copy,
				struct holder_answer *answer)
{
	KV_ASSERT(!(copy && k->bytes));
	struct holder_key key = {core, k, copy, k->bytes ? &held_store_write(k)->rec : copy, .answer = answer};
	if (key.shown && !record_hidden(key.shown, detector_time(core)))
		key.value = held_value_of(key.shown);
	*answer = (struct holder_answer){0};
	return key;
}

static void refuse(const struct holder_key *key, enum kv_status status, const char *text)
{
	key->answer->result = (struct msg_result){.status = status, .message = slice_str(text)};
}

static void refuse_unknown(const struct holder_key *key)
{
	refuse(key, KV_UNAVAILABLE,
	       "no replica of the key is in reach, so it takes only a plain put or delete; start one "
	       "of the nodes that 'kvctl explain KEY' lists");
}

static void return_value(const struct holder_key *key, struct slice value)
{
	struct holder_answer *a = key->answer;
	a->bytes = blob_new(value);
	KV_ASSERT(a->bytes);
	a->result.value = blob_slice(a->bytes);
	a->result.value_hash = value.size > 0 || a->result.value_hash != 0 ? hash64(value) : 0;
}

/* ---- Holding ---- */

static struct held_coalescing_context context_of(const struct holder_key *key)
{
	struct node_core *core = key->core;
	struct held_coalescing_context context = {.copy = key->copy};
	if (core_holds_whole(core, key->k->partition))
		context.seal = slots_floors(core->slots, key->k->partition)->seal.hlc;
	return context;
}

/** The doubt about the copy on which the key's held writes build, or NULL. */
static const struct doubt *doubt_about(const struct holder_key *key)
{
	const struct held_entry *e = &key->k->entry;
	if (key->copy)
		return doubt_find(key->core, key->copy->org);

	/* Nothing of that copy is left. */
	if (held_coalescing_replaced_at(e) != 0)
		return NULL;

	return doubt_find(key->core, e->writes[0].base);
}

/** Holds CHANGE, which leaves V at the time of ORIGIN. ONLY_CHECKS: it holds nothing. */
static void hold(const struct holder_key *key, const struct held_change *change, const struct held_value *v,
		 struct version origin, bool only_checks)
{
	struct node_core *core = key->core;
	CLEANUP(held_coalescing_room_release) struct held_coalescing_room room = {0};
	CLEANUP(buf_release) struct buf repeated = BUF_INIT;
	struct held_entry e = key->k->entry;
	struct record rec = {.org = origin,
			     .tombstone = !v->exists,
			     .has_value = v->exists,
			     .type = v->type,
			     .value = v->bytes,
			     .value_size = (uint32_t)v->bytes.size,
			     .value_hash = v->exists ? hash64(v->bytes) : 0,
			     .expires_ms = v->expires_ms};
	if (!core_fresh_version(core, &rec.ver)) {
		refuse(key, KV_NOT_READY, op_no_clock_text);
		return;
	}
	rec.ver.hlc = MAX(rec.ver.hlc, held_store_write(key->k)->rec.ver.hlc + 1);
	rec.ver.id = hash64(slice_of(&core->config.node, sizeof core->config.node)) & ~(uint64_t)LIFE_MARK_LOST;

	struct held_coalescing_context context = context_of(key);
	struct held_change own = *change;
	const struct doubt *doubt = doubt_about(key);
	if (doubt) {
		own = held_change_repeat(change, &doubt->change, v, &repeated);
		context.has_unsure_ttl = doubt->adds_ttl;
	}

	held_coalescing_add(&e, &context, &own, &rec, &room);
	if (key->copy && key->value.exists)
		e.covered = held_store_quota_bytes(key->k, key->copy);

	const struct held_write *w = held_entry_last(&e);
	const char *text =
		"the key has no quorum, and its value is too large to be held with its changes; try again later";
	enum kv_status status = held_write_body_size(w) > VALUE_SIZE_MAX
					? KV_UNAVAILABLE
					: held_store_admit(core, key->k, &e, &text);
	if (status != KV_OK) {
		refuse(key, status, text);
	} else if (!only_checks) {
		key->answer->result.version = w->rec.org;
		key->answer->result.held = key->answer->has_written = true;
		held_store_set(core, key->k, &e);
	}
}

/** The origin of the write R, which follows all that the key shows. It leaves room for a delete just before it. */
static struct version origin_after(const struct holder_key *key, const struct msg_request *r)
{
	hlc_t shown = key->shown ? MAX(key->shown->org.hlc, life_of(key->shown).born) : 0;
	return version_of_request(MAX(MAX(r->t0, detector_time(key->core)), shown + 2), r->rid);
}

/* ---- The kinds of requests ---- */

void holder_write_blindly(struct node_core *core, struct held_key *k, const struct record *copy,
			  const struct record *rec, struct holder_answer *ret)
{
	const struct holder_key key = key_of(core, k, copy, ret);
	const struct held_value v = held_value_of(rec);
	const struct held_change change = held_change_of(HELD_BLIND, /* call= */ NULL, &key.value, &v, &BUF_INIT);

	ret->result = (struct msg_result){
		.held = true, .version = rec->org, .update.existed = key.value.exists || !key.shown};
	if (rec->org.hlc <= core_ago(core, core->config.gc_grace_ms))
		refuse(&key, KV_INVALID, op_sealed_text);
	else if (!held_coalescing_is_obsolete(&k->entry, rec))
		hold(&key, &change, &v, rec->org, /* only_checks= */ false);
}

/**
 * The other keys of a block are held already, so W must be too, although its key has changed since the check. A put or delete
 * has simply followed it, and with anything else it merges.
 */
static void hold_on_changed(const struct holder_key *key, const struct held_write *w, const struct msg_request *r)
{
	CLEANUP(held_replay_release) struct held_replay replay = {0};
	const struct held_value ours = held_value_of(&w->rec);
	struct held_change change = w->change;

	if (held_coalescing_replaced_at(&key->k->entry) > w->base.hlc) {
		key->answer->result = (struct msg_result){.held = true, .version = key->shown->org};
		return;
	}

	held_change_replay(&change, &ours, &key->value, HELD_AFTER_THEIRS, hlc_ms(w->rec.ver.hlc),
			   key->core->config.value_size_max, &replay);
	change.notes = buf_slice(&replay.notes);

	/* The block is the later write, so an expiry that it has chosen applies. */
	bool takes_our_expiry = !key->value.exists || (change.flags & HELD_TOUCHES);
	if (takes_our_expiry && ours.exists && replay.value.exists)
		replay.value.expires_ms = ours.expires_ms;

	if (replay.lost || (change.flags & ~HELD_TOUCHES) || coll_has_expiry(replay.value.type, replay.value.bytes))
		refuse(key, KV_CONFLICT,
		       "the keys have no quorum, and one of them changed while the others were being held");
	else
		hold(key, &change, &replay.value, origin_after(key, r), /* only_checks= */ false);
}

static void serve_hold(const struct holder_key *key, const struct msg_request *r)
{
	struct held_write w;
	if (!held_write_take(r->head, r->value, &w)) {
		refuse(key, KV_INVALID, HELD_MALFORMED_TEXT);
		return;
	}
	const struct held_value v = held_value_of(&w.rec);
	bool is_current = key->value.exists ? w.read == HELD_READ_VALUE && version_equal(key->shown->org, w.base)
					    : w.read == HELD_READ_ABSENT;
	if (w.read != HELD_READ_NOTHING && !key->shown)
		refuse_unknown(key);
	else if (w.read == HELD_READ_NOTHING || is_current || MUTANT(derivenocheck))
		hold(key, &w.change, &v, origin_after(key, r), r->hold == HOLD_CHECK);
	else if (r->hold == HOLD_REST)
		hold_on_changed(key, &w, r);
	else
		refuse(key, KV_CONDITION_FAILED, "the key has changed since it was read");
}

static void serve_get(const struct holder_key *key, bool no_value)
{
	struct msg_result *result = &key->answer->result;
	held_fill_read(key->core, key->shown, no_value, result);
	result->held = key->k->bytes != NULL;
	return_value(key, result->value);
}

/** Answers as update_answer_failed and op_answer_written do. */
static void answer_update(const struct holder_key *key, const struct write *w, const struct write_effect *e)
{
	struct msg_result *result = &key->answer->result;
	if (e->status != KV_OK && w->update.action != UPDATE_COLLECTION && key->value.exists)
		serve_get(key, /* no_value= */ false);
	else
		return_value(key, write_returned(e));
	result->status = e->status;
	result->message = slice_str(e->text ? e->text : "");
	result->update = e->update;
	result->version = key->value.exists ? key->shown->org : VERSION_NONE;
}

static void serve_update(const struct holder_key *key, const struct write *w, const struct msg_request *r)
{
	CLEANUP(buf_release) struct buf notes = BUF_INIT;
	CLEANUP(write_effect_release) struct write_effect e = {0};
	const struct write_context context = {.now_ms = hlc_ms(detector_time(key->core)),
					      .value_size_max = key->core->config.value_size_max};
	uint32_t flags = write_command_flags(w);
	if (!held_value_merges(key->value.type, key->value.bytes) || (flags & COLL_FIELD_EXPIRY)) {
		refuse(key, KV_UNAVAILABLE, held_unfit_text(key->value.type, key->value.bytes, flags));
		return;
	}
	if (!write_apply(w, key->value.exists ? key->shown : NULL, &context, &e)) {
		refuse(key, KV_OVERLOADED, "out of memory for the new value");
		return;
	}
	answer_update(key, w, &e);
	struct coll_call call = {0};
	CLEANUP(free_ptr)
	struct slice *argv =
		w->update.action == UPDATE_COLLECTION ? coll_operand_decode(blob_slice(w->value), &call) : NULL;
	const struct coll_call *command = argv ? &call : NULL;

	/* A command that has changed nothing here may still change what the others have. */
	bool repeats = e.status == KV_CONDITION_FAILED && held_call_sets_field(command, &key->value) &&
		       resp_failure_decode(write_returned(&e), NULL) == FAILURE_NONE;
	if (e.status != KV_OK && !repeats)
		return;

	struct held_value v = {0};
	if (repeats)
		v = key->value;
	else if (!e.tombstone)
		v = (struct held_value){true, e.type, blob_slice(e.value), e.expires_ms};
	const struct held_change change =
		held_change_of(held_action_of(w->update.action, flags), command, &key->value, &v, &notes);
	if (held_value_merges(v.type, v.bytes))
		hold(key, &change, &v, origin_after(key, r), /* only_checks= */ false);
	else
		refuse(key, KV_UNAVAILABLE, held_unfit_text(v.type, v.bytes, flags));
}

static void serve_write(const struct holder_key *key, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	struct blob *operand = blob_new(r->value);
	struct write w;
	struct record rec;
	KV_ASSERT(operand);
	write_init(&w, m->opcode, r, operand);
	policy_give_ttl(key->core, r->bucket, &w);
	if (policy_is_any(m)) {
		write_blindly(&w, r->value_hash, version_of_request(r->t0, r->rid), &rec);
		holder_write_blindly(key->core, key->k, key->copy, &rec, key->answer);
	} else {
		serve_update(key, &w, r);
	}
	blob_unref(operand);
}

void holder_write_serve(struct node_core *core, struct held_key *k, const struct record *copy, const struct msg *m,
			struct holder_answer *ret)
{
	const struct holder_key key = key_of(core, k, copy, ret);
	if (m->opcode == OP_HOLD)
		serve_hold(&key, &m->request);
	else if (!key.shown && !policy_is_any(m))
		refuse_unknown(&key);
	else if (m->opcode == OP_GET)
		serve_get(&key, m->request.range.keys_only);
	else
		serve_write(&key, m);
}

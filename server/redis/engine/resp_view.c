/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_view.h"

#include "base/mutant.h"
#include "collection/field_expiry.h"
#include "proto/request_facts.h"
#include "replication/bucket/policy.h"
#include "replication/core/page_loss.h"
#include "replication/core/room.h"
#include "replication/model/page_set.h"
#include "server/redis/engine/resp_collection.h"
#include "server/redis/engine/resp_deletions.h"
#include "server/redis/engine/resp_level.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/engine/resp_wait.h"

#define RESP_DELETION_KEPT_SHARE 10u /* the commit validates this fraction of TXN_KEYS_MAX even if it is deleted */
#define RESP_OPTIONAL_SHARE 4u /* optional keys fill this part of a view's size, and leave this part of its keys */
#define HLC_UNITS_PER_US    (HLC_UNITS_PER_MS / USEC_PER_MSEC + 1)

void resp_view_fail(struct resp_view *v, enum kv_status status, struct slice message)
{
	KV_ASSERT(status != KV_OK);
	if (v->failure.status == KV_OK)
		(void)error_set(&v->failure, status, "%.*s", (int)message.size,
				message.size > 0 ? (const char *)message.data : "");
}

bool resp_view_charge(struct resp_view *v)
{
	size_t deletions_memory = v->deletions ? resp_deletions_memory(v->deletions) : 0;
	v->room->held = v->size + v->draft_memory + v->command_memory + v->owner_memory + deletions_memory;
	return resp_room_charge(v->room);
}

void resp_view_resize(struct resp_view *v, size_t from, size_t to)
{
	KV_ASSERT(v->size >= from);
	v->size = v->size - from + to;
	if (to <= from)
		return;

	resp_view_charge(v);
	if (v->by_hash.count > v->engine->keys_max)
		(void)error_set(&v->failure, KV_TOO_LARGE, "a transaction may use at most %u keys",
				v->engine->keys_max);
	else if (v->size > RESP_VIEW_SIZE_MAX && v->by_hash.count > RESP_VIEW_FEW_KEYS)
		(void)error_set(
			&v->failure, KV_TOO_LARGE,
			"the values that a transaction of more than %u keys reads and writes may have at most %u MiB together",
			RESP_VIEW_FEW_KEYS, RESP_VIEW_SIZE_MAX >> 20);
}

void resp_view_init(struct resp_view *v, struct resp_engine *e, struct resp_room *room)
{
	*v = (struct resp_view){.engine = e, .room = room, .loaded = room->starved};
	v->misses_before = page_loss_misses(e->core);
	ilist_init(&v->keys);
	ilist_init(&v->wanted);
	ilist_init(&v->changed);
	ilist_init(&v->reads);
}

static void free_key(struct resp_view *v, struct view_key *k)
{
	ilist_remove(&k->link);
	hmap_remove(&v->by_hash, &k->node);
	blob_unref(k->now.value);
	blob_unref(k->change.notes);
	coll_draft_release(&k->draft);
	free(k);
}

void resp_view_release(struct resp_view *v)
{
	v->deletions = NULL;
	resp_collection_abandon(v);
	resp_request_cancel_all(&v->reads);
	resp_view_keep(v);
	for (struct view_key *k; (k = resp_view_next(v, NULL));)
		free_key(v, k);
	resp_view_resize(v, v->size, 0);
	hmap_release(&v->by_hash);
	buf_release(&v->steps);
}

struct view_key *resp_view_next(const struct resp_view *v, const struct view_key *after)
{
	struct ilink *link = after ? ilist_next(&v->keys, &after->link) : ilist_first(&v->keys);
	return link ? container_of(link, struct view_key, link) : NULL;
}

static struct view_key *find_key(const struct resp_view *v, uint64_t hash, uint32_t bucket, struct slice key)
{
	for (struct hmap_node *node = hmap_first_same(&v->by_hash, hash); node; node = hmap_next_same(node)) {
		struct view_key *k = container_of(node, struct view_key, node);
		if (k->bucket == bucket && slice_equal(k->key, key))
			return k;
	}
	return NULL;
}

static struct view_key *key_of(struct resp_view *v, uint32_t bucket, struct slice key)
{
	uint64_t hash = resp_key_hash(bucket, key);
	struct view_key *k = find_key(v, hash, bucket, key);
	if (k)
		return k;
	KV_ASSERT(key.size > 0 && key.size <= KEY_SIZE_MAX);
	k = xmalloc(sizeof *k + key.size);
	*k = (struct view_key){
		.bucket = bucket, .key = slice_of(memcpy(k + 1, key.data, key.size), key.size), .hash = hash};
	hmap_add(&v->by_hash, &k->node, hash);
	ilist_push_back(&v->keys, &k->link);
	resp_view_resize(v, 0, sizeof *k + key.size);
	k->is_deferrable = v->by_hash.count > v->engine->keys_max / RESP_DELETION_KEPT_SHARE;
	if (v->deletions && resp_deletions_return(v->deletions, k))
		resp_view_will_change(v, k);
	return k;
}

const struct view_key *resp_view_find(const struct resp_view *v, uint32_t bucket, struct slice key)
{
	return find_key(v, resp_key_hash(bucket, key), bucket, key);
}

bool resp_view_knows(const struct resp_view *v, uint32_t bucket, struct slice key)
{
	const struct view_key *k = resp_view_find(v, bucket, key);
	return k ? k->matters || k->now.written : v->deletions && resp_deletions_have(v->deletions, bucket, key);
}

usec_t resp_view_extra_us(const struct resp_view *v)
{
	usec_t count = v->deleted_count + (v->deletions ? resp_deletions_count(v->deletions) : 0);
	return MIN(count * RESP_DELETION_US + (usec_t)v->largest_count * RESP_LISTED_US, RESP_EXTRA_MAX_US);
}

void resp_view_watch(struct resp_view *v, const struct txn_step *step)
{
	KV_ASSERT(step->kind == STEP_CHECK && step->value.size == 0);
	struct txn_step copy = *step;
	struct view_key *k = key_of(v, step->bucket, step->key);
	k->is_deferrable = false;
	copy.key = k->key;
	buf_append(&v->steps, &copy, sizeof copy);
	v->watch_count++;
}

/* ---- Deferring deletions ---- */

static bool is_delete(const struct txn_step *s)
{
	return s->kind == STEP_UPDATE && s->update.action == UPDATE_DELETE;
}

/** True if S goes straight to the deletion list: it only asks whether its key existed, and the view has not used that key. */
static bool is_deferred(const struct resp_view *v, const struct txn_step *s)
{
	return v->deletions && resp_step_is_del(s) && !resp_view_find(v, s->bucket, s->key) &&
	       resp_deletions_accept(v->deletions, s->bucket);
}

/** False unless the next step of OP is such a one. */
static bool run_deferred(struct resp_view *v, struct resp_op *op, enum resp_progress *ret)
{
	struct txn_step step = op->events->step(op, op->taken);
	struct msg_result result = {.status = KV_CONDITION_FAILED, .update.refusal = REFUSAL_CONDITION};
	bool existed;
	if (!is_deferred(v, &step) ||
	    (op->taken + 1 < op->step_count && op->events->step(op, op->taken + 1).chained))
		return false;
	if (resp_deletions_add(v->deletions, step.bucket, step.key, &existed)) {
		result = existed ? (struct msg_result){.update.existed = true} : result;
		*ret = op->events->take(op, op->taken++, &result) ? PROGRESS_ENDED : PROGRESS_ABORTED;
		return true;
	}
	for (uint32_t i = op->taken; i < MIN(op->step_count, op->taken + RESP_PREFETCH_KEYS); i++) {
		step = op->events->step(op, i);
		if (is_deferred(v, &step))
			resp_deletions_foresee(v->deletions, step.bucket, step.key);
	}
	*ret = PROGRESS_WAITS;
	return true;
}

/** Moves K, which has been changed, to the deletion list if it belongs there. */
static void defer_key(struct resp_view *v, struct view_key *k)
{
	bool is_deleted = !k->now.exists && (k->now.written || (k->deleted && k->matters));
	if (!is_deleted || !k->is_deferrable || k->asked != k->loaded ||
	    !resp_deletions_accept(v->deletions, k->bucket))
		return;
	resp_deletions_adopt(v->deletions, k);
	v->draft_memory -= k->draft_memory;
	v->deleted_count -= k->deleted;
	resp_view_resize(v, sizeof *k + k->key.size + k->draft_size, 0);
	free_key(v, k);
}

/* ---- Reading ---- */

static void want(struct resp_view *v, const struct txn_step *step)
{
	struct view_key *k = key_of(v, step->bucket, step->key);
	v->deleted_count += is_delete(step) && !k->deleted;
	k->deleted |= is_delete(step);
	k->is_optional = false;
	if (k->asked || k->now.written)
		return;
	ilist_push_back(&v->wanted, &k->wanted_link);
	k->asked = true;
}

void resp_view_foresee(struct resp_view *v, uint32_t bucket, struct slice key)
{
	uint32_t keys_max = v->engine->keys_max - v->engine->keys_max / RESP_OPTIONAL_SHARE;
	if (v->declines || v->by_hash.count >= keys_max || resp_view_find(v, bucket, key))
		return;
	want(v, &(struct txn_step){STEP_READ, .bucket = bucket, .key = key});
	key_of(v, bucket, key)->is_optional = true;
}

bool resp_view_presume(struct resp_view *v, uint32_t bucket, struct slice key, bool exists, struct version version)
{
	if (!v->presumes || v->deletions)
		return false;
	struct view_key *k = key_of(v, bucket, key);
	if (k->asked || k->now.written)
		return false;
	if (k->is_presumed)
		return exists && version_equal(k->version, version);
	k->is_presumed = true;
	k->existed = exists;
	k->version = version;
	k->asked = k->loaded = !exists;
	return true;
}

/** True if the commit has to check what K held. */
static bool is_condition(const struct view_key *k) { return k->matters || (k->is_presumed && k->existed); }

bool resp_view_want_op(struct resp_view *v, struct resp_op *op)
{
	if (op->waiter && resp_collection_is_running(v)) /* its keys are settled */
		return resp_view_waits(v);
	for (uint32_t i = 0; i < op->step_count && v->failure.status == KV_OK; i++) {
		if (op->waiter && resp_wait_spares_read(op->waiter, i, v))
			continue;
		const struct txn_step step = op->events->step(op, i);
		if (!txn_step_is_blind(&step) && (op->events->run || !is_deferred(v, &step)))
			want(v, &step);
	}
	return resp_view_waits(v);
}

bool resp_view_waits(const struct resp_view *v)
{
	return !ilist_is_empty(&v->wanted) || v->read_count > 0 || resp_collection_lacks_pages(v) || v->outdated ||
	       v->room->lacked_size > 0 || v->failure.status != KV_OK ||
	       (v->deletions && resp_deletions_wait(v->deletions));
}

/** EXPIRES_MS is 0 for never. */
static void note_expiry(struct resp_view *v, uint64_t expires_ms)
{
	if (expires_ms != 0 && (v->expires_ms == 0 || expires_ms < v->expires_ms))
		v->expires_ms = expires_ms;
}

/** Takes over the reference that VALUE holds. */
static void set_value(struct resp_view *v, struct view_key *k, struct key_value value)
{
	resp_view_resize(v, blob_slice(k->now.value).size, blob_slice(value.value).size);
	blob_unref(k->now.value);
	k->now = value;
	note_expiry(v, value.expires_ms);
	note_expiry(v, coll_lapse_ms(value.type, blob_slice(value.value), UINT64_MAX));
}

void resp_view_start_read(struct resp_view *v, const struct resp_request_events *events, void *data)
{
	struct resp_request *r = resp_request_start(v->engine, OP_GET, events, v);
	r->data = data;
	r->memory.room = v->room;
	r->available = v->available;
	r->retries = v->local ? RETRIES_LOCAL : v->hurried ? RETRIES_IN_DOUBT : RETRIES_USUAL;
	ilist_push_back(&v->reads, &r->link);
	if (v->read_count++ == 0)
		v->reading_since_us = resp_engine_now_us(v->engine);
}

void resp_view_end_read(struct resp_view *v, const struct msg_result *result)
{
	KV_ASSERT(v->read_count > 0);
	if (--v->read_count == 0)
		v->waited_us += resp_engine_now_us(v->engine) - v->reading_since_us;
	v->largest_size = MAX(v->largest_size, result->value.size + 1);
	resp_timer_set(v->engine, v->loaded, 0);
	if (result->status != KV_OK && result->status != KV_NOT_FOUND)
		resp_view_fail(v, result->status, result->message);
}

static bool build_read(struct resp_request *r, struct msg *m)
{
	const struct resp_view *v = r->owner;
	const struct view_key *key = r->data;
	m->request.bucket = key->bucket;
	m->request.key = key->key;
	m->request.level = v->strong ? LEVEL_STRONG : LEVEL_EVENTUAL;
	m->request.available = v->merges;
	m->request.local.awaits_held = !v->local; /* a quorum could not check the version of a held write */
	return true;
}

static void on_read(struct resp_request *r, const struct msg *reply)
{
	struct resp_view *v = r->owner;
	struct view_key *key = r->data;
	const struct msg_result *result = &reply->result;
	KV_ASSERT(key->asked && !key->loaded && !key->now.written);
	v->declines |=
		key->is_optional && ((result->status != KV_OK && result->status != KV_NOT_FOUND) ||
				     v->size + result->value.size > RESP_VIEW_SIZE_MAX / RESP_OPTIONAL_SHARE);
	if (key->is_optional && v->declines) {
		key->asked = false;
		resp_view_end_read(v, &(struct msg_result){.status = KV_NOT_FOUND});
		return;
	}
	resp_view_end_read(v, result);
	key->is_deferrable &=
		!coll_is_root(result->type, result->value); /* the commit may have to move its pages */
	v->largest_count = MAX(v->largest_count, root_of(result->type, result->value).count);
	if (key->is_presumed && (result->status != KV_OK || !version_equal(result->version, key->version)))
		v->outdated = key;
	key->loaded = true;
	key->existed = result->status == KV_OK;
	key->version = result->version;
	key->read_held = result->held;
	key->read_unfit = key->existed && !held_value_merges(result->type, result->value);
	key->awaits_flush =
		!v->local && core_awaits_flush(v->engine->core, key->bucket, result->type, result->value);

	/* Hundreds of reads may be in flight when a view passes its limit. */
	if (v->failure.status != KV_OK || v->room->lacked_size > 0)
		return;

	struct blob *value = key->existed ? blob_new(result->value) : NULL;
	if (value)
		set_value(v, key,
			  (struct key_value){.exists = true,
					     .expires_ms = result->expires_ms,
					     .type = result->type,
					     .value = value});
	else if (key->existed)
		resp_view_fail(v, KV_OVERLOADED, slice_str(ROOM_LACKING_TEXT));
}

static void read_key(struct resp_view *v, struct view_key *k)
{
	static const struct resp_request_events events = {.build = build_read, .done = on_read};
	k->asked = !(k->is_optional && v->declines);
	if (k->asked)
		resp_view_start_read(v, &events, k);
}

bool resp_view_load(struct resp_view *v)
{
	size_t size = v->largest_size > 0 ? v->largest_size : RESP_REPLY_GUESS_FIRST;
	while (v->failure.status == KV_OK && !v->outdated && v->room->lacked_size == 0 &&
	       v->read_count < RESP_DIRECT_WINDOW && v->read_count * size < RESP_WINDOW_SIZE) {
		if (resp_collection_lacks_pages(v))
			resp_collection_read_page(v);
		else if (!ilist_is_empty(&v->wanted))
			read_key(v, container_of(ilist_pop_front(&v->wanted), struct view_key, wanted_link));
		else
			break;
	}
	return v->read_count == 0 && !(v->deletions && resp_deletions_wait(v->deletions));
}

struct view_key *resp_view_read(struct resp_view *v, uint32_t bucket, struct slice key)
{
	struct view_key *k = key_of(v, bucket, key);
	KV_ASSERT(k->loaded || k->now.written);
	k->matters |= !k->now.written;
	return k;
}

hlc_t resp_view_instant(struct resp_view *v)
{
	struct resp_engine *e = v->engine;
	e->instant = MAX(e->host->clock(e), e->instant + HLC_UNITS_PER_US);
	return v->expires_ms != 0 ? MIN(e->instant, hlc_from_ms(v->expires_ms) - 1) : e->instant;
}

/* ---- Evaluating ---- */

void resp_view_will_change(struct resp_view *v, struct view_key *k)
{
	if (ilink_is_linked(&k->changed_link))
		return;
	ilist_push_back(&v->changed, &k->changed_link);
	if (v->deletions)
		return;
	k->before = k->now;
	k->was_drafted = k->is_drafted;
	k->was_blind = k->is_blind;
	k->change_before = k->change;
	blob_ref(k->change.notes);
	resp_view_resize(v, 0, blob_slice(blob_ref(k->before.value)).size);
}

static void drop_draft(struct view_key *k)
{
	coll_draft_release(&k->draft);
	k->is_drafted = false;
}

static void encode_draft(struct resp_view *v, struct view_key *k)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	if (!k->is_drafted)
		return;
	struct key_value value = k->now;
	coll_draft_encode(&k->draft, &bytes);
	value.value = blob_new(buf_slice(&bytes));
	k->is_drafted = false;
	if (value.value)
		set_value(v, k, value);
	else
		resp_view_fail(v, KV_OVERLOADED, slice_str(ROOM_LACKING_TEXT));
}

void resp_view_settle(struct resp_view *v)
{
	for (struct view_key *k = NULL; (k = resp_view_next(v, k));)
		encode_draft(v, k);
}

static struct held_value held_value_in(const struct key_value *v)
{
	return v->exists ? (struct held_value){true, v->type, blob_slice(v->value), v->expires_ms}
			 : (struct held_value){0};
}

/** The present step is about to give K the value AFTER. */
static void note_change(const struct resp_view *v, struct view_key *k, struct held_value after)
{
	CLEANUP(buf_release) struct buf own = BUF_INIT, joined = BUF_INIT;
	const struct held_value before = held_value_in(&k->now);
	const struct held_change step = held_change_of(v->action, resp_collection_call(v), &before, &after, &own);
	struct view_change change = {.held = held_change_join(&k->change.held, &step, &after, &joined)};
	change.notes = blob_new(change.held.notes);
	KV_ASSERT(change.notes && !k->is_drafted);
	change.held.notes = blob_slice(change.notes);
	blob_unref(k->change.notes);
	k->change = change;
}

static void write_key(struct resp_view *v, struct view_key *k, struct key_value *value, bool keeps_items)
{
	resp_view_will_change(v, k);
	value->manner = key_value_manner(&k->now, value->manner);
	if (v->merges)
		note_change(v, k, held_value_in(value));
	if (!keeps_items || !value->exists)
		drop_draft(k);
	set_value(v, k, *value);
	value->value = NULL;
}

void resp_view_rewrite(struct resp_view *v, struct view_key *k)
{
	const struct held_value held = held_value_in(&k->now);
	if (!v->merges || !held_call_sets_field(resp_collection_call(v), &held))
		return;
	struct key_value same = k->now;
	blob_ref(same.value);
	same.written = true;
	same.manner = MANNER_IN_PLACE;
	v->action = HELD_FIELDS;
	write_key(v, k, &same, /* keeps_items= */ true);
}

static bool step_reads(const struct msg_txn *txn, uint32_t index)
{
	return (request_step_access(txn, index) & ACCESS_READ) != 0;
}

/** RESULTS gets an entry for each step, which points into SCRATCH. False if the view has failed instead. */
static bool apply(struct resp_view *v, const struct msg_txn *txn, uint64_t now_ms, struct buf *scratch,
		  struct step_result *results)
{
	struct steps steps;
	steps_init(&steps, txn);
	steps.typed = true;
	for (uint32_t i = 0; i < txn->count; i++) {
		struct view_key *k = key_of(v, txn->steps[i].bucket, txn->steps[i].key);
		struct key_value *value = &steps.items[i].key->now;
		k->matters |= step_reads(txn, i) && !k->now.written;
		KV_ASSERT(k->loaded || !k->matters);
		v->returns |= resp_step_returns(&txn->steps[i]);
		if (v->deletions && is_delete(&txn->steps[i])) /* even if it is absent */
			resp_view_will_change(v, k);
		if (txn->count > 1) /* a chain may copy it; other steps look only at the type and the expiry */
			encode_draft(v, k);
		blob_unref(value->value);
		*value = k->now;
		value->written = false;
		blob_ref(value->value);
	}
	struct response response = steps_run_at(v->engine->core, &steps, now_ms, scratch);
	for (struct step_key *s = steps.keys; s != steps.keys + steps.key_count; s++) {
		if (s->now.written)
			write_key(v, key_of(v, s->bucket, blob_slice(s->key)), &s->now,
				  txn->count == 1 && txn->steps->update.action == UPDATE_KEEP);
	}
	if (response.status == KV_OK)
		response_results(&response, results);
	else
		resp_view_fail(v, response.status, response.message);
	steps_release(&steps);
	return v->failure.status == KV_OK;
}

void resp_view_write(struct resp_view *v, const struct txn_step *step, hlc_t now)
{
	CLEANUP(buf_release) struct buf scratch = BUF_INIT;
	struct step_result result;
	apply(v, &(struct msg_txn){1, step}, hlc_ms(now), &scratch, &result);
}

void resp_view_replace(struct resp_view *v, uint32_t bucket, struct slice key, struct version expected,
		       struct slice value)
{
	struct view_key *k = key_of(v, bucket, key);
	KV_ASSERT(!k->asked && !k->now.written);
	k->asked = k->loaded = k->existed = k->matters = true;
	k->version = expected;
	set_value(v, k, (struct key_value){.exists = true, .written = true, .value = blob_new(value)});
	KV_ASSERT(k->now.value);
}

/** Evaluates CHAIN, the next steps of OP. False if OP has ended itself. A plain read needs no copy of the value. */
static bool run_chain(struct resp_view *v, struct resp_op *op, const struct msg_txn *chain)
{
	if (chain->count == 1 && chain->steps->kind == STEP_READ) {
		struct view_key *k = resp_view_read(v, chain->steps->bucket, chain->steps->key);
		const struct key_value *now = &k->now;
		if (!op->keys_only)
			encode_draft(v, k);
		const struct msg_result result = {.status = now->exists ? KV_OK : KV_NOT_FOUND,
						  .value = blob_slice(now->value),
						  .type = now->type,
						  .expires_ms = now->expires_ms};
		return op->events->take(op, op->taken++, &result);
	}
	CLEANUP(buf_release) struct buf scratch = BUF_INIT;
	CLEANUP(free_ptr) struct step_result *results = xmalloc(chain->count * sizeof *results);
	bool applied = apply(v, chain, hlc_ms(op->now), &scratch, results);
	for (uint32_t i = 0; applied && i < chain->count; i++) {
		const struct msg_result result = resp_step_result(&results[i]);
		if (!op->events->take(op, op->taken++, &result))
			return false;
	}
	return true;
}

/** True if the outcome of CHAIN, the next steps of OP, is a plain put or delete whatever it finds. An expiry in the past is a delete. */
static bool replaces_key(const struct resp_op *op, const struct msg_txn *chain)
{
	const struct txn_step *s = chain->steps;
	bool expires = s->kind == STEP_UPDATE && s->update.action == UPDATE_KEEP && !s->update.if_ttl &&
		       s->update.expires_ms != 0 && s->update.expires_ms <= hlc_ms(op->now);
	return !op->scripted && chain->count == 1 && (txn_step_is_blind(s) || resp_step_is_del(s) || expires);
}

/** Evaluates the next step of OP, with those that are chained to it. STEPS is scratch space. */
static enum resp_progress run_next(struct resp_view *v, struct resp_op *op, struct buf *steps)
{
	enum resp_progress progress;
	if (v->deletions && !v->command && !resp_view_waits(v)) {
		resp_view_keep(v);
		if (run_deferred(v, op, &progress))
			return progress;
	}
	buf_clear(steps);
	for (uint32_t i = op->taken; i < op->step_count && v->failure.status == KV_OK; i++) {
		const struct txn_step step = op->events->step(op, i);
		if (i > op->taken && !step.chained)
			break;
		buf_append(steps, &step, sizeof step);
		key_of(v, step.bucket, step.key);
	}
	const struct msg_txn chain = resp_steps_of(steps);
	bool is_blind = v->local && replaces_key(op, &chain), needs_base = v->local && !is_blind;
	for (uint32_t i = 0; i < chain.count; i++) {
		if (needs_base || step_reads(&chain, i))
			want(v, &chain.steps[i]);
	}
	if (resp_view_waits(v))
		return PROGRESS_WAITS;
	for (uint32_t i = 0; needs_base && i < chain.count; i++)
		resp_view_read(v, chain.steps[i].bucket, chain.steps[i].key);
	if (resp_collection_step(v, op, chain.steps, &progress))
		return progress;
	if (!v->deletions)
		resp_step_cover_absent(v->engine, op, (struct txn_step *)(void *)steps->data);
	v->action = is_blind          ? HELD_BLIND
		    : chain.count > 1 ? HELD_OTHER
				      : held_action_of(chain.steps->update.action, /* command_flags= */ 0);
	bool goes_on = run_chain(v, op, &chain);
	if (is_blind) {
		struct view_key *k = key_of(v, chain.steps->bucket, chain.steps->key);
		k->is_blind |= k->now.written && ilink_is_linked(&k->changed_link);
	}
	return goes_on ? PROGRESS_ENDED : PROGRESS_ABORTED;
}

enum resp_progress resp_view_run(struct resp_view *v, struct resp_op *op)
{
	CLEANUP(buf_release) struct buf steps = BUF_INIT;
	KV_ASSERT(op->now != 0);
	while (op->taken < op->step_count) {
		enum resp_progress progress = run_next(v, op, &steps);
		if (progress != PROGRESS_ENDED)
			return progress;
		if (op->taken < op->step_count && resp_engine_must_yield(v->engine))
			return PROGRESS_YIELDS;
	}
	return PROGRESS_ENDED;
}

void resp_view_keep(struct resp_view *v)
{
	for (struct ilink *link; (link = ilist_pop_front(&v->changed));) {
		struct view_key *k = container_of(link, struct view_key, changed_link);
		resp_view_resize(v, blob_slice(k->before.value).size, 0);
		blob_unref(TAKE_PTR(k->before.value));
		blob_unref(TAKE_PTR(k->change_before.notes));
		if (v->deletions)
			defer_key(v, k);
	}
}

bool resp_view_undo(struct resp_view *v)
{
	bool is_whole = true;
	resp_collection_abandon(v);
	if (v->deletions)
		return false;
	for (struct ilink *link = ilist_first(&v->changed); link; link = ilist_next(&v->changed, link)) {
		struct view_key *k = container_of(link, struct view_key, changed_link);
		blob_ref(k->before.value);
		set_value(v, k, k->before);
		drop_draft(k);
		is_whole &= !k->was_drafted;
		k->is_blind = k->was_blind;
		blob_unref(k->change.notes);
		k->change = k->change_before;
		k->change_before.notes = NULL;
	}
	resp_view_keep(v);
	return is_whole;
}

/* ---- Committing ---- */

/*
 * All conditions hold at one instant, so it does not matter whether an absent key has had a value in between. A key that was
 * created and deleted again still gets a tombstone: it aborts a WATCH, and displaces an earlier held write.
 */
struct txn_step resp_view_step(const struct resp_view *v, const struct view_key *k)
{
	struct txn_step step = {STEP_CHECK, k->bucket, k->key, .has_expected = is_condition(k)};
	if (is_condition(k) && k->existed)
		step.expected = k->version;
	if (!k->now.written)
		return step;
	step.kind = STEP_UPDATE;
	step.update.action = k->now.exists ? UPDATE_SET : UPDATE_DELETE;
	step.update.manner = MUTANT(mergemanner) ? 0 : MANNER_GIVEN | k->now.manner;
	if (!k->now.exists)
		return step;
	step.value = blob_slice(k->now.value);
	step.type = k->now.type;
	/* The longest TTLs end after the last time that a request can name, which is in the year 6429. */
	step.update.expires_ms = MIN(k->now.expires_ms, (uint64_t)TTL_MS_MAX);
	step.ttl_ms =
		k->now.expires_ms == 0 ? TTL_MS_MAX : 0; /* the bucket's default was applied in the evaluation */
	return step;
}

static void request_one(const struct resp_view *v, const struct txn_step *step, struct msg *m)
{
	struct bucket_policy policy = {.level = LEVEL_STRONG};
	resp_level_refresh(&policy, v->engine->core, step->bucket);
	resp_step_request(step, m);
	resp_level_apply(&(struct resp_level){0}, &policy, m);
}

bool resp_view_commit(struct resp_view *v, struct msg *ret)
{
	const struct view_key *last = NULL;
	KV_ASSERT(ilist_is_empty(&v->changed));
	resp_view_settle(v);
	if (v->failure.status != KV_OK)
		return false;
	for (const struct view_key *k = resp_view_next(v, NULL); k; k = resp_view_next(v, k)) {
		if (!is_condition(k) && !k->now.written)
			continue;
		const struct txn_step step = resp_view_step(v, k);
		buf_append(&v->steps, &step, sizeof step);
		last = k;
	}
	const struct msg_txn txn = resp_steps_of(&v->steps);
	if (txn.count == 0 ||
	    (txn.count == 1 && last && v->strong && !last->is_presumed && txn.steps[0].kind == STEP_CHECK))
		return false;
	*ret = (struct msg){.opcode = OP_TXN, .id = 1, .request.level = LEVEL_STRONG};
	/* Marks and backups rely on the lock that a transaction takes on the head of a deletion list. */
	if (txn.count == 1 && last && !v->deletions) {
		request_one(v, &txn.steps[0], ret);
		return true;
	}
	const char *why;
	enum kv_status status = msg_txn_check(&txn, &why);
	if (status != KV_OK)
		resp_view_fail(v, status, slice_str(why));
	ret->request.txn = txn;
	return status == KV_OK;
}

static enum view_verdict judge_txn(struct resp_view *v, const struct msg_txn *txn, const struct msg_result *result,
				   const struct view_key **ret_key)
{
	uint32_t failed = result->txn.failed;
	if (result->status == KV_OK) {
		for (uint32_t i = 0; i < MIN(result->txn.count, txn->count); i++)
			key_of(v, txn->steps[i].bucket, txn->steps[i].key)->version =
				result->txn.results[i].version;
		return VIEW_COMMITTED;
	}
	if (failed > 0 && failed <= v->watch_count)
		return VIEW_WATCH_CHANGED;
	if (failed > 0 && failed <= txn->count)
		*ret_key = key_of(v, txn->steps[failed - 1].bucket, txn->steps[failed - 1].key);
	return VIEW_CONFLICT;
}

enum view_verdict resp_view_committed(struct resp_view *v, const struct msg *m, const struct msg_result *result,
				      const struct view_key **ret_key)
{
	KV_ASSERT(status_class(result->status) == STATUS_DONE);
	*ret_key = NULL;
	if (m->opcode == OP_TXN)
		return judge_txn(v, &m->request.txn, result, ret_key);
	struct view_key *k = key_of(v, m->request.bucket, m->request.key);
	bool ok = result->status == KV_OK;
	bool holds = m->opcode != OP_GET
			     ? ok
			     : ok == k->existed && (!ok || version_same_write(result->version, k->version));
	v->met_flush = !holds && k->existed && version_same_write(result->version, k->version);
	k->version = result->version;
	*ret_key = holds ? NULL : k;
	return holds ? VIEW_COMMITTED : VIEW_CONFLICT;
}

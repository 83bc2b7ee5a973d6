/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/steps.h"

#include "collection/command.h"
#include "collection/operand.h"
#include "replication/bucket/policy.h"
#include "replication/model/evaluation.h"
#include "replication/model/life.h"
#include "replication/model/page_limits.h"
#include "replication/txn/txns.h"

static bool uses_value(const struct txn_step *s)
{
	bool only_tests_presence =
		s->kind == STEP_CHECK && s->optional && !s->update.if_match && !s->update.want_old;
	return (!txn_step_is_blind(s) && !only_tests_presence) || coll_is_root(s->type, s->value);
}

struct step_key step_key_of(uint32_t bucket, struct slice key)
{
	struct step_key made = {.bucket = bucket, .key = blob_new(key), .hash = hash64_seeded(key, bucket)};
	KV_ASSERT(made.key);
	return made;
}

void steps_init(struct steps *steps, const struct msg_txn *txn)
{
	uint32_t *key_of = xcalloc(txn->count, sizeof *key_of), key_count = txn_count_keys(txn, key_of);
	KV_ASSERT(key_count > 0 && key_count <= TXN_KEYS_MAX);
	*steps = (struct steps){.count = txn->count,
				.key_count = key_count,
				.items = xcalloc(txn->count, sizeof *steps->items),
				.keys = xcalloc(key_count, sizeof *steps->keys)};
	for (uint32_t i = 0; i < txn->count; i++) {
		const struct txn_step *s = &txn->steps[i];
		struct step *step = &steps->items[i];
		*step = (struct step){.fields = *s, .value = blob_new(s->value), .key = &steps->keys[key_of[i]]};
		if (!step->key->key) {
			*step->key = step_key_of(s->bucket, s->key);
			step->key->gets_no_value =
				!page_key_is(s->key); /* a rename writes an anchor without a step */
		}
		step->key->gets_no_value &= s->kind != STEP_UPDATE || s->update.action == UPDATE_DELETE;
		KV_ASSERT(step->value);
		step->fields.key = step->fields.value = slice_of(NULL, 0);
		step->key->wants_value |= uses_value(s) || (i + 1 < txn->count && s[1].copies);
		step->key->size += (uint32_t)(s->key.size + s->value.size);
	}
	free(key_of);
}

void steps_spare_values(struct steps *steps)
{
	for (uint32_t i = 0; i < steps->key_count; i++)
		steps->keys[i].is_checked = steps->keys[i].gets_no_value;
	for (uint32_t i = 0; i < steps->count; i++) {
		const struct txn_step *s = &steps->items[i].fields;
		bool is_copied = i + 1 < steps->count && steps->items[i + 1].fields.copies;
		steps->items[i].key->is_checked &= s->kind == STEP_CHECK && !s->update.if_match &&
						   !s->update.want_old && !s->still_absent && s->fence == 0 &&
						   !is_copied;
	}
	for (uint32_t i = 0; i < steps->key_count; i++)
		steps->keys[i].wants_value &= !steps->keys[i].is_checked;
}

uint32_t steps_checked_count(const struct steps *steps)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < steps->key_count; i++) {
		if (steps->keys[i].is_checked)
			count++;
	}
	return count;
}

void steps_release(struct steps *steps)
{
	for (uint32_t i = 0; i < steps->count; i++)
		blob_unref(steps->items[i].value);
	for (uint32_t i = 0; i < steps->key_count; i++) {
		blob_unref(steps->keys[i].key);
		blob_unref(steps->keys[i].base);
		blob_unref(steps->keys[i].now.value);
	}
	free(steps->items);
	free(steps->keys);
	*steps = (struct steps){0};
}

struct step_key *steps_add_keys(struct steps *steps, uint32_t count)
{
	struct step_key *keys = xcalloc(steps->key_count + count, sizeof *keys);
	memcpy(keys, steps->keys, steps->key_count * sizeof *keys);
	for (uint32_t i = 0; i < steps->count; i++)
		steps->items[i].key = keys + (steps->items[i].key - steps->keys);
	free(steps->keys);
	steps->keys = keys;
	steps->key_count += count;
	return keys + steps->key_count - count;
}

static bool is_root(const struct key_value *v) { return coll_is_root(v->type, blob_slice(v->value)); }

struct step_key *steps_save(const struct steps *steps)
{
	bool has_root = false;
	for (uint32_t i = 0; i < steps->key_count; i++)
		has_root |= is_root(&steps->keys[i].now);
	struct step_key *saved = has_root ? xcalloc(steps->key_count, sizeof *saved) : NULL;
	for (uint32_t i = 0; saved && i < steps->key_count; i++) {
		saved[i] = steps->keys[i];
		blob_ref(saved[i].now.value);
	}
	return saved;
}

void steps_unsave(struct steps *steps, struct step_key *saved, bool restores)
{
	KV_ASSERT(saved || !restores);
	for (uint32_t i = 0; saved && i < steps->key_count; i++) {
		blob_unref(restores ? steps->keys[i].now.value : saved[i].now.value);
		if (restores)
			steps->keys[i] = saved[i];
	}
	free(saved);
}

const char steps_copy_too_large_text[] =
	"a collection larger than limits.value_size can be renamed within its bucket, but not copied";
const char steps_written_too_large_text[] = "the values that a transaction writes may have at most 16 MiB together";

bool steps_flatten(const struct node_core *core, struct steps *steps, uint32_t bucket, struct key_value *v)
{
	CLEANUP(buf_release) struct buf plain = BUF_INIT;
	if (!write_flatten(v->type, blob_slice(v->value), page_set_source(steps->pages, bucket),
			   core->config.value_size_max, &plain))
		return steps->pages != NULL;
	struct blob *value = plain.size > 0 ? blob_new(buf_slice(&plain)) : NULL;
	if (!value)
		return false;
	blob_unref(v->value);
	v->value = value;
	return true;
}

void steps_drop_writes(struct steps *steps)
{
	for (uint32_t i = 0; i < steps->key_count; i++) {
		steps->keys[i].now.written = false;
		blob_unref(TAKE_PTR(steps->keys[i].now.value));
	}
}

struct step_key *steps_find(const struct steps *steps, const struct step_key *like)
{
	for (struct step_key *k = steps->keys; k != steps->keys + steps->key_count; k++) {
		if (k->hash == like->hash && k->bucket == like->bucket &&
		    slice_equal(blob_slice(k->key), blob_slice(like->key)))
			return k;
	}
	return NULL;
}

const char steps_found_too_large_text[] = "the values that a transaction looks at may have at most 16 MiB together";

bool steps_take(struct node_core *core, struct steps *steps, struct step_key *key, struct key_value found,
		struct slice value)
{
	KV_ASSERT(!key->now.value && !found.value);
	key->now = found;
	if (!found.exists || !key->wants_value)
		return true;
	key->now.value = steps->found_size + value.size <= TXN_FOUND_MAX ? blob_new(value) : NULL;
	steps->found_size += blob_slice(key->now.value).size;
	core->txns->bytes += blob_slice(key->now.value).size;
	return key->now.value != NULL;
}

void steps_forget_key(struct node_core *core, struct steps *steps, struct step_key *key)
{
	size_t size = blob_slice(key->now.value).size;
	KV_ASSERT(!key->now.written && size <= steps->found_size);
	blob_unref(key->now.value);
	key->now = (struct key_value){0};
	core->txns->bytes -= size;
	steps->found_size -= size;
}

void steps_forget(struct node_core *core, struct steps *steps)
{
	for (uint32_t i = 0; i < steps->key_count; i++) {
		blob_unref(steps->keys[i].now.value);
		blob_unref(TAKE_PTR(steps->keys[i].base));
		steps->keys[i].now = (struct key_value){0};
		steps->keys[i].lock = (struct step_lock){0};
	}
	core->txns->bytes -= steps->found_size;
	steps->found_size = 0;
}

/** The single UPDATE that STEP stands for. A check or a read is a delete whose effect is ignored. */
static struct write write_of(const struct step *step)
{
	const struct txn_step *s = &step->fields;
	struct write w = {.update = s->update,
			  .condition = {.has_expected = s->has_expected && !s->still_absent,
					.present = s->if_present,
					.expected = s->expected},
			  .value = step->value,
			  .type = s->type,
			  .delta = s->delta,
			  .ttl_ms = s->ttl_ms,
			  .fence = s->fence};
	if (s->kind != STEP_UPDATE)
		w.update.action = UPDATE_DELETE;
	return w;
}

/** A ballot that finds a key expired or without a record writes a tombstone, which changes nothing (update_fill_same). */
static bool is_still_absent(const struct key_value *v, struct version expected)
{
	bool no_record = version_is_none(v->version) || v->version.id == UINT64_MAX;
	return !v->exists && (no_record || version_equal(v->version, expected) ||
			      version_equal(v->version, version_of_expiry(expected)));
}

static struct write_effect refusal_of(enum update_refusal refusal, const char *text)
{
	return (struct write_effect){
		.status = update_refusal_status(refusal), .text = text, .update.refusal = refusal};
}

static bool uses_draft(const struct steps *steps, const struct step *step)
{
	if (step->fields.update.action != UPDATE_COLLECTION || !is_root(&step->key->now))
		return false;
	/* Without a draft, the step counts the root towards TXN_MADE_MAX. */
	return step - steps->items >= EVALUATION_STEPS_MAX || step->key->now.value->size > TXN_RECORD_SIZE ||
	       !evaluation_is_sliced(coll_operand_flags(blob_slice(step->value)));
}

/** True if the bucket's default TTL applies to what STEP writes. */
static bool takes_default_ttl(const struct steps *steps, const struct step *step)
{
	/* A page lives as long as its collection. */
	if (page_key_is(blob_slice(step->key->key)))
		return false;

	if (!step->fields.copies)
		return true;

	/* A copy keeps the expiry of its source, or the lack of one. Only kv_txn_move promises the TTL of a put. It asks for that by
	 * removing the source's expiry in the step before it deletes the source. */
	if (step - steps->items < 2 || step[-2].key != step[-1].key)
		return false;
	return step[-2].fields.kind == STEP_UPDATE && step[-2].fields.update.action == UPDATE_KEEP;
}

/** BEFORE is what the step before found. The effect borrows from the key. */
static struct write_effect judge(const struct node_core *core, struct steps *steps, const struct step *step,
				 bool drafts, uint64_t now_ms, struct key_value *before)
{
	const struct key_value *v = &step->key->now;
	const struct txn_step *s = &step->fields;
	const struct record rec = {.org = v->version,
				   .has_value = v->value != NULL,
				   .value = blob_slice(v->value),
				   .type = v->type,
				   .expires_ms = v->expires_ms};
	struct write_effect c;
	struct write w = write_of(step);
	if (s->still_absent && !is_still_absent(v, s->expected))
		return refusal_of(REFUSAL_CONDITION,
				  v->exists ? "the key exists" : "the key has a different version");
	if (s->copies && !before->exists)
		return refusal_of(REFUSAL_CONDITION, "the key to copy from is absent");
	if (s->copies) {
		uint32_t from = step[-1].fields.bucket;
		if (from != s->bucket && is_root(before) && !steps_flatten(core, steps, from, before))
			return refusal_of(REFUSAL_TOO_LARGE, steps_copy_too_large_text);
		if (from != s->bucket && is_root(before))
			return (struct write_effect){.status = KV_NOT_READY, .lacks_pages = true};
		w.update.expires_ms = before->expires_ms;
		w.type = before->type;
	}
	if (takes_default_ttl(steps, step))
		policy_give_ttl(core, s->bucket, &w);
	const struct write_context context = {
		.fence = v->fence,
		.now_ms = now_ms,
		.value_size_max = core->config.value_size_max,
		.room = s->update.action == UPDATE_COLLECTION ? core_collection_room(core, s->bucket) : 0,
		.pages = page_set_source(steps->pages, s->bucket),
		.draft = drafts ? &step->key->draft : NULL,
		.takes_any_root = true};
	if (!write_apply(&w, v->exists ? &rec : NULL, &context, &c))
		return refusal_of(REFUSAL_TOO_LARGE, "out of memory for the new value");
	return c;
}

static struct step_result result_of(const struct step *step, const struct write_effect *c)
{
	const struct key_value *v = &step->key->now;
	const struct txn_step *s = &step->fields;
	struct step_result result = {.status = c->status,
				     .refusal = c->update.refusal,
				     .existed = v->exists && !txn_step_is_blind(s),
				     .type = txn_step_is_blind(s) ? VALUE_STRING : v->type,
				     .version = v->version,
				     .expires_ms = v->expires_ms};
	if (c->status != KV_OK && s->update.action == UPDATE_COLLECTION) {
		result.value = write_returned(c);
	} else if (c->status != KV_OK) {
		if (!s->optional || s->kind == STEP_READ || s->update.want_old)
			result.value = blob_slice(v->value);
	} else if (s->kind == STEP_UPDATE) {
		result.version = v->next;
		result.expires_ms = c->expires_ms;
		result.value = write_returned(c);
	} else if (s->kind == STEP_READ) {
		result.status = v->exists ? KV_OK : KV_NOT_FOUND;
		result.value = blob_slice(v->value);
	}
	return result;
}

uint8_t key_value_manner(const struct key_value *v, unsigned next)
{
	return (uint8_t)(v->written ? life_manner_of_both(v->manner, v->exists, next) : next);
}

static void write_key(struct key_value *v, const struct write_effect *c, struct blob *value, uint64_t fence)
{
	value = c->tombstone ? NULL : blob_ref(value);
	blob_unref(v->value);
	*v = (struct key_value){.exists = !c->tombstone,
				.written = true,
				.manner = key_value_manner(v, c->manner),
				.version = v->next,
				.next = v->next,
				.type = c->tombstone ? VALUE_STRING : c->type,
				.expires_ms = c->expires_ms,
				.fence = MAX(v->fence, fence),
				.value = value};
}

struct steps_run {
	struct steps *steps;
	struct buf *results;
	uint64_t now_ms;
	struct key_value before; /* what the step before found; holds a reference */
	bool typed;              /* as in struct steps */
	bool refused;            /* that step was refused or skipped */
	bool returns_root;       /* a read has */
	bool met_limit;          /* a command on a collection has, in a bucket with pages */
	size_t made;             /* bytes of the values that steps have made */
	size_t written;          /* bytes of the values that the keys would get */
	size_t returned;         /* bytes of the values in the results */
};

static struct response failure(enum kv_status status, const char *text)
{
	return (struct response){.status = status, .message = slice_str(text)};
}

static void close_draft(struct step_key *key, struct steps_run *run)
{
	if (key->drafted && key->now.exists) {
		CLEANUP(buf_release) struct buf root = BUF_INIT;
		coll_draft_encode(&key->draft, &root);
		run->made += root.size;
		run->written += root.size - key->now.value->size;
		blob_unref(key->now.value);
		key->now.value = blob_new(buf_slice(&root));
		KV_ASSERT(key->now.value);
	}
	key->drafted = false;
	coll_draft_release(&key->draft);
}

/** Replaces the root that STEP returns by its plain value, in PLAIN. A refused step does without one that is too large. */
static void return_whole(const struct node_core *core, struct steps *steps, const struct step *step,
			 struct write_effect *c, struct step_result *result, struct buf *plain)
{
	uint64_t estimate = root_of(result->type, result->value).size;
	bool done = estimate / PAGE_ESTIMATE_LEEWAY > core->config.value_size_max ||
		    write_flatten(result->type, result->value, page_set_source(steps->pages, step->fields.bucket),
				  core->config.value_size_max, plain);
	if (done && plain->size == 0 && c->status == KV_OK) {
		write_effect_release(c);
		*c = refusal_of(
			REFUSAL_TOO_LARGE,
			"the collection is larger than limits.value_size; read it in parts with kv_command, kvctl do or a Redis client");
		*result = result_of(step, c);
	}
	result->value = buf_slice(plain);
}

/** One step while it is evaluated. */
struct step_outcome {
	bool drafts;                   /* it changes the draft of its key, and makes no value */
	const struct key_value *found; /* what its key held before */
	struct write_effect effect;
	struct step_result result; /* borrows from the effect, the key or `plain` */
	struct buf plain;          /* the items of a root that it returns */
	bool is_unreadable;        /* the client could not tell its result from a string */
};

/** A client that knows no pages gets a plain value, and one that knows no types gets a refusal. */
static void fit_to_client(const struct node_core *core, const struct step *step, const struct steps_run *run,
			  struct step_outcome *o)
{
	if (run->steps->whole && coll_is_root(o->result.type, o->result.value))
		return_whole(core, run->steps, step, &o->effect, &o->result, &o->plain);

	if (run->typed || o->result.type == VALUE_STRING)
		return;

	/* It may still test, replace or delete a collection. */
	if (o->result.value.size == 0 && o->effect.status != KV_WRONG_TYPE)
		return;

	write_effect_release(&o->effect);
	o->effect = refusal_of(REFUSAL_WRONG_TYPE, "the key holds a collection, which the client cannot read");
	o->result = result_of(step, &o->effect);
	o->is_unreadable = true;
}

static bool fails_transaction(const struct step *step, const struct steps_run *run, const struct step_outcome *o)
{
	/* If the pages can be loaded, the run is void. It goes on, to find what else it lacks. */
	if (o->effect.lacks_pages)
		return run->steps->pages == NULL;

	if (o->effect.status == KV_OK)
		return false;

	/* The client has not foreseen this refusal, even if its step is optional. */
	if (o->is_unreadable)
		return true;

	return !step->fields.optional;
}

static void count_towards_limits(const struct node_core *core, const struct step *step, struct steps_run *run,
				 const struct step_outcome *o)
{
	if (resp_failure_decode(blob_slice(o->effect.reply), NULL) == FAILURE_TOO_LARGE)
		run->met_limit |= core_collection_room(core, step->fields.bucket) > 0;

	run->returned += o->result.value.size;
	if (step->fields.kind == STEP_READ)
		run->returns_root |= coll_is_root(o->result.type, o->result.value);

	/* A command on a plain collection goes through all of it, even if it makes nothing. */
	size_t made = blob_slice(o->effect.value).size;
	if (step->fields.update.action == UPDATE_COLLECTION && !o->drafts)
		made = MAX(made, blob_slice(o->found->value).size);
	run->made += made;
}

static void apply_update(struct step *step, struct steps_run *run, const struct step_outcome *o)
{
	KV_ASSERT(o->effect.status == KV_OK);

	struct blob *value = o->effect.value;
	if (step->fields.copies)
		value = run->before.value;
	else if (o->drafts)
		value = o->found->value; /* until close_draft */

	step->key->drafted = o->drafts;
	write_key(&step->key->now, &o->effect, value, step->fields.fence);

	/* Only the last value of a key is stored. */
	run->written += blob_slice(step->key->now.value).size;
	if (o->found->written)
		run->written -= blob_slice(o->found->value).size;
}

/** As run_step, for a step that is not skipped. */
static struct response evaluate_step(const struct node_core *core, struct step *step, struct steps_run *run,
				     bool drafts, const struct key_value *found)
{
	struct response response = {.status = KV_OK};
	struct step_outcome o = {.drafts = drafts,
				 .found = found,
				 .effect = judge(core, run->steps, step, drafts, run->now_ms, &run->before)};

	o.result = result_of(step, &o.effect);
	fit_to_client(core, step, run, &o);
	count_towards_limits(core, step, run, &o);
	run->refused = o.effect.status != KV_OK;

	/* A transaction that fails reports only the step at fault. */
	if (fails_transaction(step, run, &o)) {
		response = failure(o.effect.status, o.effect.text);
		buf_clear(run->results);
		if (found->written) /* by an earlier step, so that version will never exist */
			o.result.version = VERSION_NONE;
	}
	response_add_result(run->results, &o.result);

	if (!run->refused && step->fields.kind == STEP_UPDATE)
		apply_update(step, run, &o);

	write_effect_release(&o.effect);
	buf_release(&o.plain);
	return response;
}

/** KV_OK unless STEP fails the transaction. */
static struct response run_step(const struct node_core *core, struct step *step, struct steps_run *run)
{
	const struct step *end = run->steps->items + run->steps->count;
	KV_ASSERT(step < end);

	/* Only a command on a root can use its draft. Other steps, and a copy, need the encoded value. */
	bool drafts = uses_draft(run->steps, step);
	bool is_copied = step + 1 < end && step[1].fields.copies;
	if (!drafts || is_copied)
		close_draft(step->key, run);

	struct key_value found = step->key->now;
	blob_ref(found.value);

	/* A chain ends at its first refusal. */
	struct response response = {.status = KV_OK};
	if (step->fields.chained && run->refused)
		response_add_result(run->results,
				    &(struct step_result){.status = KV_CONDITION_FAILED, .skipped = true});
	else
		response = evaluate_step(core, step, run, drafts, &found);

	blob_unref(run->before.value);
	run->before = found;
	return response;
}

/** The limit that the steps so far have passed, or NULL. */
static const char *excess(const struct steps_run *run)
{
	if (run->steps->upkeep)
		return NULL; /* a few large items may fill its pages */
	if (COVER_IF(run->met_limit, page_txn_lacks_room))
		return "a command would exceed a limit of its collection; change fewer items at a time";
	if (run->returned > TXN_SIZE_MAX)
		return "a transaction may return at most 16 MiB of values; read fewer keys";
	if (run->made > TXN_MADE_MAX)
		return "the steps of a transaction may make at most 64 MiB of values in all; combine those on one key";
	return run->written > TXN_SIZE_MAX ? steps_written_too_large_text : NULL;
}

struct response steps_run(const struct node_core *core, struct steps *steps, struct buf *results)
{
	return steps_run_at(core, steps, hlc_ms(core_clock(core)), results);
}

struct response steps_run_at(const struct node_core *core, struct steps *steps, uint64_t now_ms,
			     struct buf *results)
{
	struct steps_run run = {.steps = steps, .results = results, .now_ms = now_ms, .typed = steps->typed};
	struct response response = {.status = KV_OK};
	const char *too_large = NULL;
	uint32_t done = 0;
	buf_clear(results);
	if (steps->upkeep && !steps->upkeep(&steps->keys[0].now, blob_slice(steps->items[done++].value)))
		return failure(KV_CONDITION_FAILED, WRITE_OLD_ROOT_TEXT);
	while (done < steps->count && response.status == KV_OK && !too_large) {
		response = run_step(core, &steps->items[done++], &run);
		too_large = response.status == KV_OK ? excess(&run) : NULL;
	}
	blob_unref(run.before.value);
	if (steps->recallable && response.status == KV_OK && !too_large &&
	    (results->size > steps_kept_max(steps) || run.returns_root))
		too_large =
			"the results of a recallable transaction may have at most 64 KiB, and no collection with pages";
	for (uint32_t i = 0; i < steps->key_count; i++)
		close_draft(&steps->keys[i], &run);
	if (response.status == KV_OK && !too_large)
		too_large = excess(&run);
	if (too_large) {
		response = failure(KV_TOO_LARGE, too_large);
	} else {
		response.failed = response.status == KV_OK ? 0 : done;
		response.count = response.status == KV_OK ? done : 1;
		response.results = buf_slice(results);
	}
	if (response.status != KV_OK)
		steps_drop_writes(steps);
	return response;
}

bool steps_take_results(const struct steps *steps)
{
	for (const struct step *s = steps->items; s != steps->items + steps->count; s++) {
		const struct msg_update *u = &s->fields.update;
		bool is_command = u->action == UPDATE_COLLECTION || u->action == UPDATE_COMMAND;
		bool returns = s->fields.kind == STEP_READ || u->want_old || is_command;
		if (returns && s->key->now.written)
			return true;
	}
	return false;
}

uint64_t steps_digest(const struct steps *steps, uint64_t salt)
{
	uint64_t digest = salt;
	for (const struct step *step = steps->items; step != steps->items + steps->count; step++) {
		const struct txn_step *s = &step->fields;
		const struct msg_update *u = &s->update;
		const bool flags[] = {s->has_expected, s->if_present, s->still_absent, s->optional, s->chained,
				      s->copies,       u->if_match,   u->keep_ttl,     u->want_old};
		const uint64_t words[] = {s->kind,       s->bucket,       (uint64_t)s->delta, s->ttl_ms,
					  s->fence,      s->expected.hlc, s->expected.id,     u->action,
					  u->expires_ms, u->offset,       u->match_size,      u->if_ttl};
		digest = hash64_seeded(slice_of(flags, sizeof flags), digest);
		digest = hash64_seeded(slice_of(words, sizeof words), digest);
		digest = hash64_seeded(blob_slice(step->key->key), digest);
		/* A string adds nothing, as in the digests that 0.2.0 has stored. */
		digest = hash64_seeded(blob_slice(step->value), digest + s->type);
	}
	return digest;
}

struct txn_write step_key_write(const struct step_key *key)
{
	KV_ASSERT(step_key_is_stored(key));
	const struct key_value *v = &key->now;
	struct txn_write write = {.bucket = key->bucket,
				  .key = blob_slice(key->key),
				  .version = key->lock.expiry,
				  .tombstone = true,
				  .fence = v->fence};

	if (v->written) {
		KV_ASSERT(!v->exists || !key->gets_no_value);
		write.version = v->version;
		write.tombstone = !v->exists;
		write.manner = v->manner;
		write.type = v->type;
		write.expires_ms = v->expires_ms;
		write.value = blob_slice(v->value);
	}

	if (!version_is_none(key->lock.ballot)) {
		write.stored = version_max(key->lock.ballot, write.version);
		write.base = key->lock.base;
		write.is_first = key->lock.is_first;
		write.keeps_life = key->lock.keeps_life;
	}
	return write;
}

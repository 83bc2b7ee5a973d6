/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions: the list of steps, its request, and its results. */
#include <kv/types.h>

#include "base/decimal.h"
#include "client/api/call.h"
#include "client/model/trace.h"
#include "client/model/write_id.h"
#include "proto/keyhash.h"

/* NOLINTBEGIN(misc-redundant-expression): they must stay equal */
_Static_assert(KV_TXN_LARGE_KEYS_MAX == TXN_KEYS_MAX && KV_TXN_LARGE_STEPS_MAX == TXN_STEPS_MAX &&
		       KV_TXN_LARGE_SIZE_MAX == TXN_SIZE_MAX && KV_TXN_STEPS_PER_SEC == TXN_STEPS_PER_SEC &&
		       KV_TXN_BYTES_PER_SEC == TXN_BYTES_PER_SEC,
	       "the public header repeats these limits");
/* NOLINTEND(misc-redundant-expression) */

enum { KEY_QUOTED_MAX = 48 };

struct kv_txn {
	struct buf steps;     /* of struct txn_step */
	struct arena bytes;   /* their keys and values */
	size_t count, size;   /* also of the steps that were not kept */
	struct kv_error flaw; /* the first; from then on no step is kept */
};

struct kv_txn *kv_txn_new(void)
{
	struct kv_txn *txn = xcalloc(1, sizeof *txn);
	txn->bytes = ARENA_INIT(2 * (size_t)TXN_SIZE_MAX);
	return txn;
}

void kv_txn_free(struct kv_txn *txn)
{
	if (!txn)
		return;
	buf_release(&txn->steps);
	arena_release(&txn->bytes);
	free(txn);
}

void kv_txn_clear(struct kv_txn *txn)
{
	buf_clear(&txn->steps);
	arena_reset(&txn->bytes);
	txn->count = txn->size = 0;
	txn->flaw.status = KV_OK;
}

/* ---- Steps ---- */

static struct msg_txn steps_of(const struct kv_txn *txn)
{
	return (struct msg_txn){.count = (uint32_t)(txn->steps.size / sizeof(struct txn_step)),
				.steps = (const struct txn_step *)(const void *)txn->steps.data};
}

static enum kv_status keep(struct kv_txn *txn, struct txn_step step, struct kv_error *err)
{
	enum kv_status status = call_check_sizes(&(struct call_what){.key = step.key, .value = step.value}, err);
	if (status != KV_OK)
		return status;
	txn->size += step.key.size + step.value.size;
	if (txn->count == TXN_STEPS_MAX)
		return client_error(err, KV_TOO_LARGE, "a transaction may have at most %u steps", TXN_STEPS_MAX);
	if (txn->size > TXN_SIZE_MAX)
		return client_error(err, KV_TOO_LARGE, "a transaction may have at most %u MiB of keys and values",
				    TXN_SIZE_MAX >> 20);
	step.key = arena_copy(&txn->bytes, step.key);
	step.value = arena_copy(&txn->bytes, step.value);
	if (!step.key.data || !step.value.data || !buf_try_reserve(&txn->steps, sizeof step))
		return client_no_memory(err);
	buf_append(&txn->steps, &step, sizeof step);
	return KV_OK;
}

/** Counts a step, of which WHY says whether it is valid. */
static size_t count_step(struct kv_txn *txn, const struct kv_error *why)
{
	if (txn->flaw.status == KV_OK && why->status != KV_OK)
		(void)client_error(&txn->flaw, why->status, "step %zu: %.200s", txn->count, why->message);
	return txn->count++;
}

size_t call_add_step(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct txn_step step)
{
	struct kv_error why;
	step.bucket = bucket;
	step.key = slice_in(key);
	why.status = txn->flaw.status == KV_OK ? keep(txn, step, &why) : KV_OK;
	return count_step(txn, &why);
}

size_t kv_txn_if_version(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct kv_version version)
{
	return call_add_step(
		txn, bucket, key,
		(struct txn_step){STEP_CHECK, .has_expected = true, .expected = {version.hlc, version.id}});
}

size_t kv_txn_if_value(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct kv_slice value)
{
	const struct msg_update match = {.if_match = true, .match_size = (uint32_t)value.size};
	return call_add_step(txn, bucket, key,
			     (struct txn_step){STEP_CHECK, .value = slice_in(value), .update = match});
}

size_t kv_txn_if_absent(struct kv_txn *txn, uint32_t bucket, struct kv_slice key)
{
	return call_add_step(txn, bucket, key, (struct txn_step){STEP_CHECK, .has_expected = true});
}

size_t kv_txn_if_present(struct kv_txn *txn, uint32_t bucket, struct kv_slice key)
{
	return call_add_step(txn, bucket, key, (struct txn_step){STEP_CHECK, .if_present = true});
}

size_t kv_txn_get(struct kv_txn *txn, uint32_t bucket, struct kv_slice key)
{
	return call_add_step(txn, bucket, key, (struct txn_step){.kind = STEP_READ});
}

size_t kv_txn_put(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct kv_slice value, uint64_t ttl_ms)
{
	return kv_txn_put_typed(txn, bucket, key, KV_TYPE_STRING, value, ttl_ms);
}

size_t kv_txn_put_typed(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, enum kv_type type,
			struct kv_slice value, uint64_t ttl_ms)
{
	return call_add_step(txn, bucket, key,
			     (struct txn_step){STEP_UPDATE, .value = slice_in(value), .update.action = UPDATE_SET,
					       .ttl_ms = ttl_ms, .type = (enum value_type)type});
}

size_t kv_txn_del(struct kv_txn *txn, uint32_t bucket, struct kv_slice key)
{
	return call_add_step(txn, bucket, key, (struct txn_step){STEP_UPDATE, .update.action = UPDATE_DELETE});
}

size_t kv_txn_add(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, int64_t delta)
{
	const struct msg_update update = {.action = UPDATE_INCR, .keep_ttl = true};
	return call_add_step(txn, bucket, key, (struct txn_step){STEP_UPDATE, .update = update, .delta = delta});
}

size_t kv_txn_append(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct kv_slice value)
{
	const struct msg_update update = {.action = UPDATE_APPEND, .keep_ttl = true};
	return call_add_step(txn, bucket, key,
			     (struct txn_step){STEP_UPDATE, .value = slice_in(value), .update = update});
}

static enum kv_status step_options(const struct kv_options *given, struct kv_options *o, struct kv_error *err)
{
	enum kv_status status = given ? options_copy(given, o, sizeof *o, err) : KV_OK;
	if (status != KV_OK)
		return status;
	if (o->expected_hash)
		return client_error(err, KV_INVALID, "a transaction cannot compare hashes; use if_value");
	if (o->if_absent && (o->if_present || o->expected))
		return client_error(err, KV_INVALID, "if_absent excludes if_present and expected");
	return KV_OK;
}

/** Appends STEP with the bucket, conditions and fencing token of O. */
static size_t add_with(struct kv_txn *txn, const struct kv_options *o, struct kv_slice key, struct txn_step step)
{
	step.fence = o->fence;
	step.has_expected = o->if_absent || o->expected;
	step.if_present = o->if_present;
	if (o->expected)
		step.expected = (struct version){o->expected->hlc, o->expected->id};
	return call_add_step(txn, o->bucket, key, step);
}

size_t kv_txn_update(struct kv_txn *txn, const struct kv_options *options, struct kv_slice key,
		     const struct kv_update *update)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct kv_options o = KV_OPTIONS_INIT;
	struct call_what what = {0};
	struct kv_error why;
	if (step_options(options, &o, &why) != KV_OK || call_update_what(key, update, &bytes, &what, &why) != KV_OK)
		return count_step(txn, &why);
	return add_with(txn, &o, key,
			(struct txn_step){STEP_UPDATE, .value = what.value, .update = what.update,
					  .delta = what.delta, .ttl_ms = o.ttl_ms});
}

size_t kv_txn_move(struct kv_txn *txn, const struct kv_options *options, struct kv_slice from, struct kv_slice to)
{
	struct kv_options o = KV_OPTIONS_INIT;
	struct kv_error why;
	if (step_options(options, &o, &why) != KV_OK)
		return count_step(txn, &why);
	struct txn_step expiry = {STEP_UPDATE, .update.action = UPDATE_KEEP};
	call_add_step(txn, o.bucket, from, expiry);
	kv_txn_del(txn, o.bucket, from);
	size_t index =
		add_with(txn, &o, to, (struct txn_step){STEP_UPDATE, .update.action = UPDATE_SET, .copies = true});
	expiry.ttl_ms = o.ttl_ms == KV_TTL_NEVER ? 0 : o.ttl_ms;
	if (o.ttl_ms != 0)
		call_add_step(txn, o.bucket, to, expiry);
	return index;
}

/* ---- Requests ---- */

/** The options of a transaction are those of a strong put, without what belongs to one key. A default timeout grows by EXTRA_MS. */
static enum kv_status complete_options(const struct kv_client *client, const struct kv_options *given,
				       uint32_t extra_ms, struct kv_options *ret, struct kv_error *err)
{
	struct kv_options o = KV_OPTIONS_INIT;
	enum kv_status status = given ? options_copy(given, &o, sizeof o, err) : KV_OK;
	if (status != KV_OK)
		return status;
	if (!options_allow_strong(o.level))
		return client_error(err, KV_INVALID, "a transaction needs the level strong");
	if (options_has_condition(&o) || o.fence || o.ttl_ms)
		return client_error(
			err, KV_INVALID,
			"conditions, a fencing token and a time to live belong to a step; use kv_txn_update");
	o.size = sizeof o;
	o.level = KV_LEVEL_STRONG;
	if (o.timeout_ms == 0 && !client->engine.config.has_timeout)
		o.timeout_ms = client->engine.config.timeout_ms + extra_ms;
	return options_complete(&client->engine.config, OP_PUT, &o, ret, err);
}

static void prepare(struct kv_client *client, struct request *r, const struct kv_options *o,
		    const struct kv_write_id *id)
{
	struct msg_request *m = &r->msg.request;
	r->timeout_ms = o->timeout_ms;
	r->tries_max = client->engine.config.retry_attempts;
	m->level = LEVEL_STRONG;
	if (o->traceparent) {
		bool parsed = traceparent_parse(o->traceparent, &m->trace);
		KV_ASSERT(parsed); /* the options are complete */
	}
	if (id)
		request_set_id(r, id);
}

/** R borrows the steps of TXN, and holds a reference to the session. */
static enum kv_status prepare_commit(struct kv_client *client, struct request *r, const struct kv_options *options,
				     const struct kv_txn *txn, void (*done)(struct request *), struct kv_error *err)
{
	struct kv_options o = KV_OPTIONS_INIT;
	const char *why;
	if (!txn)
		return client_error(err, KV_INVALID, "the transaction is NULL: get one from kv_txn_new");
	if (txn->flaw.status != KV_OK)
		return client_error(err, txn->flaw.status, "%s", txn->flaw.message);
	const struct msg_txn steps = steps_of(txn);
	enum kv_status status = msg_txn_check(&steps, &why);
	if (status != KV_OK)
		return client_error(err, status, "%s", why);
	status = complete_options(client, options, txn_extra_ms(&steps), &o, err);
	if (status != KV_OK)
		return status;
	request_init(r, OP_TXN, TARGET_KEY, txn_writes(&steps) || o.write ? RETRY_FOUND : RETRY_READ, done);
	r->key_hash = key_hash(steps.steps[0].key);
	r->msg.request.txn = steps;
	prepare(client, r, &o, o.write);
	r->shares_default = !options || options->timeout_ms == 0;
	r->session = o.session ? session_ref(o.session) : NULL;
	return KV_OK;
}

static enum kv_status prepare_outcome(struct kv_client *client, struct request *r, const struct kv_options *options,
				      const struct kv_write_id *id, void (*done)(struct request *),
				      struct kv_error *err)
{
	struct kv_options o = KV_OPTIONS_INIT;
	if (!id || !write_id_is_set(id))
		return client_error(err, KV_INVALID, "the request ID is empty");
	enum kv_status status = complete_options(client, options, /* extra_ms= */ 0, &o, err);
	if (status != KV_OK)
		return status;
	request_init(r, OP_TXN_OUTCOME, TARGET_ANY, RETRY_READ, done);
	prepare(client, r, &o, id);
	r->shares_default = !options || options->timeout_ms == 0;
	return KV_OK;
}

/** R has its outcome. That no transaction has the ID of another kind of write says nothing about that write. */
static enum kv_status check_place(struct request *r, struct kv_error *err)
{
	const struct kv_write_id id = request_write_id(r);
	if (write_id_place(&id) != WRITE_IN_BUCKET || r->reply->msg.result.outcome == OUTCOME_COMMITTED)
		return KV_OK;
	reply_unref(TAKE_PTR(r->reply));
	return client_error(err, KV_INVALID,
			    "the request ID belongs to a write of one key, not to a transaction; give its key");
}

static void note_versions(const struct request *r)
{
	const struct msg_txn *txn = &r->msg.request.txn;
	const struct msg_txn_result *told = &r->reply->msg.result.txn;
	size_t first = told->failed > 0 ? told->failed - 1 : 0;
	for (size_t i = 0; i < told->count && first + i < txn->count; i++) {
		const struct txn_step *step = &txn->steps[first + i];
		session_note(r->session, session_key_hash(step->bucket, step->key), told->results[i].version);
	}
	/* The versions of its writes are lost too, and what the session has of those keys is older. */
	bool lost = r->error.status == KV_OK && r->reply->msg.result.update.lost;
	hlc_t before = r->reply->msg.hlc + hlc_from_ms(HLC_LIMIT_AHEAD_MS);
	for (uint32_t i = 0; lost && i < txn->count; i++) {
		const struct txn_step *step = &txn->steps[i];
		if (step->kind == STEP_UPDATE)
			session_forget(r->session, session_key_hash(step->bucket, step->key), before);
	}
}

/** The item of a request that has ended. The message of a failed transaction gets its step and key. */
static struct kv_item take_item(struct request *r)
{
	if (r->session && r->reply && r->reply->msg.opcode == OP_TXN)
		note_versions(r);
	struct kv_item item = call_take_item(r);
	size_t index;
	if (!kv_txn_failed(&item, &index) || index >= r->msg.request.txn.count)
		return item;
	const struct kv_error told = r->error;
	struct slice key = r->msg.request.txn.steps[index].key;
	snprintf(r->error.message, sizeof r->error.message, "step %zu, key \"%.*s\": %.150s", index,
		 (int)MIN(key.size, (size_t)KEY_QUOTED_MAX), (const char *)key.data, told.message);
	for (char *at = r->error.message; *at; at++)
		*at = (unsigned char)*at < ' ' ? '?' : *at;
	return item;
}

enum kv_status kv_txn_commit(struct kv_client *client, const struct kv_options *options, const struct kv_txn *txn,
			     struct kv_item *ret_item, struct kv_error *err)
{
	struct call call = {0};
	if (ret_item)
		*ret_item = (struct kv_item){0};
	enum kv_status status = prepare_commit(client, &call.request, options, txn, call_done, err);
	if (status != KV_OK)
		return status;
	status = call_run(client, &call, err);
	struct kv_item item = take_item(&call.request);
	if (err && status == KV_CONDITION_FAILED)
		*err = call.request.error;
	if (ret_item)
		*ret_item = item;
	else
		kv_item_release(&item);
	return status;
}

enum kv_status kv_txn_outcome(struct kv_client *client, const struct kv_options *options,
			      const struct kv_write_id *id, enum kv_write_outcome *ret_outcome,
			      struct kv_error *err)
{
	struct call call = {0};
	enum kv_status status = prepare_outcome(client, &call.request, options, id, call_done, err);
	if (status == KV_OK)
		status = call_run(client, &call, err);
	if (status == KV_OK)
		status = check_place(&call.request, err);

	CLEANUP(kv_item_release) struct kv_item item = call_take_item(&call.request);
	if (status == KV_OK)
		*ret_outcome = kv_item_outcome(&item);
	return status;
}

/* ---- With a callback ---- */

struct async_txn {
	struct request request;
	struct kv_client *client;
	kv_callback callback;
	void *arg;
	struct txn_step steps[]; /* followed by their keys and values */
};

static void async_done(struct request *r)
{
	struct async_txn *call = container_of(r, struct async_txn, request);
	if (r->msg.opcode == OP_TXN_OUTCOME && r->error.status == KV_OK)
		(void)check_place(r, &r->error);
	struct kv_item item = take_item(r);
	call->callback(call->client, &r->error, &item, call->arg);
	kv_item_release(&item);
	free(call);
}

static void move_to(uint8_t **at, struct slice *bytes)
{
	if (bytes->size > 0)
		bytes->data = memcpy(*at, bytes->data, bytes->size);
	*at += bytes->size;
}

/** Submits a copy of PREPARED and of its steps. */
static enum kv_status submit(struct kv_client *client, const struct request *prepared, kv_callback callback,
			     void *arg, struct kv_error *err)
{
	const struct msg_txn *txn = &prepared->msg.request.txn;
	if (!callback)
		return client_error(err, KV_INVALID, "an asynchronous call needs a callback");
	CLEANUP(free_ptr)
	struct async_txn *call = malloc(sizeof *call + txn->count * sizeof *txn->steps + txn_size(txn));
	if (!call)
		return client_error(err, KV_OVERLOADED, "out of memory for %zu bytes", txn_size(txn));
	*call = (struct async_txn){.request = *prepared, .client = client, .callback = callback, .arg = arg};
	uint8_t *at = (uint8_t *)(call->steps + txn->count);
	for (uint32_t i = 0; i < txn->count; i++) {
		call->steps[i] = txn->steps[i];
		move_to(&at, &call->steps[i].key);
		move_to(&at, &call->steps[i].value);
	}
	struct request *r = &call->request;
	r->msg.request.txn.steps = call->steps;
	enum kv_status status = engine_submit(&client->engine, &r, 1, err);
	if (status != KV_OK)
		return status;
	(void)TAKE_PTR(call); /* its callback frees it, perhaps already has */
	return client_ok(err);
}

enum kv_status kv_txn_commit_async(struct kv_client *client, const struct kv_options *options,
				   const struct kv_txn *txn, kv_callback callback, void *arg, struct kv_error *err)
{
	struct request r = {0};
	enum kv_status status = prepare_commit(client, &r, options, txn, async_done, err);
	if (status == KV_OK)
		status = submit(client, &r, callback, arg, err);
	if (status != KV_OK)
		call_abandon(&r);
	return status;
}

enum kv_status kv_txn_outcome_async(struct kv_client *client, const struct kv_options *options,
				    const struct kv_write_id *id, kv_callback callback, void *arg,
				    struct kv_error *err)
{
	struct request r = {0};
	enum kv_status status = prepare_outcome(client, &r, options, id, async_done, err);
	return status == KV_OK ? submit(client, &r, callback, arg, err) : status;
}

/* ---- Results ---- */

static const struct msg_txn_result *results_of(const struct kv_item *item)
{
	static const struct msg_txn_result none;
	const struct reply *r = (const struct reply *)item->memory;
	return r && r->msg.opcode == OP_TXN ? &r->msg.result.txn : &none;
}

bool kv_txn_failed(const struct kv_item *item, size_t *ret_step)
{
	const struct msg_txn_result *txn = results_of(item);
	if (txn->failed > 0)
		*ret_step = txn->failed - 1;
	return txn->failed > 0;
}

static const struct step_result *result_at(const struct kv_item *item, size_t step)
{
	const struct msg_txn_result *txn = results_of(item);
	size_t first = txn->failed > 0 ? txn->failed - 1 : 0;
	return step < first || step - first >= txn->count ? NULL : &txn->results[step - first];
}

enum kv_type kv_txn_result_type(const struct kv_item *item, size_t step)
{
	const struct step_result *r = result_at(item, step);
	return r ? (enum kv_type)r->type : KV_TYPE_STRING;
}

bool kv_txn_result(const struct kv_item *item, size_t step, struct kv_txn_result *ret_result)
{
	const struct step_result *r = result_at(item, step);
	if (!r)
		return false;
	int64_t number;
	*ret_result = (struct kv_txn_result){.status = r->status,
					     .existed = r->existed,
					     .value = r->value.size == 0 && r->existed ? kv_slice_str("")
										       : slice_out(r->value),
					     .number = decimal_parse(r->value, &number) ? number : 0,
					     .version = {r->version.hlc, r->version.id},
					     .expires_ms = r->expires_ms};
	return true;
}

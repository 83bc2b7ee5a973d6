/* SPDX-License-Identifier: Apache-2.0 */
/* The calls about one key, waiting and not. */
#include <kv/types.h>

#include "client/api/call.h"
#include "proto/keyhash.h"

/* An update takes the options of a strong put. */
static enum kv_status complete_options(const struct kv_client *client, uint16_t opcode,
				       const struct kv_options *given, struct kv_options *ret, struct kv_error *err)
{
	if (opcode != OP_UPDATE)
		return options_complete(&client->engine.config, opcode, given, ret, err);
	struct kv_options o = KV_OPTIONS_INIT;
	enum kv_status status = given ? options_copy(given, &o, sizeof o, err) : KV_OK;
	if (status != KV_OK)
		return status;
	if (!options_allow_strong(o.level))
		return client_error(err, KV_INVALID, "an update needs the level strong");
	o.size = sizeof o;
	o.level = KV_LEVEL_STRONG;
	return options_complete(&client->engine.config, OP_PUT, &o, ret, err);
}

/* ---- Waiting ---- */

/* An item is told with KV_OK and KV_CONDITION_FAILED; with KV_NOT_FOUND only its receipt is worth it, with an error its
 * timeline. */
static bool tells_item(enum kv_status status, const struct kv_item *item)
{
	return status == KV_OK || status == KV_CONDITION_FAILED || item->receipt || kv_item_timeline(item);
}

/* An update whose value is lost must not look like one that found no value. */
static enum kv_status check_lost(enum kv_status status, const struct kv_item *item, struct kv_error *err)
{
	if (status != KV_OK || !kv_item_is_lost(item))
		return status;
	status = client_error(err, KV_IN_DOUBT,
			      "the update was applied, but the value that it returns was lost with its response; "
			      "do not repeat it");
	if (err) {
		err->in_doubt = true;
		err->write = item->write;
	}
	return status;
}

static enum kv_status run_one(struct kv_client *client, const struct call_what *what,
			      const struct kv_options *options, struct kv_item *ret_item, struct kv_error *err)
{
	struct kv_options o;
	struct call call;
	if (ret_item)
		*ret_item = (struct kv_item){0};
	enum kv_status status = complete_options(client, what->opcode, options, &o, err);
	if (status == KV_OK)
		status = call_may_wait(client, err);
	if (status == KV_OK)
		status = call_prepare(client, &call.request, what, &o, call_done, err);
	if (status != KV_OK)
		return status;
	defaults_follow(&client->engine.config, &call.request, options);
	status = call_run(client, &call, err);
	struct kv_item item = call_take_item(&call.request);
	bool tells = tells_item(status, &item);
	status = check_lost(status, &item, err);
	if (ret_item && tells)
		*ret_item = item;
	else
		kv_item_release(&item);
	return status;
}

enum kv_status call_one(struct kv_client *client, const struct call_what *what, const struct kv_options *options,
			struct kv_item *ret_item, struct kv_error *err)
{
	return run_one(client, what, options, ret_item, err);
}

enum kv_status kv_get(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      struct kv_item *ret_item, struct kv_error *err)
{
	struct call_what what = {.opcode = OP_GET, .key = slice_in(key)};
	return run_one(client, &what, options, ret_item, err);
}

enum kv_status kv_put(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      struct kv_slice value, struct kv_item *ret_item, struct kv_error *err)
{
	struct call_what what = {.opcode = OP_PUT, .key = slice_in(key), .value = slice_in(value)};
	return run_one(client, &what, options, ret_item, err);
}

enum kv_status kv_put_typed(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    enum kv_type type, struct kv_slice value, struct kv_item *ret_item,
			    struct kv_error *err)
{
	struct call_what what = {
		.opcode = OP_PUT, .key = slice_in(key), .value = slice_in(value), .type = (enum value_type)type};
	return run_one(client, &what, options, ret_item, err);
}

enum kv_status kv_del(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      struct kv_item *ret_item, struct kv_error *err)
{
	struct call_what what = {.opcode = OP_DEL, .key = slice_in(key)};
	return run_one(client, &what, options, ret_item, err);
}

/* OPTIONS with the condition of kv_cas. */
static enum kv_status cas_options(const struct kv_options *options, const struct kv_version *expected,
				  struct kv_options *ret, struct kv_error *err)
{
	struct kv_options o = KV_OPTIONS_INIT;
	enum kv_status status = options ? options_copy(options, &o, sizeof o, err) : KV_OK;
	if (status != KV_OK)
		return status;
	if (o.expected || o.if_absent)
		return client_error(err, KV_INVALID,
				    "kv_cas takes its condition as an argument: do not set expected or if_absent");
	o.size = sizeof o;
	o.expected = expected;
	o.if_absent = !expected;
	*ret = o;
	return KV_OK;
}

enum kv_status kv_cas(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      const struct kv_version *expected, struct kv_slice value, struct kv_item *ret_item,
		      struct kv_error *err)
{
	struct kv_options o;
	if (ret_item)
		*ret_item = (struct kv_item){0};
	enum kv_status status = cas_options(options, expected, &o, err);
	return status == KV_OK ? kv_put(client, &o, key, value, ret_item, err) : status;
}

/* The number in the answer to an update that was carried out. */
static enum kv_status run_number(struct kv_client *client, const struct call_what *what,
				 const struct kv_options *options, int64_t *ret_number, struct kv_item *ret_item,
				 struct kv_error *err)
{
	struct kv_item item;
	enum kv_status status = run_one(client, what, options, &item, err);
	if (status == KV_OK && !kv_item_number(&item, ret_number)) {
		status = client_error(err, KV_INTERNAL, "the node applied the write but did not return the number");
		if (err) {
			err->in_doubt = true;
			err->write = item.write;
		}
		kv_item_release(&item);
	}
	if (ret_item)
		*ret_item = item;
	else
		kv_item_release(&item);
	return status;
}

enum kv_status kv_add(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      int64_t delta, int64_t *ret_sum, struct kv_item *ret_item, struct kv_error *err)
{
	int64_t sum;
	struct call_what what = {.opcode = OP_ADD, .key = slice_in(key), .delta = delta};
	enum kv_status status = run_number(client, &what, options, &sum, ret_item, err);
	if (status == KV_OK && ret_sum)
		*ret_sum = sum;
	return status;
}

enum kv_status kv_append(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			 struct kv_slice value, uint64_t *ret_size, struct kv_item *ret_item, struct kv_error *err)
{
	int64_t size;
	struct call_what what = {.opcode = OP_APPEND, .key = slice_in(key), .value = slice_in(value)};
	enum kv_status status = run_number(client, &what, options, &size, ret_item, err);
	if (status == KV_OK && ret_size)
		*ret_size = (uint64_t)size;
	return status;
}

_Static_assert(KV_UPDATE_KEEP == (int)UPDATE_KEEP && KV_UPDATE_ADD_FLOAT == (int)UPDATE_INCR_FLOAT &&
		       KV_IF_TTL_NONE == (int)IF_TTL_NONE && KV_IF_TTL_EARLIER == (int)IF_TTL_EARLIER,
	       "the public header repeats the protocol's numbers");

enum kv_status call_update_what(struct kv_slice key, const struct kv_update *given, struct buf *bytes,
				struct call_what *ret, struct kv_error *err)
{
	struct kv_update u;
	if (!given)
		return client_error(err, KV_INVALID, "the update is NULL: initialize one with KV_UPDATE_INIT");
	enum kv_status status = options_copy(given, &u, sizeof u, err);
	if (status != KV_OK)
		return status;
	struct slice value = slice_in(u.value), match = u.if_value ? slice_in(*u.if_value) : slice_of(NULL, 0);
	if (u.expires_ms > TTL_MS_MAX)
		return client_error(err, KV_INVALID, "expires_ms is above 2^47; use 0 for no expiry");
	if (value.size > VALUE_SIZE_MAX || match.size > VALUE_SIZE_MAX - value.size)
		return client_error(err, KV_TOO_LARGE, "value and if_value may have at most %u bytes together",
				    VALUE_SIZE_MAX);
	if (match.size > 0) {
		if (!buf_try_reserve(bytes, value.size + match.size))
			return client_no_memory(err);
		buf_append(bytes, value.data, value.size);
		buf_append(bytes, match.data, match.size);
		value = buf_slice(bytes);
	}
	*ret = (struct call_what){.opcode = OP_UPDATE, .key = slice_in(key), .value = value, .delta = u.delta};
	ret->update = (struct msg_update){.action = (enum update_action)u.action,
					  .expires_ms = u.expires_ms,
					  .offset = u.offset,
					  .match_size = (uint32_t)match.size,
					  .if_ttl = u.if_ttl,
					  .if_match = u.if_value != NULL,
					  .keep_ttl = u.keep_ttl,
					  .want_old = u.return_old};
	return KV_OK;
}

enum kv_status kv_update(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			 const struct kv_update *update, struct kv_item *ret_item, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct call_what what = {0};
	if (ret_item)
		*ret_item = (struct kv_item){0};
	enum kv_status status = call_update_what(key, update, &bytes, &what, err);
	return status == KV_OK ? run_one(client, &what, options, ret_item, err) : status;
}

/** HASH is that of a key of the write, or 0. */
static enum kv_status make_id(struct kv_client *client, uint64_t hash, unsigned timeout_ms,
			      struct kv_write_id *ret_id, struct kv_error *err)
{
	struct call call;
	enum kv_status status = options_check_timeout(timeout_ms, err);
	if (status != KV_OK)
		return status;
	call_init(client, &call, OP_PUT, TARGET_CLOCK, RETRY_SAME, timeout_ms);
	call.request.key_hash = hash;
	status = call_run(client, &call, err);
	if (status == KV_OK)
		*ret_id = request_write_id(&call.request);
	return status;
}

enum kv_status kv_write_id_new(struct kv_client *client, unsigned timeout_ms, struct kv_write_id *ret_id,
			       struct kv_error *err)
{
	return make_id(client, /* hash= */ 0, timeout_ms, ret_id, err);
}

enum kv_status kv_write_id_new_for(struct kv_client *client, struct kv_slice key, unsigned timeout_ms,
				   struct kv_write_id *ret_id, struct kv_error *err)
{
	enum kv_status status = call_check_sizes(&(struct call_what){.key = slice_in(key)}, err);
	return status == KV_OK ? make_id(client, key_hash(slice_in(key)), timeout_ms, ret_id, err) : status;
}

/* ---- With a callback ---- */

struct async_call {
	struct request request;
	struct kv_client *client;
	kv_callback callback;
	void *arg;
	uint8_t bytes[]; /* key, then value */
};

static void async_done(struct request *r)
{
	struct async_call *call = container_of(r, struct async_call, request);
	struct kv_item item = call_take_item(r);
	(void)check_lost(r->error.status, &item, &r->error);
	call->callback(call->client, &r->error, &item, call->arg);
	kv_item_release(&item);
	free(call);
}

/* Copies key and value behind the call, and makes WHAT mean the copies. NULL: out of memory. */
static struct async_call *new_async(struct call_what *what)
{
	size_t key_size = what->key.size, value_size = what->value.size;
	struct async_call *call = malloc(sizeof *call + key_size + value_size);
	if (!call)
		return NULL;
	if (key_size > 0)
		memcpy(call->bytes, what->key.data, key_size);
	if (value_size > 0)
		memcpy(call->bytes + key_size, what->value.data, value_size);
	what->key = slice_of(call->bytes, key_size);
	what->value = slice_of(call->bytes + key_size, value_size);
	return call;
}

static enum kv_status start_async(struct kv_client *client, struct call_what *what,
				  const struct kv_options *options, kv_callback callback, void *arg,
				  struct kv_error *err)
{
	if (!callback)
		return client_error(err, KV_INVALID, "an asynchronous call needs a callback");
	struct kv_options o;
	enum kv_status status = complete_options(client, what->opcode, options, &o, err);
	if (status == KV_OK)
		status = call_check_sizes(what, err);
	if (status != KV_OK)
		return status;
	CLEANUP(free_ptr) struct async_call *call = new_async(what);
	if (!call)
		return client_error(err, KV_OVERLOADED, "out of memory for %zu bytes",
				    what->key.size + what->value.size);
	call->client = client;
	call->callback = callback;
	call->arg = arg;
	struct request *r = &call->request;
	status = call_prepare(client, r, what, &o, async_done, err);
	if (status != KV_OK)
		return status;
	defaults_follow(&client->engine.config, r, options);
	status = engine_submit(&client->engine, &r, 1, err);
	if (status != KV_OK) {
		call_abandon(r);
		return status;
	}
	(void)TAKE_PTR(call); /* its callback frees it, perhaps already has */
	return client_ok(err);
}

enum kv_status call_one_async(struct kv_client *client, struct call_what *what, const struct kv_options *options,
			      kv_callback callback, void *arg, struct kv_error *err)
{
	return start_async(client, what, options, callback, arg, err);
}

enum kv_status kv_get_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    kv_callback callback, void *arg, struct kv_error *err)
{
	struct call_what what = {.opcode = OP_GET, .key = slice_in(key)};
	return start_async(client, &what, options, callback, arg, err);
}

enum kv_status kv_put_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    struct kv_slice value, kv_callback callback, void *arg, struct kv_error *err)
{
	struct call_what what = {.opcode = OP_PUT, .key = slice_in(key), .value = slice_in(value)};
	return start_async(client, &what, options, callback, arg, err);
}

enum kv_status kv_put_typed_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				  enum kv_type type, struct kv_slice value, kv_callback callback, void *arg,
				  struct kv_error *err)
{
	struct call_what what = {
		.opcode = OP_PUT, .key = slice_in(key), .value = slice_in(value), .type = (enum value_type)type};
	return start_async(client, &what, options, callback, arg, err);
}

enum kv_status kv_del_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    kv_callback callback, void *arg, struct kv_error *err)
{
	struct call_what what = {.opcode = OP_DEL, .key = slice_in(key)};
	return start_async(client, &what, options, callback, arg, err);
}

enum kv_status kv_cas_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    const struct kv_version *expected, struct kv_slice value, kv_callback callback,
			    void *arg, struct kv_error *err)
{
	struct kv_options o;
	enum kv_status status = cas_options(options, expected, &o, err);
	return status == KV_OK ? kv_put_async(client, &o, key, value, callback, arg, err) : status;
}

enum kv_status kv_add_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    int64_t delta, kv_callback callback, void *arg, struct kv_error *err)
{
	struct call_what what = {.opcode = OP_ADD, .key = slice_in(key), .delta = delta};
	return start_async(client, &what, options, callback, arg, err);
}

enum kv_status kv_append_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			       struct kv_slice value, kv_callback callback, void *arg, struct kv_error *err)
{
	struct call_what what = {.opcode = OP_APPEND, .key = slice_in(key), .value = slice_in(value)};
	return start_async(client, &what, options, callback, arg, err);
}

enum kv_status kv_update_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			       const struct kv_update *update, kv_callback callback, void *arg,
			       struct kv_error *err)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct call_what what = {0};
	enum kv_status status = call_update_what(key, update, &bytes, &what, err);
	return status == KV_OK ? start_async(client, &what, options, callback, arg, err) : status;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What became of a write. A node says "not applied" of any write that it does not find where it was asked, and a caller who believed
 * that would write twice. So the caller's bucket is asked first, and that settles it only if the write is found, or its ID names that
 * place (client/model/write_id.h). Otherwise the place that the ID names is asked, and then all others, because an ID of an earlier
 * release may only seem to name one.
 */
#include <kv/catalog.h>
#include <kv/txn.h>

#include "client/api/call.h"
#include "client/model/write_id.h"

struct outcome_search {
	struct kv_options options; /* without pointers */
	struct call_what what;
	usec_t deadline_us;  /* 0: each request has the default timeout */
	struct kv_item item; /* the answer so far; without an outcome if the caller's bucket has refused */
	bool anywhere;       /* the search has gone beyond the place that the ID names */
	kv_callback callback;
	void *arg;
	uint8_t key[]; /* with a callback */
};

static enum kv_status search_init(struct outcome_search *s, const struct kv_client *client,
				  const struct kv_options *options, struct kv_slice key,
				  const struct kv_write_id *id, struct kv_error *err)
{
	const struct kv_config *config = &client->engine.config;
	struct kv_options o = KV_OPTIONS_INIT;
	if (!id || !write_id_is_set(id))
		return client_error(err, KV_INVALID, "the request ID is empty");
	enum kv_status status = options_complete(config, OP_OUTCOME, options, &o, err);
	if (status != KV_OK)
		return status;
	s->options = (struct kv_options){.size = sizeof o, .bucket = o.bucket, .receipt = o.receipt};
	s->what = (struct call_what){.opcode = OP_OUTCOME, .key = slice_in(key), .write = *id};
	if (o.timeout_ms != 0 || config->has_timeout)
		s->deadline_us = clock_mono_us() + options_timeout_ms(config, o.timeout_ms) * USEC_PER_MSEC;
	return call_check_sizes(&s->what, err);
}

/** True if the answer of the caller's bucket, STATUS and ITEM, is that of the call. */
static bool is_settled(const struct outcome_search *s, enum kv_status status, const struct kv_item *item)
{
	const struct kv_write_id *id = &s->what.write;
	if (write_id_place(id) == WRITE_ANYWHERE)
		return status != KV_OK || kv_item_outcome(item) != KV_WRITE_NOT_APPLIED;
	if (write_id_place(id) == WRITE_IN_BUCKET && write_id_fits_bucket(id, s->options.bucket))
		return true;
	return status == KV_OK ? kv_item_outcome(item) == KV_WRITE_COMMITTED : status != KV_DENIED;
}

static struct kv_options options_for(const struct outcome_search *s, uint32_t bucket)
{
	struct kv_options o = s->options;
	usec_t left_us = s->deadline_us - MIN(s->deadline_us, clock_mono_us());
	o.bucket = bucket;
	o.timeout_ms = s->deadline_us ? MAX((uint32_t)(left_us / USEC_PER_MSEC), 1u) : 0;
	return o;
}

static bool is_found(const struct outcome_search *s) { return kv_item_outcome(&s->item) == KV_WRITE_COMMITTED; }

/** Asks one more place: *BUCKET, or with NULL the records of transactions. "Not applied" needs the word of all. */
static enum kv_status ask(struct kv_client *client, struct outcome_search *s, const uint32_t *bucket,
			  struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	if (is_found(s) || (bucket && *bucket == s->options.bucket))
		return KV_OK;
	const struct kv_options o = options_for(s, bucket ? *bucket : 0);
	enum kv_status status = bucket ? call_one(client, &s->what, &o, &item, err)
				       : call_txn_outcome(client, &o, &s->what.write, &item, err);
	if (status == KV_OK && (kv_item_outcome(&item) != KV_WRITE_NOT_APPLIED || !kv_item_outcome(&s->item))) {
		kv_item_release(&s->item);
		s->item = kv_item_ref(&item);
	}
	if (!bucket && status == KV_INVALID && write_id_place(&s->what.write) == WRITE_IN_BUCKET)
		return KV_OK; /* no transaction has committed with this ID */
	/* This user cannot have written there. */
	bool closed = status == KV_DENIED || status == KV_UNSUPPORTED;
	return closed && s->anywhere ? KV_OK : status;
}

static enum kv_status ask_named_buckets(struct kv_client *client, struct outcome_search *s, struct kv_error *err)
{
	struct kv_catalog *catalog = NULL;
	bool asked = s->anywhere;
	enum kv_status status = kv_catalog_get(client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, NULL,
					       options_for(s, 0).timeout_ms, &catalog, err);
	if (status == KV_UNSUPPORTED) /* so no bucket has a name */
		status = KV_OK;
	for (size_t i = 0; catalog && status == KV_OK && i < catalog->bucket_count; i++) {
		if (!s->anywhere && !write_id_fits_bucket(&s->what.write, catalog->buckets[i].number))
			continue;
		asked = true;
		status = ask(client, s, &catalog->buckets[i].number, err);
	}
	kv_catalog_free(catalog);
	if (status == KV_OK && !asked)
		return client_error(err, KV_INVALID,
				    "the request ID belongs to a write in another bucket than %u; give that bucket",
				    s->options.bucket);
	return status;
}

static enum kv_status ask_own_place(struct kv_client *client, struct outcome_search *s, struct kv_error *err)
{
	enum write_place place = write_id_place(&s->what.write);
	uint32_t bucket;
	if (place == WRITE_IN_BUCKET)
		return write_id_bucket(&s->what.write, &bucket) ? ask(client, s, &bucket, err)
								: ask_named_buckets(client, s, err);
	return place == WRITE_IN_TXN ? ask(client, s, /* bucket= */ NULL, err) : KV_OK;
}

static enum kv_status ask_anywhere(struct kv_client *client, struct outcome_search *s, struct kv_error *err)
{
	s->anywhere = true;
	enum kv_status status = ask(client, s, /* bucket= */ NULL, err);
	if (status == KV_OK)
		status = ask(client, s, &(uint32_t){0}, err);
	return status == KV_OK && !is_found(s) ? ask_named_buckets(client, s, err) : status;
}

/** Asks the other places. A kv_work_fn. */
static enum kv_status search(struct kv_client *client, void *arg, struct kv_error *err)
{
	struct outcome_search *s = arg;
	enum kv_status status = ask_own_place(client, s, err);
	if (status == KV_OK)
		status = ask_anywhere(client, s, err);
	else if (status == KV_INVALID || status == KV_DENIED || status == KV_UNSUPPORTED)
		(void)ask_anywhere(client, s,
				   &(struct kv_error){0}); /* only finding the write overrules that error */
	if (status == KV_OK || is_found(s))
		return client_ok(err);
	kv_item_release(&s->item);
	return status;
}

enum kv_status kv_outcome(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			  const struct kv_write_id *id, enum kv_write_outcome *ret_outcome,
			  struct kv_item *ret_item, struct kv_error *err)
{
	struct outcome_search s = {0};
	enum kv_status status = search_init(&s, client, options, key, id, err);
	if (status == KV_OK)
		status = call_one(client, &s.what, options, &s.item, err);
	if (!is_settled(&s, status, &s.item))
		status = search(client, &s, err);
	if (status == KV_OK)
		*ret_outcome = kv_item_outcome(&s.item);
	if (ret_item)
		*ret_item = s.item;
	else
		kv_item_release(&s.item);
	return status;
}

enum kv_status kv_outcome_text(struct kv_client *client, const struct kv_options *options, const char *text,
			       enum kv_write_outcome *ret_outcome, struct kv_item *ret_item, struct kv_error *err)
{
	struct kv_write_id id;
	size_t key_size;
	if (ret_item)
		*ret_item = (struct kv_item){0};
	CLEANUP(free_ptr) uint8_t *key = malloc(strlen(text) + 1);
	if (!key)
		return client_no_memory(err);
	if (!kv_write_id_parse(text, &id, key, &key_size))
		return client_error(err, KV_INVALID, "\"%.100s\" is not a valid request ID", text);
	if (key_size == 0)
		return kv_txn_outcome(client, options, &id, ret_outcome, err);
	return kv_outcome(client, options, kv_slice_of(key, key_size), &id, ret_outcome, ret_item, err);
}

/* ---- With a callback ---- */

static void on_searched(struct kv_client *client, const struct kv_error *error, const struct kv_item *none,
			void *arg)
{
	struct outcome_search *s = arg;
	s->callback(client, error, &s->item, s->arg);
	kv_item_release(&s->item);
	free(s);
}

static void on_first_answer(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
			    void *arg)
{
	struct outcome_search *s = arg;
	struct kv_error why = *error;
	s->item = kv_item_ref(item);
	if (!is_settled(s, error->status, item)) {
		if (kv_work_async(client, search, on_searched, s, &why) == KV_OK)
			return;
		kv_item_release(&s->item);
	}
	on_searched(client, &why, NULL, s);
}

enum kv_status kv_outcome_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				const struct kv_write_id *id, kv_callback callback, void *arg, struct kv_error *err)
{
	struct outcome_search first = {.callback = callback, .arg = arg};
	if (!callback)
		return client_error(err, KV_INVALID, "an asynchronous call needs a callback");
	enum kv_status status = search_init(&first, client, options, key, id, err);
	if (status != KV_OK)
		return status;
	struct outcome_search *s = xmalloc(sizeof *s + key.size);
	*s = first;
	s->what.key.data = memcpy(s->key, key.data, key.size);
	status = call_one_async(client, &first.what, options, on_first_answer, s, err);
	if (status != KV_OK)
		free(s);
	return status;
}

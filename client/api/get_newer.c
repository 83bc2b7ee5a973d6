/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_get_newer: WAIT polls (long_poll.h) until one shows a change. When the time is nearly up, a strong get decides, so that
 * "did not change" is never reported without a read.
 */
#include <kv/watch.h>

#include "client/api/call.h"
#include "client/engine/long_poll.h"
#include "proto/keyhash.h"

struct get_newer_wait {
	struct call call; /* with a waiter if it blocks */
	struct kv_client *client;
	struct kv_version known;
	uint32_t bucket, timeout_ms, wait_ms;
	usec_t until_us;
	kv_callback callback;
	void *arg;
	size_t key_size;
	uint8_t key[];
};

static void on_read(struct request *r);

static void prepare_read(struct get_newer_wait *w, bool after_failure)
{
	struct request *r = &w->call.request;
	usec_t now_us = clock_mono_us();
	uint64_t left_ms = (w->until_us - MIN(w->until_us, now_us) + USEC_PER_MSEC - 1) / USEC_PER_MSEC;
	if (left_ms > POLL_READ_MS) {
		poll_init(r, OP_WAIT, (uint32_t)MIN(left_ms, (uint64_t)POLL_PARK_MS), after_failure, on_read);
		r->timeout_ms = (uint32_t)MIN(left_ms + POLL_READ_MS, (uint64_t)r->timeout_ms);
		r->limit_us = w->until_us + POLL_READ_MS * USEC_PER_MSEC;
		r->msg.request.expected = (struct version){.hlc = w->known.hlc, .id = w->known.id};
		r->msg.request.has_expected = w->known.hlc != 0 || w->known.id != 0;
	} else {
		request_init(r, OP_GET, TARGET_KEY, RETRY_READ, on_read);
		r->delay_ms = (uint32_t)left_ms;
		r->timeout_ms = w->timeout_ms;
		r->tries_max = w->client->engine.config.retry_attempts;
	}
	r->msg.request.bucket = w->bucket;
	r->msg.request.key = slice_of(w->key, w->key_size);
	r->msg.request.level = LEVEL_STRONG;
	r->key_hash = key_hash(r->msg.request.key);
}

static bool shows_change(const struct get_newer_wait *w)
{
	static const struct kv_version none;
	const struct request *r = &w->call.request;
	if (r->error.status != KV_OK && r->error.status != KV_NOT_FOUND)
		return false;
	const struct kv_version now = {.hlc = r->reply->msg.result.version.hlc,
				       .id = r->reply->msg.result.version.id};
	bool newer = kv_version_compare(now, w->known) > 0;
	if (r->error.status == KV_OK)
		return newer;
	return kv_version_compare(w->known, none) != 0 && (newer || kv_version_compare(now, none) == 0);
}

/** Sends the next read. False if the request holds the outcome of the whole call. */
static bool goes_on(struct get_newer_wait *w)
{
	struct request *r = &w->call.request;
	if (shows_change(w))
		return false;
	bool read = status_class(r->error.status) == STATUS_DONE;
	reply_unref(TAKE_PTR(r->reply));
	if (poll_is_final(r))
		return false;
	if (r->msg.opcode == OP_WAIT) {
		prepare_read(w, /* after_failure= */ !read);
		return engine_submit(&w->client->engine, &r, 1, &r->error) == KV_OK;
	}
	if (read)
		(void)client_error(&r->error, KV_DEADLINE, "the key did not change within %u ms", w->wait_ms);
	else
		r->error.status = KV_UNAVAILABLE;
	return false;
}

static void on_read(struct request *r)
{
	struct get_newer_wait *w = container_of(r, struct get_newer_wait, call.request);
	if (goes_on(w))
		return;
	if (!w->callback) {
		call_done(r);
		return;
	}
	struct kv_item item = call_take_item(r);
	w->callback(w->client, &r->error, &item, w->arg);
	kv_item_release(&item);
	free(w);
}

static enum kv_status wait_new(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			       struct kv_version known, uint32_t wait_ms, struct get_newer_wait **ret,
			       struct kv_error *err)
{
	struct kv_options o;
	enum kv_status status = options_complete(&client->engine.config, OP_GET, options, &o, err);
	if (status == KV_OK)
		status = options_check_replies(KV_LEVEL_STRONG, o.replies, err);
	if (status == KV_OK)
		status = call_check_sizes(&(struct call_what){.key = slice_in(key)}, err);
	if (status != KV_OK)
		return status;
	struct get_newer_wait *w = xcalloc(1, sizeof *w + key.size);
	memcpy(w->key, key.data, key.size);
	w->key_size = key.size;
	w->client = client;
	w->known = known;
	w->bucket = o.bucket;
	w->timeout_ms = o.timeout_ms;
	w->wait_ms = wait_ms;
	w->until_us = wait_ms == KV_WAIT_FOREVER ? USEC_NEVER / 2 : clock_mono_us() + wait_ms * USEC_PER_MSEC;
	prepare_read(w, /* after_failure= */ false);
	*ret = w;
	return KV_OK;
}

enum kv_status kv_get_newer(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    struct kv_version known, uint32_t wait_ms, struct kv_item *ret_item,
			    struct kv_error *err)
{
	CLEANUP(free_ptr) struct get_newer_wait *w = NULL;
	if (ret_item)
		*ret_item = (struct kv_item){0};
	enum kv_status status = wait_new(client, options, key, known, wait_ms, &w, err);
	if (status != KV_OK)
		return status;
	status = call_run(client, &w->call, err);
	struct kv_item item = call_take_item(&w->call.request);
	if (ret_item)
		*ret_item = item;
	else
		kv_item_release(&item);
	return status;
}

enum kv_status kv_get_newer_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				  struct kv_version known, uint32_t wait_ms, kv_callback callback, void *arg,
				  struct kv_error *err)
{
	if (!callback)
		return client_error(err, KV_INVALID, "an asynchronous call needs a callback");
	CLEANUP(free_ptr) struct get_newer_wait *w = NULL;
	enum kv_status status = wait_new(client, options, key, known, wait_ms, &w, err);
	if (status != KV_OK)
		return status;
	w->callback = callback;
	w->arg = arg;
	struct request *r = &w->call.request;
	status = engine_submit(&client->engine, &r, 1, err);
	if (status != KV_OK)
		return status;
	(void)TAKE_PTR(w); /* its callback frees it, perhaps already has */
	return client_ok(err);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/command_wait.h"

#include "client/api/call.h"
#include "client/engine/long_poll.h"
#include "proto/keyhash.h"

struct key_poll {
	struct call call;
	atomic_bool *over; /* for all keys */
};

static void on_polled(struct request *r)
{
	if (!atomic_exchange(container_of(r, struct key_poll, call.request)->over, true) &&
	    r->error.status != KV_CLOSED)
		engine_cancel_polls(r->engine);
	call_done(r);
}

/** Waits up to PARK_MS for one of KEYS. True if there is reason for an attempt, which then also reports what has failed here. */
static bool await_keys(struct kv_client *client, uint32_t bucket, const struct kv_slice *keys, size_t count,
		       uint32_t park_ms)
{
	CLEANUP(free_ptr) struct key_poll *polls = calloc(count, sizeof *polls);
	CLEANUP(free_ptr) struct call **calls = xcalloc(count, sizeof *calls);
	atomic_bool over = false;
	if (!polls)
		return true;
	for (size_t i = 0; i < count; i++) {
		struct request *r = &polls[i].call.request;
		poll_init(r, OP_WAIT, park_ms, /* after_failure= */ false, on_polled);
		r->msg.request = (struct msg_request){.bucket = bucket,
						      .key = slice_in(keys[i]),
						      .level = LEVEL_STRONG,
						      .typed = true,
						      .range.keys_only = true};
		r->key_hash = key_hash(r->msg.request.key);
		r->cancelled = polls[i].over = &over;
		calls[i] = &polls[i].call;
	}
	if (call_run_many(client, calls, count, NULL) != KV_OK)
		return true;
	bool found = false, absent = false;
	for (size_t i = 0; i < count; i++) {
		found |= calls[i]->request.error.status == KV_OK;
		absent |= calls[i]->request.error.status == KV_NOT_FOUND;
		struct kv_item item = call_take_item(&calls[i]->request);
		kv_item_release(&item);
	}
	return found || !absent;
}

/** LMPOP and ZMPOP put the item into arrays, which BLPOP and BZPOPMIN do not. Nobody else has the reply yet. */
static void unwrap(struct kv_slice *reply)
{
	uint8_t *bytes = (uint8_t *)(uintptr_t)reply->data;
	struct kv_reply element;
	size_t key_end = 0;
	if (!kv_reply_next(*reply, &key_end, &element) || element.kind != KV_REPLY_ARRAY ||
	    !kv_reply_next(*reply, &key_end, &element))
		return;
	size_t item = key_end;
	for (size_t next = item; kv_reply_next(*reply, &next, &element) && element.kind == KV_REPLY_ARRAY;
	     item = next)
		bytes[1] = element.number == 1 ? '2' : '3';
	memmove(bytes + key_end, bytes + item, reply->size - item);
	reply->size -= item - key_end;
}

/** Attempts WORDS until they take an item or fail, or until UNTIL_US. They wait for KEY_COUNT words from FIRST on. */
static void attempt(struct kv_client *client, const struct kv_options *o, const struct kv_slice *words,
		    size_t count, size_t first, size_t key_count, usec_t until_us, struct kv_item *item,
		    struct kv_error *err)
{
	for (bool due = true;;) {
		struct kv_reply reply = {0};
		if (due) {
			kv_item_release(item);
			(void)kv_command(client, o, words, count, item, err);
		}
		bool contended = err->status == KV_CONFLICT && !err->in_doubt;
		bool empty = err->status == KV_OK && kv_reply_next(item->value, &(size_t){0}, &reply) &&
			     reply.kind == KV_REPLY_NULL;
		usec_t now_us = clock_mono_us();
		if ((!empty && !contended) || now_us >= until_us)
			return;
		KV_ASSERT(contended || first + key_count <= count);
		usec_t park_ms = MAX((until_us - now_us) / USEC_PER_MSEC + 1, (usec_t)POLL_READ_MS);
		park_ms = MIN(park_ms, (usec_t)POLL_PARK_MS);
		due = contended || await_keys(client, o->bucket, words + first, key_count, (uint32_t)park_ms);
	}
}

enum kv_status command_wait(struct kv_client *client, const struct kv_options *options,
			    const struct coll_blocking *b, const struct kv_slice *words, size_t count,
			    struct kv_item *item, struct kv_error *err)
{
	struct kv_options o = KV_OPTIONS_INIT;
	uint64_t timeout_us;
	if (options && options_copy(options, &o, sizeof o, err) != KV_OK)
		return err->status;
	o.size = sizeof o;
	if (o.write)
		return client_error(err, KV_INVALID, "%s makes several attempts, so it takes no request ID",
				    b->name);
	if (count < 3 || count > BATCH_KEYS_MAX ||
	    !coll_blocking_timeout(slice_in(words[b->timeout_first ? 1 : count - 1]), &timeout_us))
		return client_error(err, KV_INVALID,
				    "%s takes up to %u words, with a timeout in seconds %s; 0 waits forever",
				    b->name, BATCH_KEYS_MAX, b->timeout_first ? "first" : "last");
	CLEANUP(free_ptr) struct kv_slice *plain = xcalloc(count + 1, sizeof *plain);
	CLEANUP(buf_release) struct buf number = BUF_INIT;
	size_t used = 0;
	buf_printf(&number, "%zu", count - 2);
	plain[used++] = kv_slice_str(b->attempt);
	if (b->side)
		plain[used++] = slice_out(buf_slice(&number));
	for (size_t i = 0; i < count - 2; i++)
		plain[used++] = words[1 + b->timeout_first + i];
	if (b->side)
		plain[used++] = kv_slice_str(b->side);
	int64_t key_count = 1; /* of a move; the first attempt refuses a wrong number */
	bool counted = (b->side || b->timeout_first) && decimal_parse(slice_in(plain[1]), &key_count);
	client_ref(client); /* another thread may close it during the wait */
	attempt(client, &o, plain, used, counted ? 2 : 1, (size_t)key_count, clock_mono_us() + timeout_us, item,
		err);
	client_unref(client);
	if (err->status == KV_OK && b->side)
		unwrap(&item->value);
	return err->status;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/shared_gets.h"

#include "base/clock.h"
#include "base/hash.h"
#include "client/engine/short_cut.h"

enum {
	KEYS_MIN = 4,          /* fewer cost as little one by one */
	TIMEOUT_MIN_MS = 1000, /* the gets may need all of a shorter timeout */
	TRIES_MAX = 2,         /* a request with only one has no hedge */
	PAUSE_MAX = 256,       /* calls that do not try it, after many in vain */
};

struct shared {
	struct call call;
	char address[ADDRESS_SIZE_MAX]; /* of the node that has replied */
};

static bool can_share(const struct kv_options *o, const struct call *first)
{
	/* A weaker read seldom asks another node. */
	if (o->level != KV_LEVEL_STRONG)
		return false;

	/* Only a get of its own finds out whether its bucket makes it weaker. */
	if (first->request.msg.request.open.unchosen)
		return false;

	/* Each get has its own. */
	return !o->receipt && !o->timeline && !o->traceparent && !o->session;
}

/* ---- Pauses. Threads that race only make one longer or shorter ---- */

static bool sits_out(struct kv_client *client)
{
	unsigned left = atomic_load(&client->shared_gets_pause_left);
	if (left == 0)
		return false;

	atomic_store(&client->shared_gets_pause_left, left - 1);
	return true;
}

static void note_outcome(struct kv_client *client, bool has_paid)
{
	unsigned pause = has_paid ? 0 : MIN(2 * atomic_load(&client->shared_gets_pause) + 1, (unsigned)PAUSE_MAX);

	atomic_store(&client->shared_gets_pause, pause);
	atomic_store(&client->shared_gets_pause_left, pause);
}

/* ---- The request ---- */

/** On the I/O thread, which owns the link. */
static void on_done(struct request *r)
{
	struct shared *shared = container_of(r, struct shared, call.request);

	if (r->error.status == KV_OK)
		call_copy_text(shared->address, sizeof shared->address, slice_str(r->served_by->address));
	call_done(r);
}

/** STEPS has room for the COUNT keys, and R borrows it. */
static void prepare(struct request *r, struct call *const *calls, size_t count, struct txn_step *steps)
{
	for (size_t i = 0; i < count; i++) {
		const struct msg_request *get = &calls[i]->request.msg.request;
		steps[i] = (struct txn_step){STEP_READ, .bucket = get->bucket, .key = get->key};
	}

	r->done = on_done;
	r->policy = &request_policy_short_cut;
	r->key_hash = calls[0]->request.key_hash;
	r->tries_max = MIN(r->tries_max, (uint32_t)TRIES_MAX);
	r->msg.request.level = LEVEL_STRONG;
	r->msg.request.apart = true;
	r->msg.request.txn = (struct msg_txn){.count = (uint32_t)count, .steps = steps};
}

/** Gives GET the reply that it would have got from the node of SHARED. False if it has to be sent. */
static bool answer_get(struct request *get, const struct shared *shared, const struct step_result *result)
{
	if (result->status != KV_OK && result->status != KV_NOT_FOUND)
		return false;

	/* A copy, so that an item which the program keeps does not keep all the others. */
	struct reply *reply = reply_new(&(struct frame_header){.value_size = (uint32_t)result->value.size});
	if (!reply)
		return false;
	if (result->value.size > 0)
		memcpy(reply->body, result->value.data, result->value.size);

	reply->msg.opcode = OP_GET;
	reply->msg.result.status = result->status;
	reply->msg.result.version = result->version;
	reply->msg.result.expires_ms = result->expires_ms;
	reply->msg.result.staleness_ms = (uint32_t)(shared->call.request.took_us / USEC_PER_MSEC) + 1;
	reply->msg.result.value = slice_of(reply->body, result->value.size);
	if (result->status == KV_OK)
		reply->msg.result.value_hash = hash64(result->value);

	get->reply = reply;
	if (result->status == KV_OK)
		(void)client_ok(&get->error);
	else
		(void)client_error(&get->error, KV_NOT_FOUND, "%s (from %.80s)", status_text(KV_NOT_FOUND),
				   shared->address);
	return true;
}

static size_t take_results(const struct shared *shared, struct call **calls, size_t count)
{
	const struct msg_txn_result *told = &shared->call.request.reply->msg.result.txn;
	if (told->count != count)
		return count;

	size_t left = 0;
	for (size_t i = 0; i < count; i++) {
		struct call *get = calls[i];
		if (answer_get(&get->request, shared, &told->results[i]))
			continue;

		calls[i] = calls[left];
		calls[left++] = get;
	}
	return left;
}

size_t shared_gets_try(struct kv_client *client, const struct kv_options *options, struct call **calls,
		       size_t count)
{
	const struct kv_config *config = &client->engine.config;
	bool has_timeout = options->timeout_ms != 0 || config->has_timeout;
	uint32_t timeout_ms = options->timeout_ms != 0 ? options->timeout_ms : config->timeout_ms;
	if (count < KEYS_MIN || !can_share(options, calls[0]) || timeout_ms < TIMEOUT_MIN_MS || sits_out(client))
		return count;

	usec_t began_us = clock_mono_us();
	CLEANUP(free_ptr) struct txn_step *steps = xcalloc(count, sizeof *steps);
	struct shared shared;
	struct request *r = &shared.call.request;
	call_init(client, &shared.call, OP_TXN, TARGET_KEY, RETRY_READ, options->timeout_ms);
	prepare(r, calls, count, steps);

	size_t left = count;
	if (call_run(client, &shared.call, /* err= */ NULL) == KV_OK)
		left = take_results(&shared, calls, count);
	reply_unref(r->reply);
	note_outcome(client, 2 * left <= count);

	/* The default timeout is no promise of a time, and large values restart a timeout with `wait_transfers` (progress.h). */
	usec_t timeout_us = timeout_ms * USEC_PER_MSEC;
	usec_t since_us =
		config->wait_transfers ? MAX(began_us + timeout_us, r->deadline_us) - timeout_us : began_us;
	uint32_t spent_ms = (uint32_t)MIN((clock_mono_us() - since_us) / USEC_PER_MSEC, (usec_t)timeout_ms - 1);
	for (size_t i = 0; has_timeout && i < left; i++)
		calls[i]->request.timeout_ms = timeout_ms - spent_ms;
	return left;
}

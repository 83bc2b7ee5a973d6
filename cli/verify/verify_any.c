/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_any.h"

#include <inttypes.h>
#include <poll.h>

#include "base/clock.h"
#include "cli/verify/verify_nodes.h"

enum {
	WRITES_MAX = 5,   /* of one key */
	DELETE_EVERY = 3, /* write 3 is a delete, and the others put their number */
	PAUSE_MS = 20,
	KEYS_PER_PAUSE_MS = 4, /* a writer slows down, so that a long run leaves few keys to read */
	GLANCE_MS = 200,       /* the timeout of reads between writes, which may have no quorum */
	TEXT_SIZE = 40,
};

/** The numbers of a key's writes count from 1. */
struct verify_any_key {
	char name[TEXT_SIZE];
	uint32_t bucket;
	struct kv_session *session;
	uint32_t sent; /* the last write that may take effect */
	uint32_t acknowledged;
	uint32_t seen; /* by strong reads */
};

static struct kv_client *client_of(const struct verify_any_writer *w)
{
	return verify_load_client(w->all->load, w->index);
}

static struct kv_options options_of(const struct verify_any_writer *w, const struct verify_any_key *k,
				    enum kv_level level)
{
	struct kv_options o = KV_OPTIONS_INIT;
	o.bucket = k->bucket;
	o.timeout_ms = w->all->load->timeout_ms;
	o.level = level;
	o.session = level == KV_LEVEL_SESSION ? k->session : NULL;
	o.receipt = true;
	return o;
}

/** Returns false if the write has failed. */
static bool write_next(struct verify_any_writer *w, struct verify_any_key *k)
{
	struct kv_options o = options_of(w, k, KV_LEVEL_SESSION);
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	char value[TEXT_SIZE];
	uint32_t number = k->sent + 1;
	o.acks = KV_ACKS_ANY;
	o.level = rng_below(&w->rng, 2) ? KV_LEVEL_SESSION : KV_LEVEL_EVENTUAL;
	snprintf(value, sizeof value, "%" PRIu32, number);
	if (number % DELETE_EVERY == 0)
		(void)kv_del(client_of(w), &o, kv_slice_str(k->name), &item, &err);
	else
		(void)kv_put(client_of(w), &o, kv_slice_str(k->name), kv_slice_str(value), &item, &err);
	bool done = err.status == KV_OK;
	k->sent += done || err.in_doubt;
	k->acknowledged = done ? number : k->acknowledged;
	w->all->done += done;
	w->all->failed += !done;
	w->all->held += done && item.receipt && item.receipt->held;
	return done;
}

/**
 * Reads K and applies rule 1 or 2. An absent key counts as the earliest delete that the rule allows. Returns true if the replicas
 * have shown the last acknowledged write or a later one.
 */
static bool read_key(struct verify_any_writer *w, struct verify_any_key *k, enum kv_level level,
		     uint32_t timeout_ms, struct kv_error *err)
{
	struct kv_options o = options_of(w, k, level);
	CLEANUP(kv_item_release) struct kv_item item = {0};
	o.timeout_ms = timeout_ms;
	enum kv_status status = kv_get(client_of(w), &o, kv_slice_str(k->name), &item, err);
	if (status != KV_OK && status != KV_NOT_FOUND)
		return false;
	bool strong = level == KV_LEVEL_STRONG;
	uint32_t least = strong ? k->seen : k->acknowledged;
	int64_t number = least + (DELETE_EVERY - least % DELETE_EVERY) % DELETE_EVERY;
	if ((status == KV_OK && !kv_item_number(&item, &number)) || number < least || number > k->sent) {
		struct kv_slice value = status == KV_OK ? item.value : kv_slice_str("nothing");
		verdict_fail(&w->verdict, "any", UINT32_MAX,
			     "a %s read of %s in bucket %" PRIu32
			     " returned %.*s, which none of its writes %" PRIu32 " to %" PRIu32 " leaves",
			     strong ? "strong" : "session", k->name, k->bucket,
			     (int)MIN(value.size, (size_t)TEXT_SIZE), (const char *)value.data, least, k->sent);
		return false;
	}
	if (strong)
		k->seen = (uint32_t)number;
	int64_t latest = status == KV_OK ? number : k->sent - k->sent % DELETE_EVERY;
	return latest >= k->acknowledged && !(item.receipt && item.receipt->held);
}

static void write_key(struct verify_any_writer *w, struct verify_any_key *k)
{
	struct kv_error err;
	for (uint64_t left = rng_between(&w->rng, 1, WRITES_MAX); left > 0 && !w->verdict.violated; left--) {
		bool done = write_next(w, k);
		if (w->all->stop)
			return;
		read_key(w, k, rng_below(&w->rng, 3) ? KV_LEVEL_SESSION : KV_LEVEL_STRONG, GLANCE_MS, &err);
		poll(NULL, 0, (int)((done ? PAUSE_MS : GLANCE_MS) + w->key_count / KEYS_PER_PAUSE_MS));
	}
}

static void *writer_run(void *arg)
{
	struct verify_any_writer *w = arg;
	const struct verify_any *a = w->all;
	do {
		w->keys = xrealloc(w->keys, (w->key_count + 1) * sizeof *w->keys);
		struct verify_any_key *k = &w->keys[w->key_count++];
		*k = (struct verify_any_key){.bucket =
						     a->buckets[(w->key_count + w->index) % ARRAY_SIZE(a->buckets)],
					     .session = kv_session_new()};
		snprintf(k->name, sizeof k->name, "%" PRIu32 "/any/%" PRIu32 "/%" PRIu32, a->load->bucket, w->index,
			 w->key_count);
		write_key(w, k);
	} while (!a->stop && !w->verdict.violated);
	return NULL;
}

void verify_any_start(struct verify_any *a, uint64_t seed)
{
	KV_ASSERT(a->writer_count == 0);
	a->writer_count = MIN(a->load->client_count, VERIFY_ANY_WRITERS_MAX);
	for (uint32_t i = 0; i < a->writer_count; i++) {
		struct verify_any_writer *w = &a->writers[i];
		*w = (struct verify_any_writer){.all = a, .index = i};
		rng_init(&w->rng, seed + i);
		int error = pthread_create(&w->thread, NULL, writer_run, w);
		KV_ASSERT(error == 0);
	}
}

void verify_any_stop(struct verify_any *a)
{
	a->stop = true;
	for (uint32_t i = 0; i < a->writer_count; i++)
		pthread_join(a->writers[i].thread, NULL);
}

/* --- the end --- */

static bool no_node_holds(struct kv_client *client, unsigned timeout_ms)
{
	const struct verify_nodes nodes = verify_nodes_ask(client, timeout_ms);
	return !nodes.silent && nodes.held == 0;
}

/** A quorum may miss a write that only one replica has, but the session finds it. ERR is that of the strong read. */
static bool has_landed(struct verify_any_writer *w, struct verify_any_key *k, struct kv_error *err)
{
	struct kv_error ignored;
	uint32_t timeout_ms = w->all->load->timeout_ms;
	return read_key(w, k, KV_LEVEL_STRONG, timeout_ms, err) ||
	       (!w->verdict.violated && read_key(w, k, KV_LEVEL_SESSION, timeout_ms, &ignored));
}

/** Applies rule 3. */
static enum kv_status check_key(struct verify_any_writer *w, struct verify_any_key *k, usec_t until_us,
				bool (*stops)(void), struct kv_error *err)
{
	bool settled = false;
	for (bool last = false; !last && !stops(); poll(NULL, 0, PAUSE_MS)) {
		last = clock_mono_us() >= until_us;
		settled = last && no_node_holds(client_of(w), w->all->load->timeout_ms);
		if (has_landed(w, k, err) || w->verdict.violated)
			return KV_OK;
	}
	if (settled && (err->status == KV_OK || err->status == KV_NOT_FOUND)) {
		verdict_fail(&w->verdict, "any", UINT32_MAX,
			     "write %" PRIu32 " of %s in bucket %" PRIu32
			     " was acknowledged, but no replica has it and no node holds it",
			     k->acknowledged, k->name, k->bucket);
		return KV_OK;
	}
	return verify_nodes_may_hold(err);
}

enum kv_status verify_any_check(struct verify_any *a, unsigned wait_ms, bool (*stops)(void), struct verdict *v,
				struct kv_error *err)
{
	usec_t until_us = clock_mono_us() + wait_ms * USEC_PER_MSEC;
	enum kv_status status = KV_OK;
	for (struct verify_any_writer *w = a->writers; w < a->writers + a->writer_count && !v->violated; w++) {
		for (uint32_t i = 0; i < w->key_count && status == KV_OK && !w->verdict.violated; i++)
			status = check_key(w, &w->keys[i], until_us, stops, err);
		if (w->verdict.violated)
			*v = w->verdict;
	}
	return status;
}

enum kv_status verify_any_clean(struct verify_any *a, struct kv_error *err)
{
	enum kv_status status = KV_OK;
	for (const struct verify_any_writer *w = a->writers; w < a->writers + a->writer_count; w++) {
		for (uint32_t i = 0; i < w->key_count && status == KV_OK; i++) {
			struct kv_options o = options_of(w, &w->keys[i], KV_LEVEL_STRONG);
			if (w->keys[i].sent > 0)
				status = kv_del(client_of(w), &o, kv_slice_str(w->keys[i].name), NULL, err);
		}
	}
	return status;
}

void verify_any_release(struct verify_any *a)
{
	for (struct verify_any_writer *w = a->writers; w < a->writers + a->writer_count; w++) {
		for (uint32_t i = 0; i < w->key_count; i++)
			kv_session_free(w->keys[i].session);
		free(w->keys);
	}
}

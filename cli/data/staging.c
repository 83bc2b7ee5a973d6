/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/staging.h"

#include <kv/types.h>
#include <time.h>

#include "base/clock.h"
#include "base/key_place.h"
#include "base/rng.h"
#include "cli/ctl/rate_limit.h"
#include "cli/data/redis_bucket.h"
#include "cli/text/interrupt.h"
#include "schema/hidden_key.h"

/** Finds out early what would fail the commit, and waits until a new bucket has transactions. */
static enum kv_status probe(struct staging *s, bool if_absent)
{
	const struct kv_options *o = &s->options;
	usec_t deadline_us = clock_mono_us() + o->timeout_ms * USEC_PER_MSEC;
	struct kv_txn *txn = kv_txn_new();
	if (if_absent)
		kv_txn_if_absent(txn, o->bucket, ctl_slice(s->key));
	kv_txn_del(txn, o->bucket, ctl_slice(buf_slice(&s->name)));
	enum kv_status status = RATE_LIMIT_RETRY(&s->error, kv_txn_commit(s->client, o, txn, NULL, &s->error));
	bool adopted = status == KV_REFUSED && redis_bucket_adopt(s->client, o->bucket, o->timeout_ms);
	while ((status == KV_NOT_READY || (status == KV_REFUSED && adopted)) && clock_mono_us() < deadline_us &&
	       !interrupt_pending()) {
		nanosleep(&(struct timespec){.tv_nsec = STAGING_PAUSE_MS * 1000000L}, NULL);
		status = RATE_LIMIT_RETRY(&s->error, kv_txn_commit(s->client, o, txn, NULL, &s->error));
	}
	kv_txn_free(txn);
	s->error.in_doubt = false; /* the real key is untouched */
	return status;
}

void staging_begin(struct staging *s, struct kv_client *client, const struct kv_options *options, struct slice key,
		   enum value_type type)
{
	KV_ASSERT(type != VALUE_STRING && value_type_is_known(type));
	*s = (struct staging){.client = client, .options = KV_OPTIONS_INIT, .key = key};
	s->options.level = KV_LEVEL_STRONG;
	s->options.bucket = options->bucket;
	s->options.timeout_ms = MAX(options->timeout_ms, (uint32_t)STAGING_TIMEOUT_MS);
	buf_append(&s->name, key.data, MIN(key.size, (size_t)STAGING_KEY_START_MAX));
	buf_printf(&s->name, "%s%016llx", STAGING_KEY_INFIX, (unsigned long long)rng_entropy());

	/* The pages stay where they are written, so the staging key must be in the partition of the real one. */
	const uint32_t count = STAGING_KEY_TAIL_SIZE - STAGING_KEY_INFIX_SIZE;
	key_place_steer(buf_slice(&s->name), s->name.data + s->name.size - count, count, key_hash(key),
			KEY_PLACE_BITS);

	s->sender = (struct item_sender){
		.client = client, .options = s->options, .key = buf_slice(&s->name), .type = type};
	s->sender.options.ttl_ms = STAGING_TTL_MS;
	if (probe(s, options->if_absent) == KV_REFUSED)
		s->error = (struct kv_error){
			.status = KV_TOO_LARGE,
			.message =
				"a collection above limits.value_size needs a bucket with strong writes; use one, or split it over several keys"};
}

static void note_expiry(struct staging *s)
{
	s->error = (struct kv_error){
		.status = KV_DEADLINE,
		.message = "the load paused for so long that the first items have expired; run it again"};
}

void staging_add(struct staging *s, struct slice items)
{
	if (s->error.status == KV_OK &&
	    item_sender_send(&s->sender, ITEM_ADD, items, &s->error) == KV_CONDITION_FAILED)
		note_expiry(s);
	s->exists = s->sender.options.if_present;
	s->error.in_doubt = false; /* the real key is untouched */
}

/** All fields have expired, so the put with OPTIONS leaves no value. */
static void commit_nothing(struct staging *s, const struct kv_options *options)
{
	struct kv_options o = s->options;
	o.expected = options->expected;
	o.if_present = options->if_present;
	o.fence = options->fence;
	s->exists = false;
	s->error = (struct kv_error){0};
	if (options->if_absent) {
		struct kv_txn *txn = kv_txn_new();
		kv_txn_if_absent(txn, o.bucket, ctl_slice(s->key));
		(void)RATE_LIMIT_RETRY(&s->error, kv_txn_commit(s->client, &s->options, txn, NULL, &s->error));
		kv_txn_free(txn);
	} else {
		(void)RATE_LIMIT_RETRY(&s->error, kv_del(s->client, &o, ctl_slice(s->key), NULL, &s->error));
	}
}

void staging_commit(struct staging *s, const struct kv_options *options)
{
	if (s->error.status != KV_OK && s->error.status != KV_CONDITION_FAILED)
		return;
	if (!s->exists) {
		if (item_sender_may_have_lapsed(&s->sender))
			commit_nothing(s, options);
		return;
	}
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_txn *txn = kv_txn_new();
	size_t failed, conditions = kv_txn_move(txn, options, ctl_slice(buf_slice(&s->name)), ctl_slice(s->key));
	s->exists =
		RATE_LIMIT_RETRY(&s->error, kv_txn_commit(s->client, &s->options, txn, &item, &s->error)) != KV_OK;
	if (s->error.status == KV_CONDITION_FAILED && kv_txn_failed(&item, &failed) && failed < conditions) {
		if (item_sender_may_have_lapsed(&s->sender))
			commit_nothing(s, options);
		else
			note_expiry(s);
	}
	kv_txn_free(txn);
}

void staging_end(struct staging *s)
{
	s->options.timeout_ms = 0; /* its TTL does the same */
	if (s->exists)
		(void)kv_del(s->client, &s->options, ctl_slice(buf_slice(&s->name)), NULL, NULL);
	buf_release(&s->name);
}

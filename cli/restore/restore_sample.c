/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_sample.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "cli/cluster/cluster_time.h"
#include "cli/ctl/rate_limit.h"

#define NEVER_MS UINT64_MAX

enum { ENTRY_HEAD_SIZE = 16 };

struct sampled_key {
	uint64_t expires_ms; /* or NEVER_MS */
	uint64_t hash;
	struct buf name;
};

struct sampled_bucket {
	uint32_t number;
	size_t count;
	struct sampled_key keys[RESTORE_SAMPLE_KEYS]; /* in the order of precedes() */
};

void restore_sample_release(struct restore_sample *sample)
{
	for (size_t i = 0; i < sample->count; i++) {
		for (size_t rank = 0; rank < sample->buckets[i].count; rank++)
			buf_release(&sample->buckets[i].keys[rank].name);
	}
	free(sample->buckets);
	*sample = (struct restore_sample){0};
}

/** Finds or adds the bucket. NULL if there are too many. */
static struct sampled_bucket *bucket_of(struct restore_sample *sample, uint32_t number)
{
	size_t low = 0, high = sample->count;
	while (low < high) {
		size_t middle = (low + high) / 2;
		if (sample->buckets[middle].number == number)
			return &sample->buckets[middle];
		if (sample->buckets[middle].number < number)
			low = middle + 1;
		else
			high = middle;
	}
	if (sample->count == RESTORE_SAMPLE_BUCKETS_MAX)
		return NULL;

	sample->buckets = xrealloc(sample->buckets, (sample->count + 1) * sizeof *sample->buckets);
	struct sampled_bucket *added = &sample->buckets[low];
	memmove(added + 1, added, (sample->count - low) * sizeof *added);
	sample->count++;
	*added = (struct sampled_bucket){.number = number};
	return added;
}

static bool precedes(const struct sampled_key *a, const struct sampled_key *b)
{
	if (a->expires_ms != b->expires_ms)
		return a->expires_ms > b->expires_ms;
	return a->hash < b->hash;
}

static bool has_hash(const struct sampled_bucket *bucket, uint64_t hash)
{
	for (size_t rank = 0; rank < bucket->count; rank++) {
		if (bucket->keys[rank].hash == hash)
			return true;
	}
	return false;
}

void restore_sample_add(struct restore_sample *sample, uint32_t bucket, struct slice key, uint64_t expires_ms)
{
	struct sampled_bucket *b = bucket_of(sample, bucket);
	if (!b)
		return;

	struct sampled_key added = {.expires_ms = expires_ms != 0 ? expires_ms : NEVER_MS, .hash = hash64(key)};
	size_t rank = b->count;
	while (rank > 0 && precedes(&added, &b->keys[rank - 1]))
		rank--;
	if (rank == RESTORE_SAMPLE_KEYS || has_hash(b, added.hash))
		return;

	if (b->count == RESTORE_SAMPLE_KEYS)
		buf_release(&b->keys[--b->count].name);
	KV_ASSERT(rank <= b->count);
	memmove(b->keys + rank + 1, b->keys + rank, (b->count - rank) * sizeof added);
	buf_append_slice(&added.name, key);
	b->keys[rank] = added;
	b->count++;
}

void restore_sample_encode(const struct restore_sample *sample, size_t room, struct buf *out)
{
	size_t end = out->size + room;
	for (size_t rank = 0; rank < RESTORE_SAMPLE_KEYS; rank++) {
		for (size_t i = 0; i < sample->count; i++) {
			const struct sampled_bucket *bucket = &sample->buckets[i];
			const struct sampled_key *key = &bucket->keys[rank];
			if (rank >= bucket->count || out->size + ENTRY_HEAD_SIZE + key->name.size > end)
				continue;

			buf_append_le32(out, bucket->number);
			buf_append_le64(out, key->expires_ms);
			buf_append_le32(out, (uint32_t)key->name.size);
			buf_append_slice(out, buf_slice(&key->name));
		}
	}
	KV_ASSERT(out->size <= end);
}

void restore_sample_merge(struct restore_sample *sample, struct slice encoded)
{
	for (struct reader in = reader_of(encoded); in.rest.size > 0;) {
		uint32_t bucket = reader_le32(&in);
		uint64_t expires_ms = reader_le64(&in);
		uint32_t size = reader_le32(&in);
		const uint8_t *name = reader_take(&in, size);
		if (in.failed)
			return;
		restore_sample_add(sample, bucket, slice_of(name, size), expires_ms);
	}
}

static enum kv_status check_key(struct ctl *ctl, struct cluster_time *now, uint32_t bucket,
				const struct sampled_key *key, struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = bucket;
	options.level = KV_LEVEL_STRONG;
	options.timeout_ms = ctl_timeout_ms(ctl);
	enum kv_status status =
		RATE_LIMIT_RETRY(err, kv_get(ctl->client, &options, ctl_slice(buf_slice(&key->name)), &item, err));

	/* The bucket was dropped. */
	if (status == KV_REFUSED)
		return KV_NOT_FOUND;

	/* The key is a collection that no reply can hold. */
	if (status == KV_TOO_LARGE)
		return KV_OK;

	/* Another run would not bring an expired key back. */
	if (status == KV_NOT_FOUND && key->expires_ms <= cluster_time_wall_ms(now, ctl))
		return KV_OK;

	return status;
}

enum kv_status restore_sample_check(const struct restore_sample *sample, struct ctl *ctl, uint32_t *ret_bucket,
				    struct kv_error *err)
{
	struct cluster_time now = {0};
	for (size_t i = 0; i < sample->count; i++) {
		const struct sampled_bucket *bucket = &sample->buckets[i];
		for (size_t rank = 0; rank < bucket->count; rank++) {
			enum kv_status status = check_key(ctl, &now, bucket->number, &bucket->keys[rank], err);
			if (status == KV_NOT_FOUND)
				*ret_bucket = bucket->number;
			if (status != KV_OK)
				return status;
		}
	}
	return KV_OK;
}

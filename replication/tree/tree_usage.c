/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/tree/tree_usage.h"

#include "replication/tree/tree_limits.h"

enum { ENTRY_SIZE = 20 };

void tree_usage_clear(struct tree_usage *u)
{
	free(u->entries);
	*u = (struct tree_usage){0};
}

/** Index of the first entry that is not below BUCKET. */
static uint32_t position(const struct tree_usage *u, uint32_t bucket)
{
	uint32_t low = 0, high = u->count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (u->entries[middle].bucket < bucket)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void insert(struct tree_usage *u, uint32_t at, struct usage_entry entry)
{
	KV_ASSERT(at <= u->count);
	if (u->count == u->capacity) {
		u->capacity = MAX(u->capacity * 2, 2u);
		u->entries = xrealloc(u->entries, u->capacity * sizeof *u->entries);
	}
	memmove(&u->entries[at + 1], &u->entries[at], (u->count - at) * sizeof *u->entries);
	u->entries[at] = entry;
	u->count++;
}

static bool has_room(const struct tree_usage *u, uint32_t bucket, const struct catalog *known)
{
	return u->count < USAGE_BUCKETS_MAX ||
	       (known && (catalog_bucket_numbered(known, bucket) || catalog_is_dropped(known, bucket)));
}

void tree_usage_add(struct tree_usage *u, uint32_t bucket, uint32_t bytes, bool hidden, const struct catalog *known)
{
	uint32_t at = position(u, bucket);
	if (at == u->count || u->entries[at].bucket != bucket) {
		if (!has_room(u, bucket, known))
			return;
		insert(u, at, (struct usage_entry){.bucket = bucket});
	}
	struct usage_entry *e = &u->entries[at];
	e->records++;
	e->keys += bytes > 0 && !hidden;
	e->bytes += bytes;
}

void tree_usage_take(struct tree_usage *u, uint32_t bucket, uint32_t bytes, bool hidden)
{
	uint32_t at = position(u, bucket);
	if (at == u->count || u->entries[at].bucket != bucket)
		return;
	/* The record may have come while its bucket was left out, so nothing may fall below 0. */
	struct usage_entry *e = &u->entries[at];
	KV_ASSERT(e->records > 0);
	e->keys -= bytes > 0 && !hidden && e->keys > 0;
	e->bytes -= MIN(e->bytes, (uint64_t)bytes);
	if (--e->records > 0)
		return;
	u->count--;
	memmove(e, e + 1, (u->count - at) * sizeof *e);
}

uint64_t tree_usage_hidden(const struct tree_usage *u, uint64_t live)
{
	for (uint32_t i = 0; i < u->count; i++)
		live -= MIN(live, (uint64_t)u->entries[i].keys);
	return u->count < USAGE_BUCKETS_MAX ? live : 0;
}

bool tree_usage_has_dropped(const struct tree_usage *u, const struct catalog *known)
{
	if (!u || !known || known->dropped_count == 0)
		return false;

	for (uint32_t i = 0; i < u->count; i++) {
		if (catalog_is_dropped(known, u->entries[i].bucket))
			return true;
	}
	return false;
}

bool tree_usage_equal(const struct tree_usage *a, const struct tree_usage *b)
{
	bool equal = a->count == b->count;
	for (uint32_t i = 0; equal && i < a->count; i++) {
		const struct usage_entry *x = &a->entries[i], *y = &b->entries[i];
		equal = x->bucket == y->bucket && x->records == y->records && x->keys == y->keys &&
			x->bytes == y->bytes;
	}
	return equal;
}

size_t tree_usage_size(const struct tree_usage *u) { return (size_t)u->count * ENTRY_SIZE; }

void tree_usage_encode(const struct tree_usage *u, uint8_t *at)
{
	for (uint32_t i = 0; i < u->count; i++, at += ENTRY_SIZE) {
		store_le32(at, u->entries[i].bucket);
		store_le32(at + 4, u->entries[i].records);
		store_le32(at + 8, u->entries[i].keys);
		store_le64(at + 12, u->entries[i].bytes);
	}
}

bool tree_usage_decode(struct tree_usage *u, struct slice bytes)
{
	KV_ASSERT(u->count == 0);
	struct reader in = reader_of(bytes);
	while (in.rest.size > 0) {
		struct usage_entry e;
		e.bucket = reader_le32(&in);
		e.records = reader_le32(&in);
		e.keys = reader_le32(&in);
		e.bytes = reader_le64(&in);
		if (in.failed || e.records == 0 || (u->count > 0 && e.bucket <= u->entries[u->count - 1].bucket))
			return false;
		insert(u, u->count, e);
	}
	return true;
}

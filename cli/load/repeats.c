/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/load/repeats.h"

#include "base/hash.h"
#include "cli/text/text.h"

enum { SLOTS = 1 << 20, KEY_SHOWN = 64 };

_Static_assert(2 * REPEATS_KEYS_MAX <= SLOTS, "a search ends soon at a free slot");

/** Adds HASH if there is room. True if it was there. */
static bool remember(struct repeats *r, uint64_t hash)
{
	KV_ASSERT(hash != 0);
	if (!r->slots)
		r->slots = xcalloc(SLOTS, sizeof *r->slots);

	size_t at = hash % SLOTS;
	for (; r->slots[at] != 0; at = (at + 1) % SLOTS) {
		if (r->slots[at] == hash)
			return true;
	}

	if (r->keys < REPEATS_KEYS_MAX) {
		r->slots[at] = hash;
		r->keys++;
	}
	return false;
}

void repeats_note(struct repeats *r, const struct row *row, uint32_t default_bucket, uint64_t line)
{
	/* A deletion is meant to replace a value, and the parts of a collection are one value. */
	if (row->tombstone || row->part > 1)
		return;

	/* Hashes of short keys under nearby seeds can be equal, so the bucket is hashed by itself. */
	uint64_t hash = hash64(buf_slice(&row->key)) + hash_u64(row->has_bucket ? row->bucket : default_bucket);
	if (!remember(r, MAX(hash, (uint64_t)1)))
		return;

	if (r->count++ == 0) {
		r->first_line = line;
		buf_append(&r->first_key, row->key.data, MIN(row->key.size, (size_t)KEY_SHOWN));
	}
}

void repeats_describe(const struct repeats *r, struct buf *out)
{
	KV_ASSERT(r->count > 0);
	buf_printf(out, "rows that replace an earlier row with the same key: %s%llu, first \"",
		   r->keys == REPEATS_KEYS_MAX ? "at least " : "", (unsigned long long)r->count);
	text_escape_all(out, buf_slice(&r->first_key));
	buf_printf(out, "\" in line %llu", (unsigned long long)r->first_line);
}

void repeats_release(struct repeats *r)
{
	free(r->slots);
	buf_release(&r->first_key);
	*r = (struct repeats){0};
}

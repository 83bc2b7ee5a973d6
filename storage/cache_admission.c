/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/cache_admission.h"

#include <stdatomic.h>

#include "base/hash.h"
#include "storage/keyspace.h"

enum {
	LEAF_PREFIX_SIZE = PARTITION_KEY_SIZE + sizeof(uint16_t),
	FINGERPRINT_SHIFT = 48,
	KEYS_PER_BLOCK = 2, /* keys that share a slot displace each other */
};

void cache_admission_init(struct cache_admission *a, uint64_t blocks)
{
	*a = (struct cache_admission){.blocks = blocks, .key_count = KEYS_PER_BLOCK * blocks + 1};
	a->keys = xcalloc(a->key_count, sizeof *a->keys);
}

void cache_admission_release(struct cache_admission *a) { free((void *)a->keys); }

/** Puts NAME into a table of COUNT SLOTS. True if it was there. */
static bool remember(_Atomic uint16_t *slots, size_t count, struct slice name)
{
	KV_ASSERT(count > 0);
	uint64_t hash = hash64(name);
	uint16_t fingerprint = (uint16_t)(hash >> FINGERPRINT_SHIFT);
	return atomic_exchange_explicit(&slots[hash % count], fingerprint, memory_order_relaxed) == fingerprint;
}

bool cache_admission_admits(struct cache_admission *a, struct slice key)
{
	/* The cache may still have room. */
	uint64_t number = atomic_fetch_add_explicit(&a->reads, 1, memory_order_relaxed);
	if (number < a->blocks)
		return true;

	/* The keys under a hash tag share a leaf, and so their blocks. */
	if (remember(a->leaves, CACHE_RECENT_LEAVES, slice_of(key.data, MIN(key.size, (size_t)LEAF_PREFIX_SIZE))))
		return true;

	/* The pages of a collection are spread out, but are read again and again. */
	if (remember(a->keys, a->key_count, key))
		return true;

	/* A block that many keys need, such as a part of an index, still enters soon. */
	return hash_u64(number) % CACHE_ADMITS_ONE_IN == 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/key_set.h"

#include "base/hash.h"

struct key_set_member {
	struct hmap_node node;
	uint32_t bucket, size;
	uint8_t key[];
};

uint64_t key_set_hash(uint64_t seed, uint32_t bucket, struct slice key)
{
	return hash64_seeded(key, seed + bucket);
}

bool key_set_has(const struct key_set *set, uint64_t hash, uint32_t bucket, struct slice key)
{
	for (struct hmap_node *node = hmap_first_same(&set->map, hash); node; node = hmap_next_same(node)) {
		const struct key_set_member *m = container_of(node, struct key_set_member, node);
		if (m->bucket == bucket && slice_equal(slice_of(m->key, m->size), key))
			return true;
	}
	return false;
}

bool key_set_add(struct key_set *set, uint64_t hash, uint32_t bucket, struct slice key)
{
	KV_ASSERT(key.size > 0);
	if (key_set_has(set, hash, bucket, key))
		return false;
	set->arena.limit = SIZE_MAX / 2;
	struct key_set_member *m = arena_alloc(&set->arena, sizeof *m + key.size);
	KV_ASSERT(m);
	m->bucket = bucket;
	m->size = (uint32_t)key.size;
	memcpy(m->key, key.data, key.size);
	hmap_add(&set->map, &m->node, hash);
	return true;
}

size_t key_set_memory(const struct key_set *set) { return set->arena.used + 2 * set->map.count * sizeof(void *); }

void key_set_release(struct key_set *set)
{
	hmap_release(&set->map);
	arena_release(&set->arena);
	*set = (struct key_set){0};
}

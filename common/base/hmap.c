/* SPDX-License-Identifier: Apache-2.0 */
#include "base/hmap.h"

#include "base/fetch.h"

enum {
	BUCKETS_MIN = 16,
	BUCKETS_PER_NODE = 2, /* each node in one's way is a wait for memory */
};

/* Linear hashing: bucket n, when its turn comes, takes what is its own out of the bucket that had it till then, n without its highest bit. */
static size_t place_of(const struct hmap *map, uint64_t hash)
{
	size_t place = hash & map->mask;
	return place < map->bucket_count ? place : place & map->mask >> 1;
}

static struct hmap_node **bucket_of(const struct hmap *map, uint64_t hash)
{
	return &map->buckets[place_of(map, hash)];
}

static void allocate(struct hmap *map, size_t capacity)
{
	struct hmap_node **buckets = xcalloc(capacity, sizeof buckets[0]);
	if (map->bucket_count > 0)
		memcpy(buckets, map->buckets, map->bucket_count * sizeof buckets[0]);
	free(map->buckets);
	map->buckets = buckets;
	map->capacity = capacity;
}

static void add_bucket(struct hmap *map)
{
	if (map->bucket_count == map->capacity)
		allocate(map, MAX(map->capacity * 2, (size_t)BUCKETS_MIN));
	size_t next = map->bucket_count++;
	if (next > map->mask)
		map->mask = map->mask * 2 + 1;
	struct hmap_node **from = &map->buckets[next & map->mask >> 1], **to = &map->buckets[next];
	if (from == to)
		return; /* the first bucket */
	while (*from) {
		struct hmap_node *node = *from;
		if (place_of(map, node->hash) != next) {
			from = &node->next;
			continue;
		}
		*from = node->next;
		node->next = NULL;
		*to = node;
		to = &node->next;
	}
}

void hmap_release(struct hmap *map)
{
	if (map->buckets)
		free(map->buckets);
	*map = (struct hmap){0};
}

void hmap_reserve(struct hmap *map, size_t count)
{
	if (count * BUCKETS_PER_NODE > map->capacity)
		allocate(map, count * BUCKETS_PER_NODE);
}

void hmap_add(struct hmap *map, struct hmap_node *node, uint64_t hash)
{
	map->count++;
	while (map->bucket_count < MAX(map->count * BUCKETS_PER_NODE, (size_t)BUCKETS_MIN))
		add_bucket(map);
	struct hmap_node **bucket = bucket_of(map, hash);
	node->hash = hash;
	node->next = *bucket;
	*bucket = node;
}

void hmap_remove(struct hmap *map, struct hmap_node *node)
{
	KV_ASSERT(map->count > 0);
	struct hmap_node **at = bucket_of(map, node->hash);
	while (*at != node) {
		KV_ASSERT(*at);
		at = &(*at)->next;
	}
	*at = node->next;
	node->next = NULL;
	map->count--;
}

struct hmap_node *hmap_first_same(const struct hmap *map, uint64_t hash)
{
	if (map->bucket_count == 0)
		return NULL;
	struct hmap_node *node = *bucket_of(map, hash);
	while (node && node->hash != hash)
		node = node->next;
	return node;
}

void hmap_fetch(const struct hmap *map, uint64_t hash)
{
	if (map->bucket_count > 0)
		fetch(bucket_of(map, hash), 1);
}

struct hmap_node *hmap_guess(const struct hmap *map, uint64_t hash)
{
	return map->bucket_count > 0 ? *bucket_of(map, hash) : NULL;
}

struct hmap_node *hmap_next_same(const struct hmap_node *node)
{
	struct hmap_node *next = node->next;
	while (next && next->hash != node->hash)
		next = next->next;
	return next;
}

static struct hmap_node *first_from(const struct hmap *map, size_t bucket)
{
	for (; bucket < map->bucket_count; bucket++) {
		if (map->buckets[bucket])
			return map->buckets[bucket];
	}
	return NULL;
}

struct hmap_node *hmap_first(const struct hmap *map) { return first_from(map, 0); }

struct hmap_node *hmap_next(const struct hmap *map, const struct hmap_node *node)
{
	if (node->next)
		return node->next;
	return first_from(map, place_of(map, node->hash) + 1);
}

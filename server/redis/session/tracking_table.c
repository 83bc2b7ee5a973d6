/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The keys that a shard's connections have read. An entry joins one connection and one key, and goes with the first invalidation.
 * When the table exceeds its share of limits.memory, the entries that were read longest ago are invalidated.
 */
#include "base/hash.h"
#include "server/redis/session/tracking_inside.h"

enum { ITEM_OVERHEAD = 32 }; /* of the allocator and of a map's buckets */

struct tracked_key {
	struct hmap_node node;
	struct ilist readers; /* never empty */
	uint32_t bucket, size;
	uint8_t bytes[];
};

struct tracked_entry {
	struct hmap_node node;
	struct ilink key_link, tracking_link, age_link;
	struct tracked_key *key;
	struct resp_tracking *tracking;
};

static struct slice name_of(const struct tracked_key *key) { return slice_of(key->bytes, key->size); }

static uint64_t hash_of_key(const struct tracking_shard *shard, uint32_t bucket, struct slice name)
{
	return hash64_seeded(name, shard->seed ^ bucket);
}

static uint64_t hash_of_entry(const struct tracked_key *key, const struct resp_tracking *t)
{
	return key->node.hash ^ hash_u64(t->session->id);
}

/** Charges the account for the table's new SIZE, and publishes its counts. */
static void resize(struct tracking_shard *shard, size_t size)
{
	struct resp_stats *stats = &shard->shared->stats;
	budget_settle(&shard->shared->shard->server->budget, BUDGET_KEPT, &shard->size, size);
	atomic_store_explicit(&stats->tracking_keys, shard->keys.count, memory_order_relaxed);
	atomic_store_explicit(&stats->tracking_entries, shard->entries.count, memory_order_relaxed);
	if (size == 0) {
		hmap_release(&shard->keys);
		hmap_release(&shard->entries);
	}
}

static struct tracked_key *find_key(const struct tracking_shard *shard, uint64_t hash, uint32_t bucket,
				    struct slice name)
{
	for (struct hmap_node *n = hmap_first_same(&shard->keys, hash); n; n = hmap_next_same(n)) {
		struct tracked_key *key = container_of(n, struct tracked_key, node);
		if (key->bucket == bucket && slice_equal(name_of(key), name))
			return key;
	}
	return NULL;
}

static struct tracked_entry *find_entry(const struct resp_tracking *t, const struct tracked_key *key)
{
	for (struct hmap_node *n = hmap_first_same(&t->shard->entries, hash_of_entry(key, t)); n;
	     n = hmap_next_same(n)) {
		struct tracked_entry *entry = container_of(n, struct tracked_entry, node);
		if (entry->key == key && entry->tracking == t)
			return entry;
	}
	return NULL;
}

/** Frees the key with its last reader. */
static void remove_entry(struct tracked_entry *entry)
{
	struct tracking_shard *shard = entry->tracking->shard;
	struct tracked_key *key = entry->key;
	size_t freed = sizeof *entry + ITEM_OVERHEAD;
	hmap_remove(&shard->entries, &entry->node);
	ilist_remove(&entry->key_link);
	ilist_remove(&entry->tracking_link);
	ilist_remove(&entry->age_link);
	free(entry);

	if (ilist_is_empty(&key->readers)) {
		freed += sizeof *key + key->size + ITEM_OVERHEAD;
		hmap_remove(&shard->keys, &key->node);
		free(key);
	}
	KV_ASSERT(shard->size >= freed);
	resize(shard, shard->size - freed);
}

static void evict(struct tracking_shard *shard)
{
	const struct server *server = shard->shared->shard->server;
	uint64_t size_max = budget_limit(&server->budget) / RESP_TRACKING_SHARE / server->shard_count;
	while (shard->size > size_max) {
		struct tracked_entry *oldest =
			container_of(ilist_first(&shard->by_age), struct tracked_entry, age_link);
		tracking_send_key(oldest->tracking, name_of(oldest->key), /* print= */ 0);
		remove_entry(oldest);
	}
}

void tracking_table_add(struct resp_tracking *t, uint32_t bucket, struct slice name, uint64_t since)
{
	struct tracking_shard *shard = t->shard;
	uint64_t hash = hash_of_key(shard, bucket, name);

	/* A program fetches keys before its commands name them, so the event may have passed. */
	if (shard->changed_at[hash % TRACKING_CHANGES] > since)
		tracking_send_key(t, name, /* print= */ 0);

	struct tracked_key *key = find_key(shard, hash, bucket, name);
	struct tracked_entry *entry = key ? find_entry(t, key) : NULL;
	if (entry) {
		ilist_remove(&entry->age_link);
		ilist_push_back(&shard->by_age, &entry->age_link);
		return;
	}

	size_t added = sizeof *entry + ITEM_OVERHEAD;
	if (!key) {
		added += sizeof *key + name.size + ITEM_OVERHEAD;
		key = xmalloc(sizeof *key + name.size);
		*key = (struct tracked_key){.bucket = bucket, .size = (uint32_t)name.size};
		memcpy(key->bytes, name.data, name.size);
		ilist_init(&key->readers);
		hmap_add(&shard->keys, &key->node, hash);
	}

	entry = xmalloc(sizeof *entry);
	*entry = (struct tracked_entry){.key = key, .tracking = t};
	hmap_add(&shard->entries, &entry->node, hash_of_entry(key, t));
	ilist_push_back(&key->readers, &entry->key_link);
	ilist_push_back(&t->entries, &entry->tracking_link);
	ilist_push_back(&shard->by_age, &entry->age_link);
	resize(shard, shard->size + added);
	evict(shard);
}

bool tracking_table_remove(struct resp_tracking *t, uint32_t bucket, struct slice name)
{
	const struct tracked_key *key = find_key(t->shard, hash_of_key(t->shard, bucket, name), bucket, name);
	struct tracked_entry *entry = key ? find_entry(t, key) : NULL;
	if (!entry)
		return false;

	remove_entry(entry);
	return true;
}

void tracking_table_clear(struct resp_tracking *t)
{
	for (struct ilink *link = ilist_first(&t->entries), *next; link; link = next) {
		next = ilist_next(&t->entries, link);
		remove_entry(container_of(link, struct tracked_entry, tracking_link));
	}
}

static void tell_reader(struct tracked_entry *entry, uint64_t print)
{
	struct resp_tracking *t = entry->tracking;
	const struct tracked_key *key = entry->key;
	if (tracking_is_own(t, print))
		return;

	if (tracking_is_granted(t, key->bucket, name_of(key), /* one_key= */ true))
		tracking_send_key(t, name_of(key), print);
	else
		tracking_lose(t);

	/* An unanswered call may turn out to have made this change. The message is then dropped, so the entry must stay. */
	if (!t->holder)
		remove_entry(entry);
}

static void stamp(struct tracking_shard *shard, uint64_t hash)
{
	shard->changed_at[hash % TRACKING_CHANGES] = ++shard->events;
}

void tracking_table_stamp(struct tracking_shard *shard, uint32_t bucket, struct slice name)
{
	stamp(shard, hash_of_key(shard, bucket, name));
}

void tracking_table_changed(struct tracking_shard *shard, uint32_t bucket, struct slice name, uint64_t print)
{
	uint64_t hash = hash_of_key(shard, bucket, name);
	stamp(shard, hash);

	struct tracked_key *key = find_key(shard, hash, bucket, name);
	for (struct ilink *link = key ? ilist_first(&key->readers) : NULL, *next; link; link = next) {
		next = ilist_next(&key->readers, link);
		tell_reader(container_of(link, struct tracked_entry, key_link), print);
	}
}

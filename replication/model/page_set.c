/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/page_set.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "replication/model/evaluation.h"

struct page_entry {
	struct hmap_node node;
	struct ilink link;
	struct page_name name;
	struct blob *value; /* NULL in a set: it is wanted */
	bool asked;         /* in a set: since the last rewind */
};

static uint64_t hash_of(const struct page_name *name) { return hash_u64(name->tree + hash_u64(name->number)); }

static struct page_entry *find(const struct page_table *table, const struct page_name *name, bool any_stamp)
{
	struct hmap_node *node = table->map.count ? hmap_first_same(&table->map, hash_of(name)) : NULL;
	for (; node; node = hmap_next_same(node)) {
		struct page_entry *e = container_of(node, struct page_entry, node);
		if (e->name.bucket == name->bucket && e->name.tree == name->tree &&
		    e->name.number == name->number && (any_stamp || e->name.stamp == name->stamp))
			return e;
	}
	return NULL;
}

static struct page_entry *add(struct page_table *table, const struct page_name *name, struct blob *value)
{
	struct page_entry *e = xmalloc(sizeof *e);
	*e = (struct page_entry){.name = *name, .value = blob_ref(value), .asked = true};
	hmap_add(&table->map, &e->node, hash_of(name));
	ilist_push_back(&table->order, &e->link);
	table->bytes += sizeof *e + blob_slice(value).size;
	return e;
}

static void drop(struct page_table *table, struct page_entry *e)
{
	if (!e)
		return;
	KV_ASSERT(table->bytes >= sizeof *e + blob_slice(e->value).size);
	table->bytes -= sizeof *e + blob_slice(e->value).size;
	hmap_remove(&table->map, &e->node);
	ilist_remove(&e->link);
	blob_unref(e->value);
	free(e);
}

static void shrink(struct page_table *table, size_t bytes_max)
{
	while (table->bytes > bytes_max)
		drop(table, container_of(ilist_first(&table->order), struct page_entry, link));
}

/* ---- the cache ---- */

void page_cache_init(struct page_cache *cache, size_t bytes_max)
{
	*cache = (struct page_cache){.effort = COLL_EFFORT, .bytes_max = bytes_max};
	ilist_init(&cache->pages.order);
}

void page_cache_release(struct page_cache *cache)
{
	shrink(&cache->pages, 0);
	hmap_release(&cache->pages.map);
}

static void cache_keep(struct page_cache *cache, const struct page_name *name, struct blob *value)
{
	drop(&cache->pages, find(&cache->pages, name, /* any_stamp= */ true));
	if (value && value->size < cache->bytes_max)
		add(&cache->pages, name, value);
	shrink(&cache->pages, cache->bytes_max);
}

void page_cache_put(struct page_cache *cache, const struct page_name *name, struct slice value)
{
	KV_ASSERT(value.size == 0 || coll_page_stamp(value) == name->stamp);
	struct blob *copy = value.size > 0 ? blob_new(value) : NULL;
	cache_keep(cache, name, copy);
	blob_unref(copy);
}

static struct blob *cache_use(struct page_cache *cache, const struct page_name *name)
{
	struct page_entry *e = find(&cache->pages, name, MUTANT(pagestale));
	if (!e)
		return NULL;
	ilist_remove(&e->link);
	ilist_push_back(&cache->pages.order, &e->link);
	return e->value;
}

/* ---- a set ---- */

static struct slice get(void *context, const struct coll_ref *ref)
{
	struct page_set *set = context;
	const struct page_name name = {set->bucket, ref->tree, ref->number, ref->stamp};
	struct page_entry *e = find(&set->pinned, &name, /* any_stamp= */ false);
	if (!e) {
		e = add(&set->pinned, &name, cache_use(set->cache, &name));
		if (!e->value)
			buf_append(&set->wanted, &name, sizeof name);
	}
	e->asked = true;
	return blob_slice(e->value);
}

void page_set_init(struct page_set *set, struct page_cache *cache)
{
	*set = (struct page_set){.cache = cache, .source = {.get = get, .context = set}};
	ilist_init(&set->pinned.order);
}

void page_set_release(struct page_set *set)
{
	evaluation_free_all(set);
	shrink(&set->pinned, 0);
	hmap_release(&set->pinned.map);
	buf_release(&set->wanted);
}

const struct coll_pages *page_set_source(struct page_set *set, uint32_t bucket)
{
	if (!set)
		return NULL;
	KV_ASSERT(set->source.context == set);
	set->bucket = bucket;
	return &set->source;
}

struct page_set *page_set_of(const struct coll_pages *pages)
{
	return pages && pages->get == get ? pages->context : NULL;
}

struct page_name page_set_wanted(const struct page_set *set, uint32_t index)
{
	struct page_name name;
	KV_ASSERT(index < page_set_missing(set));
	memcpy(&name, set->wanted.data + index * sizeof name, sizeof name);
	return name;
}

bool page_set_offer(struct page_set *set, const struct page_name *name, struct slice value)
{
	if (name->stamp == COLL_STAMP_ANY ? value.size == 0 : coll_page_stamp(value) != name->stamp)
		return false;
	struct blob *copy = blob_new(value);
	KV_ASSERT(copy);
	drop(&set->pinned, find(&set->pinned, name, /* any_stamp= */ false));
	add(&set->pinned, name, copy);
	if (name->stamp != COLL_STAMP_ANY)
		cache_keep(set->cache, name, copy);
	blob_unref(copy);
	return true;
}

void page_set_rewind(struct page_set *set)
{
	buf_clear(&set->wanted);
	set->pending = NULL;
	for (struct ilink *link = ilist_first(&set->pinned.order), *next; link; link = next) {
		next = ilist_next(&set->pinned.order, link);
		struct page_entry *e = container_of(link, struct page_entry, link);
		if (e->value && e->asked)
			e->asked = false;
		else
			drop(&set->pinned, e);
	}
}

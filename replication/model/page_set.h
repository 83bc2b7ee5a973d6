/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The pages of large collections that are in memory: a shard's LRU cache, and the set that one command works on.
 *
 * A page is named with its stamp, so a cached copy is never outdated, only useless. A command runs until it lacks pages, and runs
 * again when they are loaded. Its set collects what it lacked and pins what it got, so that it finishes with a cache of any size.
 *
 * Nothing here loads a page. A cache and its sets belong to one thread, and neither may be moved.
 */
#ifndef KV_REPLICATION_MODEL_PAGE_SET_H
#define KV_REPLICATION_MODEL_PAGE_SET_H

#include "base/blob.h"
#include "base/hmap.h"
#include "base/ilist.h"
#include "collection/limits.h"
#include "collection/page.h"
#include "collection/page_key.h"

struct page_name {
	uint32_t bucket;
	uint64_t tree, number, stamp;
};

/** Private, but for reading `bytes`. */
struct page_table {
	struct hmap map;
	struct ilist order;
	size_t bytes;
};

enum { PAGE_MISSES_KEPT = 64 };

/** The roots of which a page was last found missing (core/page_loss.h). */
struct page_misses {
	uint64_t count;
	struct page_miss {
		uint64_t stamp, number;
	} by_tree[PAGE_MISSES_KEPT];
};

/** It has at most one version of each page. */
struct page_cache {
	uint32_t effort; /* of a slice of an evaluation; COLL_EFFORT unless it is set */
	struct page_table pages;
	size_t bytes_max;
	struct page_misses misses;
};

void page_cache_init(struct page_cache *cache, size_t bytes_max);
void page_cache_release(struct page_cache *cache);

/** Copies VALUE, which has NAME's stamp. An empty one removes the page. */
void page_cache_put(struct page_cache *cache, const struct page_name *name, struct slice value);

struct page_set {
	struct page_table pinned;
	bool is_upkeep;             /* its owner may set this: a shortage of memory does not stop its loads */
	struct evaluation *pending; /* read-only: the command that has more slices to run (evaluation.h), or NULL */
	/* The rest is private. */
	struct page_cache *cache;
	struct evaluation *evaluations;
	struct buf wanted; /* of struct page_name */
	struct coll_pages source;
	uint32_t bucket;
};

void page_set_init(struct page_set *set, struct page_cache *cache);

/** Also accepts a zeroed set. */
void page_set_release(struct page_set *set);

/** For a set on the heap, or NULL. */
static inline void page_set_free(struct page_set *set)
{
	if (set)
		page_set_release(set);
	free(set);
}

/** What a command reads the pages of BUCKET through, until this is called with another bucket. NULL if SET is. */
const struct coll_pages *page_set_source(struct page_set *set, uint32_t bucket);

/** The set that has given out PAGES; NULL for any other source. */
struct page_set *page_set_of(const struct coll_pages *pages);

/** How many distinct pages were lacking since the last rewind. Offers do not change that. */
static inline uint32_t page_set_missing(const struct page_set *set)
{
	return (uint32_t)(set->wanted.size / sizeof(struct page_name));
}

/** True if the last run was void, because it lacked pages or has paused. */
static inline bool page_set_waits(const struct page_set *set) { return set->pending || page_set_missing(set) > 0; }

/** About how many bytes the set pins once those are loaded. */
static inline size_t page_set_memory(const struct page_set *set)
{
	return set->pinned.bytes + (size_t)page_set_missing(set) * COLL_PAGE_SIZE;
}

struct page_name page_set_wanted(const struct page_set *set, uint32_t index);

/** Pins and caches a copy of the untrusted VALUE. False if it is not the page NAME. One for COLL_STAMP_ANY is only pinned. */
MUST_USE bool page_set_offer(struct page_set *set, const struct page_name *name, struct slice value);

/** Call it once before each further run. It forgets the misses, and unpins the pages that the last run did not ask for. */
void page_set_rewind(struct page_set *set);

/** The size in a root is an estimate. Only one that is this many times a limit counts as above it without a look at the pages. */
enum { PAGE_ESTIMATE_LEEWAY = 4 };

/** True if a client that lets values above LIMIT be omitted gets none for ROOT. It does not fail, so it gets less leeway. */
static inline bool root_is_omitted(struct coll_root root, uint64_t limit) { return root.size > limit + limit / 4; }

/** The header of VALUE; all zero unless it is a root. */
static inline struct coll_root root_of(enum value_type type, struct slice value)
{
	struct coll_root root;
	return coll_is_root(type, value) && coll_root_read(value, &root) ? root : (struct coll_root){0};
}

/** The scan_item.full_size of VALUE, which lacks LEFT_OUT bytes if it is a string. 0 if a listing with values has it whole. */
static inline uint64_t listed_size(enum value_type type, struct slice value, uint32_t left_out, bool keys_only)
{
	if (coll_is_root(type, value))
		return root_of(type, value).size;
	return keys_only ? (uint64_t)value.size + left_out : 0;
}

/** True if A and B are roots that name the same pages. */
static inline bool root_same_pages(struct coll_root a, struct coll_root b)
{
	return a.tree != 0 && a.tree == b.tree && a.stamp == b.stamp;
}

/** A removal or an overwrite is a buffered change, so it makes the root larger. Quotas must let it pass all the same. */
static inline bool root_has_not_grown(struct coll_root before, struct coll_root after)
{
	return root_same_pages(before, after) &&
	       (after.count < before.count || (after.count == before.count && after.size <= before.size));
}

#endif

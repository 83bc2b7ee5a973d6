/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/range/range_merge.h"

#include "base/mutant.h"
#include "proto/keyhash.h"
#include "replication/model/version.h"

void range_merge_init(struct range_merge *m, bool reverse)
{
	*m = (struct range_merge){.reverse = reverse, .arena = ARENA_INIT(SIZE_MAX)};
}

void range_merge_release(struct range_merge *m)
{
	arena_release(&m->arena);
	free(TAKE_PTR(m->entries));
}

struct slice range_merge_copy(struct range_merge *m, struct slice bytes)
{
	if (bytes.size == 0)
		return slice_of(NULL, 0);
	struct slice copy = arena_copy(&m->arena, bytes);
	KV_ASSERT(copy.data); /* the arena has no limit */
	return copy;
}

static bool comes_before(const struct range_merge *m, struct slice a, struct slice b)
{
	return m->reverse ? slice_compare(b, a) < 0 : slice_compare(a, b) < 0;
}

static bool is_covered(const struct range_merge *m, struct slice key)
{
	return m->end.size == 0 || !comes_before(m, m->end, key);
}

void range_merge_add(struct range_merge *m, const struct range_plan *plan, const struct range_share *share,
		     const struct msg_result *page)
{
	if (page->cursor.size > 0 && is_covered(m, page->cursor) && !MUTANT(rangenoend))
		m->end = range_merge_copy(m, page->cursor);
	m->entries = xrealloc(m->entries, (m->count + page->item_count + 1) * sizeof *m->entries);
	for (uint32_t i = 0; i < page->item_count && is_covered(m, page->items[i].key); i++) {
		struct range_entry e = {.item = page->items[i], .node = share->node};
		e.partition = hash_partition(key_hash(e.item.key), plan->partitions);
		if (!partition_set_has(&share->partitions, e.partition))
			continue;
		e.item.key = range_merge_copy(m, e.item.key);
		e.item.value = range_merge_copy(m, e.item.value);
		m->entries[m->count++] = e;
	}
}

static int ascending(const void *first, const void *second)
{
	const struct range_entry *a = first, *b = second;
	int order = slice_compare(a->item.key, b->item.key);
	return order != 0 ? order : (int)a->node - (int)b->node;
}

static int descending(const void *first, const void *second) { return ascending(second, first); }

/** Combines the copies of the key at *AT, and moves *AT past them. */
static struct range_entry combine(const struct range_merge *m, const struct range_plan *plan, uint32_t *at)
{
	struct range_entry e = m->entries[*at];
	uint32_t agreeing = 0, copies = 0;
	for (; *at < m->count && slice_equal(m->entries[*at].item.key, e.item.key); ++*at) {
		const struct scan_item *copy = &m->entries[*at].item;
		agreeing += !copy->weak && version_equal(copy->ver, e.item.ver);
		copies++;
		e.item.strong |= copy->strong;
		e.item.fence = MAX(e.item.fence, copy->fence);
	}
	e.settled = agreeing == (MUTANT(rangeunlisted) ? copies : plan->copies[e.partition]);
	e.item.weak = false;
	return e;
}

void range_merge_run(struct range_merge *m, const struct range_plan *plan, bool trusting)
{
	KV_ASSERT(m->entries);
	if (plan->share_count > 1)
		qsort(m->entries, m->count, sizeof *m->entries, m->reverse ? descending : ascending);
	uint32_t count = 0;
	for (uint32_t at = 0; at < m->count && is_covered(m, m->entries[at].item.key);) {
		struct range_entry e = combine(m, plan, &at);
		e.settled |= trusting;
		m->entries[count++] = e;
	}
	m->count = count;
}

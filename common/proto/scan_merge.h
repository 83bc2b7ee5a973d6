/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The merge step of a scan that reads several replicas. At level strong it is a quorum read of a range of keys.
 *
 * All replicas list their keys in one order, so their pages can be compared. The pages end at different keys. The
 * merged list ends at the first of these, up to which all are complete.
 *
 * One replica may have missed writes and deletions. Every acknowledged strong write is on a quorum, which intersects
 * the quorum whose pages are merged. A key is settled if every replica that was asked for it has the same stable copy.
 * Any other key needs a get, which knows about weak copies and purged tombstones, and repairs the replicas. That
 * includes a key which one of them does not list.
 *
 * The merge copies what it keeps. Its owner releases it; `arena.used` is its size. No clock and no I/O. Inline, because
 * replication/ links only base/.
 */
#ifndef KV_PROTO_SCAN_MERGE_H
#define KV_PROTO_SCAN_MERGE_H

#include "base/arena.h"
#include "base/mutant.h"
#include "proto/scan_position.h"

/** What settles a key. */
enum scan_rule {
	SCAN_ANY_COPY,    /* one replica was asked for each key */
	SCAN_OVERLAID,    /* the same, and page 0 has held writes: the later origin wins */
	SCAN_SAME_COPIES, /* the replicas agree */
	SCAN_STRONG,      /* they agree, and the value is not about to expire */
};

struct scan_entry {
	struct scan_item item; /* with its bucket */
	uint16_t partition;
	uint16_t leaf; /* 0 in byte order */
	uint16_t page; /* the number of the page that listed it; once merged, its newest copy */
	bool settled;  /* `item` is the result; a tombstone if the key is absent */
};

/** All read-only. */
struct scan_merge {
	enum scan_order order;
	uint32_t partitions, bucket;
	bool all_buckets;
	struct arena arena;
	struct scan_entry *entries;
	uint32_t count;
	uint16_t pages;
	struct scan_position end; /* the last that all pages cover; without a key: they cover all that is left */
	hlc_t clock;              /* the latest reading among the pages */
};

/** An empty merge for the responses to REQUEST, in a cluster of so many PARTITIONS. */
static inline struct scan_merge scan_merge_of(const struct msg_request *request, enum scan_order order,
					      uint32_t partitions)
{
	return (struct scan_merge){.order = order,
				   .partitions = partitions,
				   .bucket = request->bucket,
				   .all_buckets = request->all_buckets,
				   .arena = ARENA_INIT(SIZE_MAX)};
}

/** Leaves M zeroed, and accepts it so. */
static inline void scan_merge_release(struct scan_merge *m)
{
	arena_release(&m->arena);
	free(m->entries);
	*m = (struct scan_merge){0};
}

/* ---- Private ---- */

static inline struct slice scan_merge_copy(struct scan_merge *m, struct slice bytes)
{
	if (bytes.size == 0)
		return slice_of(NULL, 0);
	struct slice copy = arena_copy(&m->arena, bytes);
	KV_ASSERT(copy.data); /* the arena has no limit */
	return copy;
}

static inline struct scan_position scan_entry_position(const struct scan_entry *e)
{
	return (struct scan_position){.leaf = e->leaf, .bucket = e->item.bucket, .key = e->item.key};
}

static inline bool scan_merge_covers(const struct scan_merge *m, struct scan_position position)
{
	int order = scan_position_compare(position, m->end);
	return m->end.key.size == 0 || (m->order == SCAN_DESCENDING ? order >= 0 : order <= 0);
}

static inline int scan_entry_ascending(const void *first, const void *second)
{
	const struct scan_entry *a = first, *b = second;
	int order = scan_position_compare(scan_entry_position(a), scan_entry_position(b));
	return order != 0 ? order : (int)a->page - (int)b->page;
}

static inline int scan_entry_descending(const void *first, const void *second)
{
	return scan_entry_ascending(second, first);
}

/** Combines the copies of the key at *AT, for which ASKED replicas were asked, and moves *AT past them. */
static inline struct scan_entry scan_merge_combine(const struct scan_merge *m, uint32_t asked, uint32_t *at)
{
	struct scan_entry e = m->entries[*at];
	struct scan_position position = scan_entry_position(&e);
	uint32_t agreeing = 0, copies = 0;
	struct version newest = e.item.ver;
	for (; *at < m->count && scan_position_compare(scan_entry_position(&m->entries[*at]), position) == 0;
	     ++*at) {
		const struct scan_item *copy = &m->entries[*at].item;
		agreeing += !copy->weak && copy->ver.hlc == e.item.ver.hlc && copy->ver.id == e.item.ver.id;
		copies++;
		if (copy->ver.hlc > newest.hlc || (copy->ver.hlc == newest.hlc && copy->ver.id > newest.id)) {
			newest = copy->ver;
			e.page = m->entries[*at].page;
		}
		e.item.strong |= copy->strong;
		e.item.fence = MAX(e.item.fence, copy->fence);
	}
	e.settled = agreeing == (MUTANT(rangeunlisted) ? copies : asked);
	e.item.weak = false;
	return e;
}

/**
 * Chooses between the held write of the key at *AT and the replica's copy, and moves *AT past them. The index lists no deleted keys,
 * so in byte order a held value without a copy needs a get, which finds a later deletion.
 */
static inline struct scan_entry scan_merge_overlay(const struct scan_merge *m, uint32_t *at)
{
	const struct scan_entry *a = &m->entries[(*at)++], *b = a + 1;
	bool both = *at < m->count && scan_position_compare(scan_entry_position(a), scan_entry_position(b)) == 0;
	struct scan_entry e = *a;
	if (both) {
		struct version x = a->item.org, y = b->item.org;
		e = x.hlc > y.hlc || (x.hlc == y.hlc && x.id > y.id) ? *a : *b;
		++*at;
	}
	e.settled = both || e.page != 0 || e.item.tombstone || m->order == SCAN_BY_LEAF;
	e.item.weak = false;
	return e;
}

/**
 * At level strong a value expires by a ballot, which a get runs. So a value is left to a get as soon as any clock in
 * the cluster may have reached its end.
 */
static inline void scan_entry_judge_expiry(struct scan_entry *e, enum scan_rule rule, hlc_t now)
{
	if (e->item.expires_ms == 0 || e->item.tombstone)
		return;
	hlc_t end = hlc_from_ms(e->item.expires_ms);
	if (rule != SCAN_STRONG)
		e->item.tombstone = end <= now;
	else if (end <= now + hlc_from_ms(2 * (uint64_t)MAX_DRIFT_MS) && !MUTANT(rangeexpired))
		e->settled = false;
}

/* ---- Merging ---- */

/**
 * Takes one replica's page, tombstones included. WANTED has a bit for each partition that the replica was asked for,
 * lowest bit first; NULL means all. False, and nothing is taken, if the page's cursor is malformed.
 */
MUST_USE static inline bool scan_merge_add(struct scan_merge *m, const struct msg *reply, const uint8_t *wanted)
{
	const struct msg_result *page = &reply->result;
	struct scan_position end = {.bucket = m->bucket, .key = page->cursor};
	if (page->cursor.size > 0 && m->order == SCAN_BY_LEAF && !scan_position_parse(page->cursor, &end))
		return false;
	if (page->cursor.size > 0 && scan_merge_covers(m, end) && !MUTANT(rangenoend)) {
		m->end = end;
		m->end.key = scan_merge_copy(m, end.key);
	}
	m->entries = xrealloc(m->entries, (m->count + page->item_count + 1) * sizeof *m->entries);
	for (uint32_t i = 0; i < page->item_count; i++) {
		struct scan_entry e = {.item = page->items[i], .page = m->pages};
		uint64_t hash = key_hash(e.item.key);
		e.partition = hash_partition(hash, m->partitions);
		e.leaf = m->order == SCAN_BY_LEAF ? hash_leaf(hash, m->partitions) : 0;
		e.item.bucket = m->all_buckets ? e.item.bucket : m->bucket;
		if (!scan_merge_covers(m, scan_entry_position(&e)))
			break;
		if (wanted && !(wanted[e.partition / 8] >> e.partition % 8 & 1))
			continue;
		e.item.key = scan_merge_copy(m, e.item.key);
		e.item.value = scan_merge_copy(m, e.item.value);
		m->entries[m->count++] = e;
	}
	m->pages++;
	m->clock = MAX(m->clock, reply->hlc);
	return true;
}

/**
 * After the last page: leaves one entry for each key up to the end, in order. ASKED has the number of replicas that were
 * asked for each partition; NULL means one for each page. NOW is the caller's cluster clock, or 0.
 */
static inline void scan_merge_run(struct scan_merge *m, const uint8_t *asked, enum scan_rule rule, hlc_t now)
{
	KV_ASSERT(m->pages > 0);
	if (m->pages > 1)
		qsort(m->entries, m->count, sizeof *m->entries,
		      m->order == SCAN_DESCENDING ? scan_entry_descending : scan_entry_ascending);
	uint32_t count = 0;
	for (uint32_t at = 0; at < m->count && scan_merge_covers(m, scan_entry_position(&m->entries[at]));) {
		struct scan_entry e =
			rule == SCAN_OVERLAID
				? scan_merge_overlay(m, &at)
				: scan_merge_combine(m, asked ? asked[m->entries[at].partition] : m->pages, &at);
		e.settled |= rule == SCAN_ANY_COPY;
		/* A replica's clock may be wrong, so it may cause a get but must not hide a key. */
		scan_entry_judge_expiry(&e, rule, rule == SCAN_STRONG ? MAX(now, m->clock) : now);
		m->entries[count++] = e;
	}
	m->count = count;
}

/** Settles entry INDEX with the result of its get. GOT is NULL if the key is absent. */
static inline void scan_merge_settle(struct scan_merge *m, uint32_t index, const struct msg_result *got,
				     uint64_t full_size)
{
	KV_ASSERT(index < m->count && !m->entries[index].settled);
	struct scan_item *item = &m->entries[index].item;
	m->entries[index].settled = true;
	item->tombstone = !got;
	if (!got)
		return;
	item->value = scan_merge_copy(m, got->value);
	item->value_hash = got->value_hash;
	item->type = got->type;
	item->full_size = full_size;
	item->ver = item->org = got->version;
	item->expires_ms = got->expires_ms;
}

/** Settles entry INDEX as it is: its get has found nothing later. */
static inline void scan_merge_keep(struct scan_merge *m, uint32_t index)
{
	KV_ASSERT(index < m->count && !m->entries[index].settled);
	m->entries[index].settled = true;
}

/** Appends the cursor of the page that follows the first TAKEN entries; nothing at the end of the partition or range. */
static inline void scan_merge_cursor(const struct scan_merge *m, uint32_t taken, struct buf *out)
{
	KV_ASSERT(taken <= m->count && (taken > 0 || m->count == 0));
	struct scan_position last = taken < m->count ? scan_entry_position(&m->entries[taken - 1]) : m->end;
	if (m->order == SCAN_BY_LEAF && last.key.size > 0)
		scan_position_append(out, last);
	else
		buf_append_slice(out, last.key);
}

#endif

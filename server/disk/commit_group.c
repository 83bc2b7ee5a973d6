/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/commit_group.h"

#include "base/fetch.h"
#include "storage/keyspace.h"

enum {
	/* The estimate of a sync falls at once, and a slower small group adds one part in so many. */
	SYNC_RISE_PARTS = 64,
	WRITES_AHEAD = 3, /* that are being fetched while one is looked at */
};

static const struct commit_write *write_of(struct mpsc_node *node)
{
	return container_of(node, struct commit_write, link);
}

static size_t part_of(const struct commit_write *write) { return write->lane % STORE_PARTS_MAX; }

static bool split_pays(const struct commit_group *g, const size_t *counts)
{
	size_t largest = 0, all = 0;
	for (size_t i = 0; i < STORE_PARTS_MAX; i++) {
		largest = MAX(largest, counts[i]);
		all += counts[i];
	}
	size_t others = all - largest;
	return others >= GROUP_SPLIT_OPS_MIN && others * GROUP_OP_US >= g->sync_us;
}

/** Copies the operations of the writes up to END. With COUNTS, the sizes of the parts, it sorts them by part. */
static void lay_out(struct commit_group *g, struct mpsc_node *first, const struct mpsc_node *end,
		    const size_t *counts)
{
	if (g->count > g->capacity) {
		g->capacity = MAX(g->count, g->capacity * 2);
		g->ops = xrealloc(g->ops, g->capacity * sizeof *g->ops);
	}
	fetch(g->ops, g->count * sizeof *g->ops);
	size_t next[STORE_PARTS_MAX] = {0};
	for (size_t i = 0, at = 0; counts && i < STORE_PARTS_MAX; at += counts[i++]) {
		next[i] = at;
		if (counts[i] > 0)
			g->parts[g->part_count++] = (struct store_part){g->ops + at, counts[i]};
	}
	for (struct mpsc_node *node = first; node != end; node = node->next) {
		const struct commit_write *write = write_of(node);
		size_t *at = &next[counts ? part_of(write) : 0];
		KV_ASSERT(*at + write->count <= g->count);
		if (write->count > 0)
			memcpy(g->ops + *at, write->ops, write->count * sizeof *write->ops);
		*at += write->count;
	}
}

static bool is_delta(const struct store_op *op)
{
	return op->table == STORE_TREE && !op->remove && op->key.size > JOURNAL_KEY_SHARED_SIZE &&
	       op->key.data[0] == KEYSPACE_JOURNAL;
}

/** Makes one row of each journal's deltas in a batch. Returns how many operations are left. */
static size_t join_deltas(struct buf *joined, struct store_op *ops, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (!is_delta(&ops[i]))
			continue;
		size_t start = joined->size, kept = i + 1;
		buf_append_slice(joined, ops[i].value);
		for (size_t k = i + 1; k < count; k++) {
			if (is_delta(&ops[k]) &&
			    memcmp(ops[k].key.data, ops[i].key.data, JOURNAL_KEY_SHARED_SIZE) == 0) {
				ops[i].key = ops[k].key;
				buf_append_slice(joined, ops[k].value);
			} else {
				ops[kept++] = ops[k];
			}
		}
		ops[i].value = slice_of(joined->data + start, joined->size - start);
		count = kept;
	}
	return count;
}

static void join_all(struct commit_group *g, size_t delta_bytes)
{
	g->count = g->part_count > 0 ? 0 : join_deltas(&g->joined, g->ops, g->count);
	for (size_t i = 0; i < g->part_count; i++) {
		struct store_part *part = &g->parts[i];
		struct store_op *ops = memmove(g->ops + g->count, part->ops, part->count * sizeof *ops);
		*part = (struct store_part){ops, join_deltas(&g->joined, ops, part->count)};
		g->count += part->count;
	}
	KV_ASSERT(g->joined.size == delta_bytes);
}

/** Another thread has made the write of NODE, which may be NULL. Returns the next. */
static struct mpsc_node *fetch_write(struct mpsc_node *node)
{
	if (!node)
		return NULL;
	fetch(write_of(node), COMMIT_SMALL_WRITE_SIZE);
	return node->next;
}

static bool is_ready(struct mpsc_node *node)
{
	struct commit_write *write = container_of(node, struct commit_write, link);
	if (write->ready && sem_trywait(write->ready) == 0)
		write->ready = NULL;
	return !write->ready;
}

struct mpsc_node *commit_group_gather(struct commit_group *g, struct mpsc_node *first)
{
	KV_ASSERT(first && !write_of(first)->drops && !write_of(first)->ready);
	g->count = g->writes = g->bytes = g->part_count = 0;
	g->has_data = false;
	size_t counts[STORE_PARTS_MAX] = {0};
	size_t rows[STORE_PARTS_MAX] = {0}; /* the same without deltas */
	bool ordered = false;
	size_t delta_bytes = 0;
	struct mpsc_node *end = first, *ahead = first;
	for (size_t i = 0; i < WRITES_AHEAD; i++)
		ahead = fetch_write(ahead);
	for (; end && !write_of(end)->drops && is_ready(end); end = end->next) {
		const struct commit_write *write = write_of(end);
		ahead = fetch_write(ahead);
		if (g->count > 0 && (g->bytes >= GROUP_BYTES_MAX || g->count + write->count > GROUP_OPS_MAX))
			break;
		rows[part_of(write)] += write->count;
		for (size_t i = 0; i < write->count; i++) {
			g->bytes += write->ops[i].key.size + write->ops[i].value.size;
			g->has_data |= write->ops[i].table == STORE_DATA;
			if (is_delta(&write->ops[i])) {
				delta_bytes += write->ops[i].value.size;
				rows[part_of(write)]--;
			}
		}
		ordered |= write->lane == 0 && write->count > 0;
		counts[part_of(write)] += write->count;
		g->count += write->count;
		g->writes++;
	}
	buf_clear(&g->joined);
	if (delta_bytes > 0)
		buf_reserve(&g->joined, delta_bytes); /* rows point into it, so it must not move */
	fetch(g->joined.data, delta_bytes);
	lay_out(g, first, end, !ordered && split_pays(g, rows) ? counts : NULL);
	if (delta_bytes > 0)
		join_all(g, delta_bytes);
	return end;
}

void commit_group_took(struct commit_group *g, usec_t took_us)
{
	if (g->count == 0)
		return; /* a sync of nothing is faster than any other */
	if (g->sync_us == 0 || took_us <= g->sync_us)
		g->sync_us = took_us;
	else if (g->count < GROUP_SPLIT_OPS_MIN)
		g->sync_us += 1 + g->sync_us / SYNC_RISE_PARTS;
}

void commit_group_release(struct commit_group *g)
{
	free(TAKE_PTR(g->ops));
	buf_release(&g->joined);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/lazy_tombstones.h"

#include "replication/feed/journal.h"
#include "replication/index/due.h"
#include "replication/op/op.h"
#include "replication/peers/detector.h"
#include "replication/replica/replica.h"
#include "replication/tree/tree.h"

/** The times of a partition's rows that have yet to be read, both included. There are none if the first is DUE_NEVER. */
struct expired_span {
	uint64_t first_ms, last_ms;
};

/** A key of the page. It is the owner of its read. */
struct expired_key {
	struct ilink link;
	struct lazy_tombstones *lapsed;
	uint64_t ms;
	struct disk_key key; /* points to `bytes` */
	uint8_t bytes[];
};

struct lazy_tombstones {
	struct expired_span *spans; /* for each partition */
	uint32_t next;              /* partition that the pass looks at next */
	usec_t pass_us;             /* when the pass began */

	/* The partition whose rows are being read. */
	uint16_t partition;
	struct expired_span taken;
	struct buf after; /* the name of the last row */
	bool has_more, is_scanning;

	struct ilist waiting, reading; /* of struct expired_key */
	uint32_t reads;
};

struct lazy_tombstones *lazy_tombstones_new(const struct node_core *core)
{
	KV_ASSERT(core->due->of);

	struct lazy_tombstones *l = xcalloc(1, sizeof *l);
	l->next = core->due->count;
	l->pass_us = core->now.mono_us;
	ilist_init(&l->waiting);
	ilist_init(&l->reading);

	/* An earlier life may have left rows at any time. */
	l->spans = xcalloc(core->due->count, sizeof *l->spans);
	for (uint32_t i = 0; i < core->due->count; i++)
		l->spans[i].last_ms = hlc_ms(core_clock(core));
	return l;
}

static void free_keys(struct ilist *keys)
{
	for (struct ilink *link; (link = ilist_pop_front(keys));)
		free(container_of(link, struct expired_key, link));
}

void lazy_tombstones_free(struct lazy_tombstones *l)
{
	if (!l)
		return;

	free_keys(&l->waiting);
	free_keys(&l->reading);
	buf_release(&l->after);
	free(l->spans);
	free(l);
}

void lazy_tombstones_note(struct lazy_tombstones *l, uint16_t partition, uint64_t ms)
{
	if (ms == DUE_NEVER)
		return;

	struct expired_span *span = &l->spans[partition];
	span->first_ms = MIN(span->first_ms, ms);
	span->last_ms = MAX(span->last_ms, ms);
}

/** With a replica away, each tombstone would also cost a hint. */
static bool is_my_turn(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	if (row.nodes[0] != core->self || row.move)
		return false;

	for (uint32_t i = 1; i < row.count; i++) {
		if (detector_state(core, row.nodes[i]) != PEER_UP)
			return false;
	}
	return true;
}

/* ---- the keys ---- */

static void end_read(struct expired_key *k, bool complete)
{
	KV_ASSERT(k->lapsed->reads > 0);
	k->lapsed->reads--;

	if (!complete)
		lazy_tombstones_note(k->lapsed, k->key.partition, k->ms);
	ilist_remove(&k->link);
	free(k);
}

static void on_expired_read(struct node_core *core, const struct op *op, bool complete)
{
	end_read(op->task.owner, complete);
}

static bool needs_tombstone(struct node_core *core, const struct disk_key *key)
{
	/* It expired before its bucket was watched, and a tombstone would make an event of that. */
	if (journal_find(core, key->bucket))
		return false;

	if (core_is_dropped(core, key->bucket))
		return false;

	/* A key that was written since its row was read is usually in memory. A ballot would only compete with its clients. */
	struct record rec;
	if (replica_recall(core, key->bucket, key->key, /* want_value= */ false, &rec))
		return !rec.tombstone && record_expired(&rec, core_clock(core));

	return true;
}

static void start_reads(struct node_core *core, struct lazy_tombstones *l)
{
	for (uint32_t i = 0;
	     i < LAZY_TOMBSTONE_READS_MAX && l->reads < LAZY_TOMBSTONE_WINDOW && !ilist_is_empty(&l->waiting);
	     i++) {
		struct expired_key *k = container_of(ilist_pop_front(&l->waiting), struct expired_key, link);
		if (!needs_tombstone(core, &k->key)) {
			free(k);
			continue;
		}

		ilist_push_back(&l->reading, &k->link);
		l->reads++;
		if (!op_expire(core, k->key.bucket, k->key.key, on_expired_read, k))
			end_read(k, /* complete= */ false);
	}
}

/* ---- the rows ---- */

static void take_row(const struct node_core *core, struct lazy_tombstones *l, const struct disk_row *row)
{
	struct due_time at;
	struct disk_key key;

	/* A tombstone's row has no value. A damaged row is the business of the purge. */
	if (row->value.size == 0 || !due_parse(core, &row->key, &at, &key))
		return;

	struct expired_key *k = xmalloc(sizeof *k + key.key.size);
	*k = (struct expired_key){.lapsed = l, .ms = at.ms, .key = key};
	k->key.key.data = memcpy(k->bytes, key.key.data, key.key.size);
	ilist_push_back(&l->waiting, &k->link);
}

static void on_rows(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct lazy_tombstones *l = owner;
	KV_ASSERT(l->is_scanning && (done || count > 0));
	l->is_scanning = false;
	l->has_more = !done;

	for (uint32_t i = 0; i < count; i++)
		take_row(core, l, &rows[i]);

	buf_clear(&l->after);
	if (!done)
		buf_append_slice(&l->after, rows[count - 1].key.key);
}

static void read_rows(struct node_core *core, struct lazy_tombstones *l)
{
	struct disk_scan scan = due_scan(core, l->partition, (struct due_time){DUE_PURGE, l->taken.first_ms},
					 (struct due_time){DUE_PURGE, l->taken.last_ms + 1}, buf_slice(&l->after),
					 LAZY_TOMBSTONE_ROWS);
	scan.chore = CHORE_SWEEP;
	l->is_scanning = true;
	core_scan(core, &scan, on_rows, l);
}

/* ---- the pass ---- */

/** Takes those times out of the partition's span that are old enough. False if they need no reading. */
static bool take_span(struct node_core *core, struct lazy_tombstones *l, uint16_t partition)
{
	struct expired_span *span = &l->spans[partition];
	if (span->first_ms == DUE_NEVER || !is_my_turn(core, partition))
		return false;

	uint64_t until_ms = hlc_ms(core_ago(core, LAZY_TOMBSTONE_AGE_MS));
	if (span->first_ms > until_ms || !tree_is_ready(core, partition))
		return false;

	l->partition = partition;
	l->taken.first_ms = MAX(span->first_ms, hlc_ms(core_ago(core, core->config.gc_grace_ms / 2)));
	l->taken.last_ms = MIN(span->last_ms, until_ms);
	span->first_ms = span->last_ms > until_ms ? until_ms + 1 : DUE_NEVER;

	return l->taken.first_ms <= l->taken.last_ms && due_mortals_of(core, partition).ttls > 0;
}

static void give_span_back(struct lazy_tombstones *l)
{
	lazy_tombstones_note(l, l->partition, l->taken.first_ms);
	free_keys(&l->waiting);
	buf_clear(&l->after);
	l->has_more = false;
}

static void find_partition(struct node_core *core, struct lazy_tombstones *l)
{
	if (l->next >= core->due->count) {
		if (core->now.mono_us < l->pass_us + LAZY_TOMBSTONE_PASS_US)
			return;
		l->pass_us = core->now.mono_us;
		l->next = core->config.shard;
	}

	for (uint32_t i = 0; i < LAZY_TOMBSTONE_LOOKS_MAX && l->next < core->due->count && !l->has_more; i++) {
		l->has_more = take_span(core, l, (uint16_t)l->next);
		l->next += core->config.shard_count;
	}
}

void lazy_tombstones_tick(struct node_core *core, struct lazy_tombstones *l)
{
	if (l->is_scanning || core_yields(core) || core->disk.state.low)
		return;

	bool is_at_work = l->has_more || !ilist_is_empty(&l->waiting);
	if (is_at_work && !is_my_turn(core, l->partition))
		give_span_back(l);

	start_reads(core, l);
	if (!ilist_is_empty(&l->waiting))
		return;

	if (!l->has_more)
		find_partition(core, l);
	if (l->has_more)
		read_rows(core, l);
}

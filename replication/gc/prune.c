/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/gc/prune.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/gc/gc.h"
#include "replication/index/due_build.h"
#include "replication/replica/due_walk.h"
#include "replication/replica/replica.h"
#include "replication/tree/tree.h"

enum { TALLY_SIZE = sizeof(uint64_t) + sizeof(uint32_t) };

struct prune_tally {
	bool is_loaded;       /* the disk was asked for it */
	bool is_known;        /* otherwise the rows must be counted */
	uint64_t rows;        /* the partition has no more, but for its `rows_added` */
	uint64_t stored_rows; /* 0: no tally is stored */
	uint64_t field_rows;  /* of hashes whose fields expire, by the last walk. The trees do not count those */
	uint32_t drops;       /* so many buckets were dropped before the last count */
};

enum prune_phase { PRUNE_LOOKING, PRUNE_COUNTING, PRUNE_WALKING };

/** The work on one partition. */
struct prune_job {
	enum prune_phase phase;
	uint64_t counted;
	uint32_t drops;
	struct buf after;           /* the name of the last row that was counted */
	uint64_t end_ms[DUE_KINDS]; /* behind the last counted row of each kind; 0: none is left to walk */
	struct due_walk *walk;      /* NULL between two kinds */
};

struct pruner {
	struct prune_tally *tallies; /* for each partition */
	uint32_t at;                 /* the present partition; beyond the last one between passes */
	usec_t rests_since_us;
	bool awaits_disk;
	uint32_t pages_left; /* of a walk, in this tick */
	struct prune_job job;
};

static void next_partition(struct node_core *core, struct pruner *p)
{
	KV_ASSERT(!p->awaits_disk);

	due_walk_end(core, p->job.walk);
	buf_release(&p->job.after);
	p->job = (struct prune_job){0};
	p->at += core->config.shard_count;
	p->rests_since_us = core->now.mono_us;
}

static bool can_be_pruned(struct node_core *core, uint16_t partition)
{
	return due_is_complete(core, partition) && replica_may_inspect(core, partition) &&
	       tree_is_ready(core, partition);
}

/** The records that need a row. Locks are left out, since they do not last. */
static uint64_t mortals_of(const struct node_core *core, const struct prune_tally *t, uint16_t partition)
{
	struct due_mortals mortals = due_mortals_of(core, partition);
	return mortals.ttls + mortals.tombstones + t->field_rows;
}

static uint32_t drops_so_far(const struct node_core *core)
{
	return core->catalog_stored ? core->catalog_stored->dropped_count : 0;
}

/* ---- the stored tally ---- */

static struct disk_key tally_key(const struct pruner *p)
{
	static const uint8_t name[] = {DUE_TALLY};
	return (struct disk_key){
		.table = DISK_DUE, .partition = (uint16_t)p->at, .key = slice_of(name, sizeof name)};
}

/** Stores more than the tally, so that few passes have to write. A small tally is removed instead. */
static void store_tally(struct node_core *core, struct pruner *p)
{
	struct prune_tally *t = &p->tallies[p->at];
	bool is_large = t->rows >= PRUNE_STORED_ROWS_MIN;
	KV_ASSERT(t->is_known);
	if (!is_large && t->stored_rows == 0)
		return;

	struct disk_put put = {.key = tally_key(p), .remove = !is_large};
	t->stored_rows = 0;
	if (is_large) {
		uint8_t *value = actions_alloc(core->out, TALLY_SIZE);
		t->stored_rows = t->rows + t->rows / PRUNE_MARGIN_PARTS;
		store_le64(value, t->stored_rows);
		store_le32(value + sizeof(uint64_t), t->drops);
		put.value = slice_of(value, TALLY_SIZE);
	}

	core_write(core, &put, 1);
	core_write_may_wait(core);
}

static void on_tally(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct pruner *p = owner;
	struct prune_tally *t = &p->tallies[p->at];
	p->awaits_disk = false;
	if (!read->found || read->value.size != TALLY_SIZE)
		return;

	t->is_known = true;
	t->rows = t->stored_rows = load_le64(read->value.data);
	t->drops = load_le32(read->value.data + sizeof(uint64_t));
}

static void load_tally(struct node_core *core, struct pruner *p)
{
	p->tallies[p->at].is_loaded = true;

	const struct disk_key key = tally_key(p);
	p->awaits_disk = true;
	core_read(core, &key, on_tally, p);
}

/* ---- walking ---- */

static void walk_page(struct node_core *core, struct pruner *p);

static void on_walked(struct node_core *core, void *owner, bool more, uint64_t next_ms)
{
	struct pruner *p = owner;
	p->awaits_disk = false;

	if (!more)
		due_walk_end(core, TAKE_PTR(p->job.walk));
	else if (p->pages_left > 0)
		walk_page(core, p);
}

static void walk_page(struct node_core *core, struct pruner *p)
{
	struct prune_job *job = &p->job;
	KV_ASSERT(job->phase == PRUNE_WALKING && p->pages_left > 0);
	p->pages_left--;

	if (job->walk) {
		p->awaits_disk = true;
		due_walk_on(core, job->walk);
		return;
	}

	enum due_kind kind = DUE_EXPIRY;
	while (kind < DUE_KINDS && job->end_ms[kind] == 0)
		kind++;

	/* The tally is still too high, so the next pass counts what is left. */
	if (kind == DUE_KINDS) {
		p->tallies[p->at].is_known = false;
		next_partition(core, p);
		return;
	}

	const struct due_walk_plan plan = {.partition = (uint16_t)p->at,
					   .kind = kind,
					   .until_ms = job->end_ms[kind] - 1,
					   .reviews = true,
					   .paused = on_walked,
					   .owner = p,
					   .field_rows = &p->tallies[p->at].field_rows};
	job->end_ms[kind] = 0;
	p->awaits_disk = true;
	job->walk = due_walk_start(core, &plan);
}

/* ---- counting ---- */

static void end_count(struct node_core *core, struct pruner *p)
{
	struct prune_tally *t = &p->tallies[p->at];
	t->is_known = true;
	t->rows = p->job.counted;
	t->drops = p->job.drops;
	store_tally(core, p);

	if (COVER_IF(t->rows > PRUNE_WALK_RATIO * mortals_of(core, t, (uint16_t)p->at), due_pruned) &&
	    !MUTANT(duestale)) {
		t->field_rows = 0;
		p->job.phase = PRUNE_WALKING;
	} else {
		next_partition(core, p);
	}
}

static void count_row(struct node_core *core, struct prune_job *job, const struct disk_key *row)
{
	struct due_time at;
	struct disk_key key;
	if (!due_parse(core, row, &at, &key) || at.ms == DUE_NEVER) {
		due_build_again(core, row);
		return;
	}
	KV_ASSERT(at.kind < DUE_KINDS); /* the scan ends there */

	if (core_is_dropped(core, key.bucket) && !MUTANT(duedropped)) {
		const struct disk_put put = due_row(core, &key, at, /* remove= */ true);
		core_write(core, &put, 1);
		core_write_may_wait(core);
		return;
	}

	job->counted++;
	job->end_ms[at.kind] = at.ms + 1;
}

static void on_names(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct pruner *p = owner;
	KV_ASSERT(p->job.phase == PRUNE_COUNTING && (done || count > 0));
	p->awaits_disk = false;

	for (uint32_t i = 0; i < count; i++)
		count_row(core, &p->job, &rows[i].key);

	if (!can_be_pruned(core, (uint16_t)p->at)) {
		next_partition(core, p);
	} else if (done) {
		end_count(core, p);
	} else {
		buf_clear(&p->job.after);
		buf_append_slice(&p->job.after, rows[count - 1].key.key);
	}
}

static void count_page(struct node_core *core, struct pruner *p)
{
	struct disk_scan scan = due_scan(core, (uint16_t)p->at, (struct due_time){DUE_EXPIRY, 0},
					 (struct due_time){DUE_UNFINISHED, DUE_NEVER}, buf_slice(&p->job.after),
					 BUGGIFY(core, prune_page_short) ? 1 : PRUNE_COUNT_ROWS);
	scan.chore = CHORE_SWEEP;
	p->awaits_disk = true;
	core_scan(core, &scan, on_names, p);
}

/* ---- the pass ---- */

static bool needs_count(const struct node_core *core, const struct prune_tally *t, uint16_t partition)
{
	/* The sweep is still at work, and finds the bucket's tombstones by their rows. */
	if (tree_usage_has_dropped(tree_usage_of(core, partition), core->catalog_stored))
		return false;

	if (!t->is_known)
		return true;

	if (t->rows == 0)
		return false;

	/* A dropped bucket is to leave no row, however few it has. */
	if (t->drops != drops_so_far(core))
		return true;

	return t->rows > PRUNE_COUNT_RATIO * mortals_of(core, t, partition);
}

static void look(struct node_core *core, struct pruner *p)
{
	struct prune_tally *t = &p->tallies[p->at];
	if (!t->is_loaded) {
		load_tally(core, p);
		return;
	}

	struct due_partition *index = &core->due->of[p->at];
	t->rows += index->rows_added;
	index->rows_added = 0;

	if (needs_count(core, t, (uint16_t)p->at)) {
		p->job.phase = PRUNE_COUNTING;
		p->job.drops = drops_so_far(core);
		return;
	}

	if (t->is_known && t->rows > t->stored_rows)
		store_tally(core, p);
	next_partition(core, p);
}

static void advance(struct node_core *core, struct pruner *p)
{
	if (!can_be_pruned(core, (uint16_t)p->at)) {
		next_partition(core, p);
		return;
	}

	switch (p->job.phase) {
	case PRUNE_LOOKING:
		look(core, p);
		return;
	case PRUNE_COUNTING:
		count_page(core, p);
		return;
	case PRUNE_WALKING:
		walk_page(core, p);
		return;
	}
}

static struct pruner *pruner_new(const struct node_core *core)
{
	struct pruner *p = xcalloc(1, sizeof *p);
	p->tallies = xcalloc(core->due->count, sizeof *p->tallies);
	p->at = core->due->count;
	p->rests_since_us = core->now.mono_us;

	/* Before its first start a node has no rows. */
	for (uint32_t i = 0; core->config.incarnation == 1 && i < core->due->count; i++)
		p->tallies[i] = (struct prune_tally){.is_loaded = true, .is_known = true};
	return p;
}

void prune_tick(struct node_core *core, usec_t interval_us)
{
	if (core->disk.state.exhausted)
		return;
	if (!core->gc->pruner)
		core->gc->pruner = pruner_new(core);

	struct pruner *p = core->gc->pruner;
	if (p->at >= core->due->count) {
		if (core->now.mono_us < p->rests_since_us + interval_us && !BUGGIFY(core, prune_often))
			return;
		p->at = core->config.shard;
	}

	/* A busy core prunes too, since its writes are what leaves the rows. */
	p->pages_left = core_yields(core) ? 1 : PRUNE_WALK_PAGES;
	for (uint32_t i = 0; i < PRUNE_LOOKS_MAX && p->at < core->due->count && !p->awaits_disk; i++)
		advance(core, p);
}

void prune_release(struct node_core *core)
{
	struct pruner *p = TAKE_PTR(core->gc->pruner);
	if (!p)
		return;

	due_walk_end(core, p->job.walk);
	buf_release(&p->job.after);
	free(p->tallies);
	free(p);
}

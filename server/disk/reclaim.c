/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/reclaim.h"

#include <pthread.h>

#include "base/clock.h"
#include "base/klog.h"
#include "storage/rocks_memtable.h"

#define MIB ((uint64_t)1 << 20)

/* Garbage that is worth a compaction: a part of the live data, which bounds write amplification, and at least some bytes. */
#define GARBAGE_PART         4
#define PAUSE_GARBAGE_PART   1  /* in a pause between bursts of writes, which would each cause a compaction */
#define MOVED_GARBAGE_PART   32 /* once, after partitions have moved away */
#define GARBAGE_SIZE_MIN     (8 * MIB)
#define LOW_GARBAGE_PART     64 /* while the disk is low */
#define LOW_GARBAGE_SIZE_MIN MIB
#define LOW_GARBAGE_SIZE_MAX (64 * MIB) /* so much is then always enough */

#define QUIET_PART     64 /* writes between two looks above this part of the garbage leave the work to RocksDB */
#define PAUSE_US       (30 * USEC_PER_SEC)   /* after such writes */
#define SPARE_SIZE     MIB                   /* stays free during a compaction, for the log */
#define MOVES_QUIET_US (3 * USEC_PER_SEC)    /* without a move, until they count as over */
#define MOVES_WAIT_US  (5 * USEC_PER_MINUTE) /* for that, at most */
#define WARN_EACH_US   (60 * USEC_PER_SEC)

enum {
	PROBES_PER_ROW = 8,   /* so many looks into a file's Bloom filter cost as much as rewriting a row */
	READS_PER_WRITE = 4,  /* with fewer, writes will merge level 0 soon enough */
	MARKERS_FEW = 4096,   /* scans step over so many in about a millisecond */
	MARKERS_MANY = 32768, /* even the first scan should not have to step over so many */
	ROWS_PER_MARKER = 4,  /* rewriting so many rows of the index is worth one marker that scans step over */
	FIRST_FILES_FEW = 4,  /* are not worth a merge */
};

struct reclaim {
	struct store *store;
	pthread_t thread;
	pthread_mutex_t mutex; /* guards the next four */
	pthread_cond_t changed;
	struct reclaim_facts facts;
	bool busy; /* FACTS are new, or the thread is still working on them */
	bool stopping;
	/* The thread's own. */
	uint64_t written_size; /* at the last look */
	uint64_t left_size[STORE_TABLE_COUNT];
	usec_t pause_until_us[STORE_TABLE_COUNT];
	bool after_move[STORE_TABLE_COUNT];
	usec_t rest_until_us, warn_us;
	struct reclaim_reads reads;
	struct reclaim_moves moves;
	uint64_t markers_passed; /* when the index was last compacted */
	uint64_t markers;        /* in the index, at the last look */
	usec_t index_rest_until_us;
};

static uint64_t garbage_size(const struct reclaim_table *t)
{
	return t->space.stored_size - MIN(t->space.stored_size, t->live_size);
}

static uint64_t removable_size(const struct reclaim_table *t)
{
	return garbage_size(t) - MIN(garbage_size(t), t->left_size);
}

static bool is_busy(const struct reclaim_table *t) { return t->recent_size > removable_size(t) / QUIET_PART; }

static bool step_fits(const struct rocks_space *space, uint64_t free_size)
{
	return space->flush_size + space->step_size + space->step_size / 8 + SPARE_SIZE <= free_size;
}

enum reclaim_verdict reclaim_decide(const struct reclaim_table *t, const struct reclaim_facts *facts,
				    uint64_t *ret_needed_size)
{
	uint64_t part = t->pausing ? PAUSE_GARBAGE_PART : t->after_move ? MOVED_GARBAGE_PART : GARBAGE_PART;
	uint64_t enough = facts->disk_low ? MAX(MIN(t->live_size / LOW_GARBAGE_PART, LOW_GARBAGE_SIZE_MAX),
						LOW_GARBAGE_SIZE_MIN)
					  : MAX(t->live_size / part, GARBAGE_SIZE_MIN);
	if (removable_size(t) < enough || (!facts->disk_low && is_busy(t)))
		return RECLAIM_WAIT;
	/* Output holds live rows only; an eighth more is for indexes and filters. */
	uint64_t output = MIN(t->space.step_size, t->live_size);
	*ret_needed_size = t->space.flush_size + output + output / 8 + SPARE_SIZE;
	return *ret_needed_size <= facts->free_size ? RECLAIM_COMPACT : RECLAIM_BLOCKED;
}

bool reclaim_merges_first(struct reclaim_reads *seen, const struct store_stats *stats,
			  const struct rocks_space *space, uint64_t free_size)
{
	KV_ASSERT(stats->reads >= seen->reads && stats->ops >= seen->ops);
	uint64_t reads = stats->reads - seen->reads, ops = stats->ops - seen->ops;
	uint64_t probes = space->first_files < seen->files ? 0 : seen->probes;
	if (reads >= READS_PER_WRITE * ops)
		probes += reads * space->first_files;
	*seen = (struct reclaim_reads){
		.reads = stats->reads, .ops = stats->ops, .files = space->first_files, .probes = probes};
	if (space->first_files <= FIRST_FILES_FEW || space->file_size == 0)
		return false;
	double rows = (double)space->entries * (double)space->first_size / (double)space->file_size;
	if ((double)probes < PROBES_PER_ROW * rows || !step_fits(space, free_size))
		return false;
	seen->probes = 0;
	return true;
}

bool reclaim_compacts_index(uint64_t passed, const struct rocks_space *space, uint64_t free_size)
{
	return passed >= MAX(space->entries / ROWS_PER_MARKER, (uint64_t)MARKERS_FEW) &&
	       step_fits(space, free_size);
}

uint64_t reclaim_markers_at_rest(uint64_t before, uint64_t now)
{
	return now >= MARKERS_MANY && now - MIN(now, before) <= now / QUIET_PART ? now : 0;
}

bool reclaim_awaits_moves(struct reclaim_moves *seen, const struct reclaim_facts *facts, usec_t now_us)
{
	if (facts->undercounted || facts->moved_size != seen->moved_size)
		*seen = (struct reclaim_moves){facts->moved_size, seen->first_us ? seen->first_us : now_us, now_us};
	if (facts->disk_low || facts->disk_tight || now_us >= seen->last_us + MOVES_QUIET_US ||
	    now_us >= seen->first_us + MOVES_WAIT_US)
		seen->first_us = 0;
	return seen->first_us != 0;
}

/** Rows of the other tables are removed outright, so each deletion marker stands for one obsolete row of average size. */
static uint64_t guess_live_size(const struct rocks_space *space)
{
	uint64_t rows = space->entries - MIN(space->entries, space->deletions);
	return rows <= space->deletions ? 0 : space->stored_size - space->stored_size / rows * space->deletions;
}

static void measure(struct reclaim *r, enum store_table table, const struct reclaim_facts *facts,
		    struct reclaim_table *ret)
{
	rocks_space_measure(r->store, table, &ret->space);
	ret->live_size = table == STORE_DATA ? facts->live_size : guess_live_size(&ret->space);
	ret->after_move = r->after_move[table];
}

static void log_reclaimed(const struct rocks_space *before, const struct rocks_space *after, usec_t took_us)
{
	log_info("disk.reclaimed", L_U64("before_bytes", before->file_size), L_U64("after_bytes", after->file_size),
		 L_U64("took_us", took_us));
}

static void compact(struct reclaim *r, enum store_table table, const struct reclaim_facts *facts,
		    const struct reclaim_table *before)
{
	usec_t began_us = clock_mono_us();
	rocks_space_compact(r->store, table);
	usec_t took_us = clock_mono_us() - began_us;
	r->rest_until_us = began_us + 2 * took_us;
	r->after_move[table] = false;
	struct reclaim_table after;
	measure(r, table, facts, &after);
	/* What was written meanwhile is no error of the estimate: the next look finds that garbage, if it is any. */
	bool unchanged = garbage_size(&after) > garbage_size(before) / 2 && took_us < RECLAIM_LOOK_US;
	r->left_size[table] = unchanged ? garbage_size(&after) : 0;
	log_reclaimed(&before->space, &after.space, took_us);
}

/** False if it was not worthwhile. */
static bool merge_first(struct reclaim *r, const struct rocks_space *space, const struct reclaim_facts *facts)
{
	struct store_stats stats;
	store_stats(r->store, &stats);
	if (!reclaim_merges_first(&r->reads, &stats, space, facts->free_size))
		return false;
	rocks_space_merge_first(r->store);
	return true;
}

/** False if it was not worthwhile. */
static bool compact_index(struct reclaim *r, const struct reclaim_facts *facts)
{
	struct store_stats stats;
	struct rocks_space space;
	usec_t began_us = clock_mono_us();
	store_stats(r->store, &stats);
	rocks_space_measure(r->store, STORE_TREE, &space);
	uint64_t passed =
		stats.markers_passed - r->markers_passed + reclaim_markers_at_rest(r->markers, space.deletions);
	r->markers = space.deletions;
	if (began_us < r->index_rest_until_us || !reclaim_compacts_index(passed, &space, facts->free_size))
		return false;
	rocks_space_compact(r->store, STORE_TREE);
	r->index_rest_until_us = began_us + 2 * (clock_mono_us() - began_us) + 2 * RECLAIM_LOOK_US;
	store_stats(r->store, &stats);
	r->markers_passed = stats.markers_passed;
	return true;
}

/** False if no partition was dropped, or if the disk has no room for the compaction yet. */
static bool compact_dropped(struct reclaim *r, const struct reclaim_facts *facts)
{
	struct rocks_space before, after;
	usec_t began_us = clock_mono_us();
	rocks_space_measure(r->store, STORE_DATA, &before);
	if (!step_fits(&before, facts->free_size) || !rocks_space_compact_dropped(r->store))
		return false;
	usec_t took_us = clock_mono_us() - began_us;
	r->rest_until_us = began_us + 2 * took_us;
	r->after_move[STORE_TREE] = true; /* the key index is not ordered by partition */
	rocks_space_measure(r->store, STORE_DATA, &after);
	log_reclaimed(&before, &after, took_us);
	return true;
}

/** Compacts one table at most, because FACTS are outdated after that. */
static void look(struct reclaim *r, const struct reclaim_facts *facts)
{
	struct reclaim_table t = {.recent_size = facts->written_size - r->written_size};
	r->written_size = facts->written_size;
	usec_t now_us = clock_mono_us();
	rocks_space_fit_cache(r->store);
	/* The index comes first, since scans wait for it and the records may take long. */
	if (compact_index(r, facts) || now_us < r->rest_until_us ||
	    reclaim_awaits_moves(&r->moves, facts, now_us) || compact_dropped(r, facts) || facts->undercounted)
		return;
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++) {
		uint64_t needed_size;
		measure(r, (enum store_table)i, facts, &t);
		if (i == STORE_DATA && !facts->disk_low)
			rocks_memtable_fit(r->store, &t.space);
		t.left_size = r->left_size[i] = MIN(r->left_size[i], garbage_size(&t));
		if (is_busy(&t))
			r->pause_until_us[i] = now_us + PAUSE_US;
		t.pausing = now_us < r->pause_until_us[i];
		enum reclaim_verdict verdict = reclaim_decide(&t, facts, &needed_size);
		if (verdict == RECLAIM_COMPACT) {
			compact(r, (enum store_table)i, facts, &t);
			return;
		}
		if (i == STORE_DATA && merge_first(r, &t.space, facts))
			return;
		if (verdict == RECLAIM_BLOCKED && now_us >= r->warn_us) {
			r->warn_us = now_us + WARN_EACH_US;
			log_warn("disk.reclaim_blocked", L_U64("garbage_bytes", garbage_size(&t)),
				 L_U64("needed_bytes", needed_size), L_U64("free_bytes", facts->free_size),
				 L_STR("action",
				       "compaction needs more free disk space; delete more keys or other files"));
		}
	}
}

static void *reclaim_main(void *data)
{
	struct reclaim *r = data;
	pthread_mutex_lock(&r->mutex);
	while (!r->stopping) {
		if (!r->busy) {
			pthread_cond_wait(&r->changed, &r->mutex);
			continue;
		}
		struct reclaim_facts facts = r->facts;
		pthread_mutex_unlock(&r->mutex);
		look(r, &facts);
		pthread_mutex_lock(&r->mutex);
		r->busy = false;
	}
	pthread_mutex_unlock(&r->mutex);
	return NULL;
}

struct reclaim *reclaim_new(struct store *store)
{
	struct reclaim *r = xmalloc(sizeof *r);
	*r = (struct reclaim){
		.store = store, .mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};
	/* A restart forgets which partitions were dropped, but their tombstones show that some were. */
	struct rocks_space space;
	rocks_space_measure(store, STORE_DATA, &space);
	r->after_move[STORE_DATA] = r->after_move[STORE_TREE] = space.range_deletions > 0;
	int failed = pthread_create(&r->thread, NULL, reclaim_main, r);
	KV_ASSERT(failed == 0);
	pthread_setname_np(r->thread, "kvd-reclaim");
	return r;
}

void reclaim_look(struct reclaim *r, const struct reclaim_facts *facts)
{
	pthread_mutex_lock(&r->mutex);
	if (!r->busy) {
		r->facts = *facts;
		r->busy = true;
		pthread_cond_signal(&r->changed);
	}
	pthread_mutex_unlock(&r->mutex);
}

void reclaim_free(struct reclaim *r)
{
	if (!r)
		return;
	pthread_mutex_lock(&r->mutex);
	r->stopping = true;
	pthread_cond_signal(&r->changed);
	pthread_mutex_unlock(&r->mutex);
	rocks_space_cancel(r->store);
	pthread_join(r->thread, NULL);
	free(r);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/reclaim.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/klog.h"
#include "server/disk/savings.h"
#include "storage/rocks_memtable.h"

#define MIB ((uint64_t)1 << 20)

/* Garbage that is worth a compaction: a part of the live data, which bounds write amplification, and at least some bytes. */
#define GARBAGE_PART         4
#define PAUSE_GARBAGE_PART   1  /* in a pause between bursts of writes, which would each cause a compaction */
#define MOVED_GARBAGE_PART   32 /* once, after partitions have moved away */
#define GARBAGE_SIZE_MIN     (8 * MIB)
#define LOW_GARBAGE_PART     64 /* while the disk is low */
#define LOW_RESERVE_PART     8  /* more would leave too little of the reserve for the compaction */
#define LOW_GARBAGE_SIZE_MIN MIB
#define LOW_GARBAGE_SIZE_MAX (64 * MIB) /* so much is then always enough */

#define QUIET_PART     64 /* writes between two looks above this part of the garbage leave the work to RocksDB */
#define PAUSE_US       (30 * USEC_PER_SEC)   /* after such writes */
#define SPARE_SIZE     MIB                   /* stays free during a compaction, for the log */
#define MOVES_QUIET_US (3 * USEC_PER_SEC)    /* without a move, until they count as over */
#define MOVES_WAIT_US  (5 * USEC_PER_MINUTE) /* for that, at most */
#define FLUSH_EACH_US  (10 * USEC_PER_SEC)   /* while a compaction does not fit */
#define WARN_EACH_US   (60 * USEC_PER_SEC)

enum {
	PROBES_PER_ROW = 8,   /* so many looks into a file's Bloom filter cost as much as rewriting a row */
	READS_PER_WRITE = 4,  /* with fewer, writes will merge level 0 soon enough */
	MARKERS_FEW = 4096,   /* scans step over so many in about a millisecond */
	MARKERS_MANY = 32768, /* even the first scan should not have to step over so many */
	ROWS_PER_MARKER = 4,  /* rewriting so many rows of the index is worth one marker that scans step over */
	MERGE_STEPS = 4,      /* a merge of level 0 also takes one file of each level below */
	FIRST_FILES_FEW = 4,  /* are not worth a merge */
};

struct reclaim {
	struct store *store;
	reclaim_sample_fn *fill_sample;
	void *owner;
	pthread_t thread;
	pthread_mutex_t mutex; /* guards the next four */
	pthread_cond_t changed;
	struct reclaim_facts facts;
	bool busy; /* FACTS are new, or the thread is still working on them */
	bool stopping;
	_Atomic uint64_t missing_size, settled_size;
	_Atomic int64_t unwritten_size; /* of the live rows at the last look, minus all rows written until then */
	/* The thread's own. */
	struct savings savings;
	uint64_t written_size; /* at the last look */
	uint64_t flushed_size; /* the same at the last flush of all tables */
	uint64_t least_size;   /* of the records on the disk, since the reserve was last whole */
	uint64_t left_size[STORE_TABLE_COUNT];
	usec_t pause_until_us[STORE_TABLE_COUNT];
	bool after_move[STORE_TABLE_COUNT];
	usec_t rest_until_us, warn_us, flush_us;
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

static uint64_t most_garbage_size(const struct reclaim_table *t)
{
	KV_ASSERT(t->doubt_size <= t->live_size);
	return t->space.stored_size - MIN(t->space.stored_size, t->live_size - t->doubt_size);
}

/** On a full disk, overlooking garbage is worse than compacting in vain. */
static uint64_t hoped_size(const struct reclaim_table *t, const struct reclaim_facts *facts)
{
	if (!facts->disk_low)
		return removable_size(t);

	return most_garbage_size(t) - MIN(most_garbage_size(t), t->left_size);
}

static bool is_busy(const struct reclaim_table *t) { return t->recent_size > removable_size(t) / QUIET_PART; }

/** What a compaction does to the disk, in bytes of files. */
struct rewrite {
	uint64_t step_size;    /* the most output that exists beside its input */
	uint64_t output_size;  /* of all steps */
	uint64_t garbage_size; /* by which the input is larger */
};

/** The free space that W needs, apart from backups. An eighth more than its rows is for indexes and filters. */
static uint64_t working_size(const struct rocks_space *space, struct rewrite w)
{
	return space->flush_size + w.step_size + w.step_size / 8 + SPARE_SIZE;
}

/** The free space that W needs besides, because of backups. Any of its input may be among the shared files. */
static uint64_t pinned_size(struct rewrite w, const struct reclaim_facts *facts)
{
	uint64_t shared_input = MIN(facts->shared_size, w.output_size + w.garbage_size);
	uint64_t lost_size = MIN(shared_input, w.output_size);

	/* It frees more than it takes, so it may borrow the reserve. */
	if (shared_input <= w.garbage_size)
		return lost_size;

	return lost_size + facts->keep_size;
}

static bool fits(const struct rocks_space *space, struct rewrite w, const struct reclaim_facts *facts)
{
	return working_size(space, w) + pinned_size(w, facts) <= facts->free_size;
}

/** A rewrite of up to the whole table, of which nothing is known to be garbage. */
static struct rewrite whole_rewrite(const struct rocks_space *space)
{
	return (struct rewrite){.step_size = space->step_size, .output_size = space->file_size};
}

/** Garbage is assumed to compress as well as the rest. */
static struct rewrite live_rewrite(const struct reclaim_table *t)
{
	KV_ASSERT(t->space.stored_size > 0);
	double garbage_share = (double)garbage_size(t) / (double)t->space.stored_size;
	uint64_t garbage = MIN((uint64_t)(garbage_share * (double)t->space.file_size), t->space.file_size);
	return (struct rewrite){.step_size = MIN(t->space.step_size, t->live_size + t->saved_size),
				.output_size = t->space.file_size - garbage,
				.garbage_size = garbage};
}

static uint64_t usual_worthwhile_size(const struct reclaim_table *t)
{
	if (t->pausing)
		return MAX(t->live_size / PAUSE_GARBAGE_PART, GARBAGE_SIZE_MIN);
	if (t->after_move)
		return MAX(t->live_size / MOVED_GARBAGE_PART, GARBAGE_SIZE_MIN);
	return MAX(t->live_size / GARBAGE_PART, GARBAGE_SIZE_MIN);
}

static uint64_t worthwhile_size(const struct reclaim_table *t, const struct reclaim_facts *facts)
{
	uint64_t tolerable = MIN(facts->reserve_size / LOW_RESERVE_PART, LOW_GARBAGE_SIZE_MAX);
	uint64_t least = MAX(MIN(t->live_size / LOW_GARBAGE_PART, tolerable), LOW_GARBAGE_SIZE_MIN);
	if (facts->disk_low)
		return least;

	/* Near the reserve, a compaction that doubles the room for writes should not wait until they are refused. */
	if (facts->disk_tight) {
		uint64_t room = facts->free_size - MIN(facts->free_size, facts->reserve_size);
		return MIN(MAX(room, least), usual_worthwhile_size(t));
	}

	return usual_worthwhile_size(t);
}

enum reclaim_verdict reclaim_decide(const struct reclaim_table *t, const struct reclaim_facts *facts,
				    uint64_t *ret_needed_size)
{
	if (hoped_size(t, facts) < worthwhile_size(t, facts))
		return RECLAIM_WAIT;
	if (is_busy(t) && !facts->disk_low)
		return RECLAIM_WAIT;

	const struct rewrite w = live_rewrite(t);
	*ret_needed_size = working_size(&t->space, w) + pinned_size(w, facts);
	if (*ret_needed_size <= facts->free_size)
		return RECLAIM_COMPACT;

	return working_size(&t->space, w) <= facts->free_size ? RECLAIM_PINNED : RECLAIM_BLOCKED;
}

uint64_t reclaim_growth(uint64_t *least_size, const struct reclaim_table *t, const struct reclaim_facts *facts)
{
	if (facts->free_size >= facts->reserve_size) {
		*least_size = 0;
		return 0;
	}

	uint64_t size = t->space.file_size + t->space.memory_size;
	if (*least_size == 0 || size < *least_size)
		*least_size = size;

	uint64_t added_size = size - *least_size;
	return added_size - MIN(added_size, most_garbage_size(t));
}

bool reclaim_merges_first(struct reclaim_reads *seen, const struct store_stats *stats,
			  const struct rocks_space *space, const struct reclaim_facts *facts)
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
	const struct rewrite merge = {.step_size = space->step_size,
				      .output_size = MIN(space->file_size, MERGE_STEPS * space->step_size)};
	if ((double)probes < (double)PROBES_PER_ROW * rows || !fits(space, merge, facts))
		return false;
	seen->probes = 0;
	return true;
}

bool reclaim_compacts_index(uint64_t passed, const struct rocks_space *space, const struct reclaim_facts *facts)
{
	return passed >= MAX(space->entries / ROWS_PER_MARKER, (uint64_t)MARKERS_FEW) &&
	       fits(space, whole_rewrite(space), facts);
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
	ret->after_move = r->after_move[table];
	if (table != STORE_DATA) {
		ret->live_size = guess_live_size(&ret->space);
		ret->saved_size = ret->doubt_size = 0;
		return;
	}

	KV_ASSERT(r->savings.most_size <= facts->live_size);
	ret->saved_size = r->savings.likely_size;
	ret->doubt_size = r->savings.most_size - ret->saved_size;
	ret->live_size = facts->live_size - ret->saved_size;
}

static void log_reclaimed(const struct rocks_space *before, const struct rocks_space *after, usec_t took_us)
{
	log_info("disk.reclaimed", L_U64("before_bytes", before->file_size), L_U64("after_bytes", after->file_size),
		 L_U64("took_us", took_us));
}

/** No compaction is outstanding for the writes in FACTS. RECORDS has what they left. */
static void settle(struct reclaim *r, const struct reclaim_table *records, const struct reclaim_facts *facts)
{
	uint64_t growth_size = reclaim_growth(&r->least_size, records, facts);
	atomic_store(&r->settled_size, facts->written_size - MIN(facts->written_size, growth_size));
}

static void compact(struct reclaim *r, enum store_table table, const struct reclaim_facts *facts,
		    const struct reclaim_table *before)
{
	usec_t began_us = clock_mono_us();
	if (!rocks_space_compact(r->store, table))
		return;
	usec_t took_us = clock_mono_us() - began_us;
	r->rest_until_us = began_us + 2 * took_us;
	r->after_move[table] = false;
	r->flushed_size = facts->written_size;
	struct reclaim_table after;
	if (table == STORE_DATA) {
		rocks_space_measure(r->store, table, &after.space);
		savings_note_compacted(&r->savings, after.space.stored_size);
	}
	measure(r, table, facts, &after);
	if (table == STORE_DATA)
		settle(r, &after, facts);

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
	if (!reclaim_merges_first(&r->reads, &stats, space, facts))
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
	if (began_us < r->index_rest_until_us || !reclaim_compacts_index(passed, &space, facts))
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
	if (!fits(&before, whole_rewrite(&before), facts) || !rocks_space_compact_dropped(r->store))
		return false;
	usec_t took_us = clock_mono_us() - began_us;
	r->rest_until_us = began_us + 2 * took_us;
	r->after_move[STORE_TREE] = true; /* the key index is not ordered by partition */
	rocks_space_measure(r->store, STORE_DATA, &after);
	log_reclaimed(&before, &after, took_us);
	return true;
}

static void warn_blocked(struct reclaim *r, enum reclaim_verdict verdict, const struct reclaim_table *t,
			 const struct reclaim_facts *facts, uint64_t needed_size)
{
	usec_t now_us = clock_mono_us();
	if (now_us < r->warn_us)
		return;
	r->warn_us = now_us + WARN_EACH_US;

	const char *action =
		"compaction needs more free space; remove local backups or other files, or grow the disk";
	if (verdict == RECLAIM_PINNED)
		action = RECLAIM_BACKUP_ADVICE;
	log_warn("disk.reclaim_blocked", L_U64("garbage_bytes", garbage_size(t)),
		 L_U64("needed_bytes", needed_size), L_U64("free_bytes", facts->free_size),
		 L_U64("shared_bytes", facts->shared_size), L_STR("action", action));
}

/**
 * Unflushed rows count as output. Their logs take space until all tables are flushed, which may be long after the records were. So a
 * flush alone may let a compaction fit.
 */
static bool flush_makes_room(const struct reclaim *r, const struct rocks_space *space,
			     const struct reclaim_facts *facts, uint64_t needed_size)
{
	if (needed_size <= facts->free_size)
		return false;

	bool flush_fits = space->flush_size + SPARE_SIZE <= facts->free_size;
	uint64_t log_size = MAX(space->memory_size, facts->written_size - r->flushed_size);
	return flush_fits && needed_size - facts->free_size <= space->flush_size + log_size;
}

static int64_t size_as_stored(struct rocks_savings rows) { return (int64_t)(rows.full_size - rows.saved_size); }

static void look_at_savings(struct reclaim *r, const struct reclaim_facts *facts, usec_t now_us)
{
	if (savings_look(&r->savings, facts->live_size, now_us))
		r->fill_sample(r->owner, &r->savings.sample);

	const struct rocks_savings live = {.full_size = facts->live_size, .saved_size = r->savings.likely_size};
	atomic_store(&r->unwritten_size, size_as_stored(live) - size_as_stored(r->savings.written));
}

/** Compacts one table at most, because FACTS are outdated after that. */
static void look(struct reclaim *r, const struct reclaim_facts *facts)
{
	struct reclaim_table t = {.recent_size = facts->written_size - r->written_size};
	r->written_size = facts->written_size;
	usec_t now_us = clock_mono_us();
	rocks_space_fit_cache(r->store);
	if (!facts->undercounted)
		look_at_savings(r, facts, now_us);

	/* The index comes first, since scans wait for it and the records may take long. */
	if (compact_index(r, facts) || now_us < r->rest_until_us ||
	    reclaim_awaits_moves(&r->moves, facts, now_us) || compact_dropped(r, facts) || facts->undercounted)
		return;

	uint64_t missing_size = 0;
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++) {
		uint64_t needed_size = 0;
		measure(r, (enum store_table)i, facts, &t);
		if (i == STORE_DATA && !facts->disk_low)
			rocks_memtable_fit(r->store, &t.space);
		t.left_size = r->left_size[i] = MIN(r->left_size[i], garbage_size(&t));
		if (is_busy(&t))
			r->pause_until_us[i] = now_us + PAUSE_US;
		t.pausing = now_us < r->pause_until_us[i];
		enum reclaim_verdict verdict = reclaim_decide(&t, facts, &needed_size);
		if (i == STORE_DATA && verdict == RECLAIM_WAIT) {
			settle(r, &t, facts);
			if (facts->disk_low) /* the next deletes will need it */
				needed_size = working_size(&t.space, whole_rewrite(&t.space));
		}
		if (verdict != RECLAIM_PINNED && now_us >= r->flush_us &&
		    flush_makes_room(r, &t.space, facts, needed_size)) {
			r->flush_us = now_us + FLUSH_EACH_US;
			r->flushed_size = facts->written_size;
			rocks_space_flush(r->store);
			return;
		}
		if (verdict == RECLAIM_COMPACT) {
			atomic_store(&r->missing_size, missing_size);
			compact(r, (enum store_table)i, facts, &t);
			return;
		}
		if (i == STORE_DATA && merge_first(r, &t.space, facts))
			return;
		if (verdict != RECLAIM_WAIT) {
			missing_size = MAX(missing_size, needed_size - facts->free_size);
			warn_blocked(r, verdict, &t, facts, needed_size);
		}
	}
	atomic_store(&r->missing_size, missing_size);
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

struct reclaim *reclaim_new(struct store *store, reclaim_sample_fn *fill_sample, void *owner)
{
	struct reclaim *r = xmalloc(sizeof *r);
	*r = (struct reclaim){.store = store,
			      .fill_sample = fill_sample,
			      .owner = owner,
			      .unwritten_size = INT64_MAX / 2,
			      .mutex = PTHREAD_MUTEX_INITIALIZER,
			      .changed = PTHREAD_COND_INITIALIZER};
	savings_init(&r->savings, store);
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

bool reclaim_is_compacting(struct reclaim *r)
{
	pthread_mutex_lock(&r->mutex);
	bool busy = r->busy;
	pthread_mutex_unlock(&r->mutex);
	return busy;
}

bool reclaim_is_outdated(struct reclaim *r, uint64_t shared_size)
{
	pthread_mutex_lock(&r->mutex);
	bool busy = r->busy;
	const struct reclaim_facts planned = r->facts;
	pthread_mutex_unlock(&r->mutex);
	if (!busy)
		return false;

	/* A backup was created meanwhile. */
	if (shared_size > planned.shared_size)
		return true;

	/* With less free space than this, only a compaction that frees space can have started. Any other is planned again. */
	return planned.free_size > planned.keep_size;
}

uint64_t reclaim_settled_size(const struct reclaim *r) { return atomic_load(&r->settled_size); }

uint64_t reclaim_stored_size(const struct reclaim *r, uint64_t full_size)
{
	if (!rocks_savings_exist(r->store))
		return full_size;

	/* As in savings.h, what went away since the last look still counts. */
	int64_t size = atomic_load(&r->unwritten_size);
	size += size_as_stored(rocks_savings_written(r->store));
	return MIN((uint64_t)MAX(size, 0), full_size);
}

uint64_t reclaim_missing_size(const struct reclaim *r) { return atomic_load(&r->missing_size); }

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
	savings_release(&r->savings);
	free(r);
}

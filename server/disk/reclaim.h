/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Gives back the disk space of deleted, expired, overwritten and moved data, without waiting for further writes.
 *
 * An LSM tree drops obsolete versions only when it compacts, and it compacts only when writes fill its levels. Deletions are small, so a
 * store that was emptied would keep its size. The Merkle trees know the exact size of the live records. What the store holds beyond
 * that is garbage, and a thread compacts the store once there is enough of it. savings.h corrects that size for compressed values.
 *
 * A partition that moved away is one range of keys. That range is compacted, however small a part of the store it is. Small
 * partitions share their files, so this waits while more are leaving.
 *
 * The same thread merges level 0 early when reads have spent as much time on its files as the merge takes (the ski rental rule, like
 * LevelDB's seek compaction). Level 0 is large to make writes cheap, and without writes it would stay so.
 *
 * By the same rule it compacts the table of the key index once ordered scans have stepped over enough deletion markers. What it
 * measures of level 0 also sizes the memtables (storage/rocks_memtable.h).
 *
 * A compaction writes its output before it deletes its input, and ENOSPC stops the node. So none starts unless its largest step fits.
 * Input that a local backup shares is never freed, so its output must fit as well. A compaction that leaves the disk fuller than before must
 * also leave the reserve, and room for clients' writes.
 */
#ifndef KV_SERVER_RECLAIM_H
#define KV_SERVER_RECLAIM_H

#include "base/types.h"
#include "storage/rocks_space.h"

#define RECLAIM_LOOK_US (2 * USEC_PER_SEC) /* between two calls of reclaim_look */

#define RECLAIM_BACKUP_ADVICE                                                                                      \
	"local backups keep the store's files, so deleting keys frees nothing; copy them away and run kvctl backup rm, or grow the disk"

/** The node's state at one moment. */
struct reclaim_facts {
	uint64_t live_size;    /* of the keys and values in STORE_DATA that are in use, without compression */
	uint64_t written_size; /* of all keys and values written since the start */
	uint64_t free_size;    /* on the disk */
	uint64_t reserve_size; /* that is to stay free */
	uint64_t keep_size;    /* the reserve, and room for clients' writes */
	uint64_t shared_size;  /* of the table files that a backup links to */
	bool disk_low;         /* the node refuses new values, or moves to it wait for space */
	bool disk_tight;       /* moves to the node would wait for space */
	uint64_t moved_size;   /* sent to other nodes since the start */
	bool undercounted;     /* live_size lacks partitions that are about to be dropped */
};

/** One table, as reclaim_decide sees it. */
struct reclaim_table {
	struct rocks_space space;
	uint64_t live_size;   /* as stored */
	uint64_t saved_size;  /* what compression is estimated to have taken off that */
	uint64_t doubt_size;  /* it may have taken off this much more, which would be garbage */
	uint64_t left_size;   /* apparent garbage that the last compaction did not remove */
	uint64_t recent_size; /* written to the store since the last look */
	bool after_move;      /* it may hold the remains of partitions that moved away */
	bool pausing;         /* writes were too many for a compaction a short while ago, and may go on */
};

enum reclaim_verdict {
	RECLAIM_WAIT, /* too little garbage, or writes bring compactions by themselves */
	RECLAIM_COMPACT,
	RECLAIM_BLOCKED, /* worthwhile, but the disk lacks the space for it */
	RECLAIM_PINNED,  /* the same, but only because a backup shares the files */
};

/** The policy; a pure function. Unless it returns RECLAIM_WAIT, *RET_NEEDED_SIZE is the free space that the compaction needs. */
enum reclaim_verdict reclaim_decide(const struct reclaim_table *table, const struct reclaim_facts *facts,
				    uint64_t *ret_needed_size);

/**
 * How much of the reserve the live records have taken for good, at least; pure, but for updating *LEAST_SIZE, which starts as 0.
 * Replicas judge a write by the size of its value, but one of the same size may compress less, or not be compressed any more.
 */
uint64_t reclaim_growth(uint64_t *least_size, const struct reclaim_table *table, const struct reclaim_facts *facts);

/** What reads have cost since level 0 of STORE_DATA was last merged. Starts zeroed. */
struct reclaim_reads {
	uint64_t reads, ops, files; /* of the store at the last look */
	uint64_t probes;            /* files of level 0 that reads have asked */
};

/** The policy for level 0; pure, but for updating SEEN from STATS. True: merge it now. */
bool reclaim_merges_first(struct reclaim_reads *seen, const struct store_stats *stats,
			  const struct rocks_space *space, const struct reclaim_facts *facts);

/** The policy for the key index; pure. True: scans have PASSED so many deletion markers that it is to be compacted. */
bool reclaim_compacts_index(uint64_t passed, const struct rocks_space *space, const struct reclaim_facts *facts);

/** The markers of a mass deletion that has ended, which count as passed; else 0. The index had BEFORE at the last look, and has NOW. */
uint64_t reclaim_markers_at_rest(uint64_t before, uint64_t now);

/** When data last left the node. Starts zeroed. */
struct reclaim_moves {
	uint64_t moved_size;
	usec_t first_us, last_us; /* of the present wait; 0: there is none */
};

/** The policy during moves; pure, but for updating SEEN. True: compactions wait for the partitions that will follow. */
bool reclaim_awaits_moves(struct reclaim_moves *seen, const struct reclaim_facts *facts, usec_t now_us);

struct reclaim;
struct leaf_sample;

/** Has all Merkle trees offered to SAMPLE, and then finishes it. Called on the reclaim thread, and does not wait. */
typedef void reclaim_sample_fn(void *owner, struct leaf_sample *sample);

/** Starts the thread. STORE was made by store_rocks_open and outlives it. Never NULL. */
struct reclaim *reclaim_new(struct store *store, reclaim_sample_fn *fill_sample, void *owner);

/** Has the thread look at the store, unless it is busy. Copies FACTS and does not block. */
void reclaim_look(struct reclaim *r, const struct reclaim_facts *facts);

/** True from reclaim_look until that look, and any compaction that it has started, is over. Any thread. */
bool reclaim_is_compacting(struct reclaim *r);

/** True if a compaction is running that must not go on into the reserve, now that backups share SHARED_SIZE bytes. Any thread. */
bool reclaim_is_outdated(struct reclaim *r, uint64_t shared_size);

/**
 * The last reclaim_facts.written_size whose garbage among the records was compacted, or was too little for that, minus the
 * reclaim_growth at that time. Any thread.
 */
uint64_t reclaim_settled_size(const struct reclaim *r);

/** About what the live records take as rows, some of which are compressed. FULL_SIZE is reclaim_facts.live_size now. Any thread. */
uint64_t reclaim_stored_size(const struct reclaim *r, uint64_t full_size);

/** The free space that a worthwhile compaction lacked at the last look; 0 if none did. Any thread. */
uint64_t reclaim_missing_size(const struct reclaim *r);

/** Cancels a running compaction and ends the thread. No write to the store may follow. NULL is allowed. */
void reclaim_free(struct reclaim *r);

#endif

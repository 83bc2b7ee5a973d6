/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The due index: each partition's keys in the order in which they expire or can be purged, so that neither reads other keys.
 *
 * A row is named kind | time | bucket | key, and is written in the batch of its record. A tombstone has a PURGE row at its time. A value
 * with a TTL has an EXPIRY row at or before its end, so extending a TTL writes nothing: the row is moved when it is due (lazy
 * rescheduling). A value that has expired may have a postponed row or a PURGE row instead. TTLs with jitter often get shorter, so
 * the row of a shortened TTL is rounded down and remembered, which covers the following ones.
 *
 * The first expiry of a field counts as the TTL of its hash, unless the hash's own is earlier.
 *
 * A write that ends a TTL removes the row where it most likely is. The record does not tell the row of a TTL that has changed, so that
 * one may stay behind, and gc/prune.h keeps such rows few.
 *
 * A lock, and the record of a transaction that has not ended, has an UNFINISHED row at time 0, by which a start finds it (txn/lock_recovery.h).
 * While it is young, an entry in a journal stands for that row (unfinished.h).
 *
 * Rows only name candidates, and whoever visits one judges the record (replica/due_walk.h). So a wrong row loses nothing, and a missing
 * one only keeps a record longer, until the scrub adds the row. A partition without the build mark that its rows are complete gets them
 * from due_build.h.
 *
 * Times are milliseconds on the cluster's clock. Slices in puts live in core->out. The core owns all memory, and nothing fails.
 */
#ifndef KV_REPLICATION_INDEX_DUE_H
#define KV_REPLICATION_INDEX_DUE_H

#include "base/blob.h"
#include "replication/core/core.h"
#include "replication/index/unfinished.h"

#define DUE_NEVER UINT64_MAX

/** Puts that due_put may add. */
#define DUE_PUTS_MAX (3u + UNFINISHED_PUTS_MAX)

/** Numbers are on disk. */
enum due_kind { DUE_MARK, DUE_EXPIRY, DUE_PURGE, DUE_UNFINISHED, DUE_KINDS };

/** The first bytes of the other names, which are not those of keys. See gc/prune.h and unfinished.h. */
enum { DUE_TALLY = 0x80, DUE_ANCHOR = 0x81 };

enum due_state {
	DUE_UNKNOWN,
	DUE_READING, /* its build mark */
	DUE_BUILDING,
	DUE_EMPTY, /* complete, because it has no records; the first one brings the build mark */
	DUE_COMPLETE,
};

/** The place of a row among those of its key. */
struct due_time {
	enum due_kind kind;
	uint64_t ms; /* DUE_NEVER: there is no row */
};

struct due_partition {
	enum due_state state;
	uint64_t first_ms[DUE_KINDS]; /* no row is earlier, except those that a running walk answers for */
	uint64_t added_ms;   /* the earliest PURGE row added since the purge last reset this to DUE_NEVER */
	uint64_t rows_added; /* since the pruner last reset this to 0 */
	uint64_t met_ms;     /* when a walk last met an EXPIRY row that was due; 0: never */
	struct blob *cursor; /* BUILDING: behind the last record that has its row; NULL: the start */
};

struct due {
	struct due_partition *of; /* for each partition; NULL until the core has a map */
	uint32_t count;
	uint64_t soonest_ms;       /* no complete partition has an earlier first_ms of DUE_EXPIRY */
	uint64_t visited_ms;       /* no later row has been visited, whatever the clock says now */
	struct due_recent *recent; /* private: DUE_RECENT_COUNT by hash, or NULL */
	bool settled;              /* for the build: no partition needs it */
	uint64_t scan_token;       /* its page that is being read; 0: none */
	uint16_t scanned;          /* of this partition */
	usec_t page_us;            /* since then */
	struct unfinished_journal journal;
	struct expired_bytes *expired; /* by partition; NULL before the first round (expired_bytes.h) */
	uint32_t round_count;          /* partitions that have one */
};

void due_set_map(struct node_core *core);
void due_release(struct node_core *core);

/** The partition has no records, or all its rows are being removed. */
void due_clear(struct node_core *core, uint16_t partition);

static inline bool due_is_complete(const struct node_core *core, uint16_t partition)
{
	return core->due->of && core->due->of[partition].state >= DUE_EMPTY;
}

/** PARTITION has a row at AT that no walk answers for. */
void due_note_row(struct node_core *core, uint16_t partition, struct due_time at);

/** False if no EXPIRY row is due at NOW_MS. Looks at the partitions only if one may be. */
bool due_may_expire(struct node_core *core, uint64_t now_ms);

/** True for a moment after a start, until it is known whether the partition's rows are complete. */
static inline bool due_is_loading(const struct node_core *core, uint16_t partition)
{
	return core->due->of && core->due->of[partition].state < DUE_BUILDING;
}

/** A partition's records that can end. */
struct due_mortals {
	uint64_t ttls, tombstones;
};

/** Adds up the leaves of the partition's tree, which must be ready. */
struct due_mortals due_mortals_of(const struct node_core *core, uint16_t partition);

/** When REC became of no use to anyone, or will; DUE_NEVER: never. A fence is of use for ever. */
hlc_t due_end_of(const struct record *rec);

/** The PURGE row that REC gets once it has ended. */
struct due_time due_purge_time(const struct record *rec);

/** When the unlocked REC or a field of it expires; DUE_NEVER: never. */
uint64_t due_expiry_ms(const struct record *rec);

/** The latest row that will do for REC at KEY. A locked record needs its value for this. */
struct due_time due_time_of(const struct disk_key *key, const struct record *rec);

/** True if REC at KEY needs an UNFINISHED row. It need not have its value. */
bool due_is_unfinished(const struct disk_key *key, const struct record *rec);

/** The record at KEY changes from BEFORE to AFTER (NULL: it is purged). Adds what the index needs to the same write, at PUTS[*COUNT]. */
void due_put(struct node_core *core, const struct disk_key *key, const struct record *before,
	     const struct record *after, struct disk_put *puts, uint32_t *count);

/** The change that adds, or removes, a row of the record at KEY. The caller writes it within this step. */
struct disk_put due_row(struct node_core *core, const struct disk_key *key, struct due_time at, bool remove);

/** The name of that row, in MEMORY. For use without a core. */
struct disk_key due_row_key(struct actions *memory, const struct disk_key *key, struct due_time at);

/** The partition's build mark. Without a value it says that the rows are complete, and otherwise where their build stands. */
struct disk_key due_mark(uint16_t partition);

/** A scan of the rows before END: behind the name AFTER, which is copied, or from FROM on if that is empty. */
struct disk_scan due_scan(struct node_core *core, uint16_t partition, struct due_time from, struct due_time end,
			  struct slice after, uint32_t rows_max);

/** Takes the key of a row apart; RET_KEY borrows from it. False if it is damaged. */
MUST_USE bool due_parse(const struct node_core *core, const struct disk_key *row, struct due_time *ret_at,
			struct disk_key *ret_key);

#endif

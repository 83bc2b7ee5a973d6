/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The conflict ledger: eventual values that lost to a concurrent write, kept for a day so that they can be seen and put
 * again.
 *
 * A replica judges each loss by itself, when it happens here: the cause is LATE if a newer version was stored before the
 * value came, OVERWRITTEN or STRONG if another client's write took its place within LEDGER_WINDOW_MS of its version.
 * There is no causal history to ask, so "concurrent" is a guess that rather keeps an entry too many
 * (docs/decisions/0013).
 *
 * Nobody may read a deleted value here. So a delete makes no entry, and removes those of its key's earlier values in the write that
 * stores it. A replica that may have missed a delete removes them too, and so does a node that is no replica any more.
 *
 * The entry is written with the record that takes the value's place; that of a late value by itself, and no answer waits
 * for it. In memory is an index without values, rebuilt after a start by scanning the table, partition by partition;
 * entries are added meanwhile as well.
 *
 * Bounded: LEDGER_ENTRIES_MAX entries and LEDGER_BYTES_MAX bytes a core; whatever would end first goes first. Entries
 * end LEDGER_AGE_MS after they were made, or with the value's own time to live, and are removed by the tick. The table also
 * has the losers of held writes (losers.h), to which none of this applies. For their sake, its rows outlive their partition.
 */
#ifndef KV_REPLICATION_LEDGER_H
#define KV_REPLICATION_LEDGER_H

#include "base/blob.h"
#include "base/hmap.h"
#include "base/iheap.h"
#include "replication/core/step.h"
#include "replication/model/record.h"

struct node_core;
struct slot;

struct ledger {
	struct hmap entries;       /* of struct ledger_entry (ledger.c) */
	struct iheap by_end;       /* the same, by the time they end */
	uint64_t bytes;            /* of their rows on disk */
	struct hmap early_deletes; /* of struct early_delete (ledger.c), until all is loaded */
	bool load_begun;
	bool has_after; /* of the partition being read */
	struct disk_key after;
	struct blob *after_key;
	uint32_t load_partition; /* the map's count, or above, when all is loaded */
};

/**
 * Why storing AFTER over BEFORE loses BEFORE's value, or 0 if nothing is lost: BEFORE is absent or was written by a strong
 * operation, AFTER is a tombstone, both have the same content, BEFORE's time to live is over, the same client wrote AFTER later, AFTER was
 * computed from BEFORE, or it came so much later that it is taken for a successor.
 */
enum ledger_cause ledger_judge_overwrite(const struct record *before, const struct record *after);

/** LEDGER_LATE if the value of a client's write LATE, refused because HERE is newer, is lost by that; else 0. */
enum ledger_cause ledger_judge_late(const struct record *late, const struct record *here, hlc_t now);

/** The core has a new map. With the first, it reads what is on disk from before. */
void ledger_set_map(struct node_core *core);
void ledger_release(struct node_core *core);

/** True if PUSH is the replay of a hint or a repair, and no client's write that is on its way. */
static inline bool ledger_is_delayed(const struct msg_replica *push)
{
	return push->hinted || push->deadline_ms == 0;
}

/**
 * Writes PUTS, which store AFTER in the place of BEFORE, with the entry that this costs and the removal of those that it ends.
 * IS_DELAYED: AFTER has come by such a PUSH. Returns the write's token.
 */
uint64_t ledger_write_over(struct node_core *core, const struct slot *slot, const struct record *before,
			   const struct record *after, bool is_delayed, const struct disk_put *puts,
			   uint32_t count);

/** A PUSH was answered OLD: keeps its value if it is a client's write that is lost by that. A delete still ends entries. */
void ledger_push_refused(struct node_core *core, const struct slot *slot, const struct msg_replica *push);

/** Keeps LATE, a write of KEY that did not replace WINNER for CAUSE. Nobody waits for the entry. */
void ledger_add_late(struct node_core *core, const struct disk_key *key, const struct record *late,
		     const struct record *winner, enum ledger_cause cause);

/** The row of the entry that the write with version LOSER of KEY has or would have. It lives as long as the actions. */
struct disk_key ledger_row_key(struct node_core *core, const struct disk_key *key, struct version loser);

/** The row ROW is being removed or replaced: forgets its entry, if it has one. */
void ledger_forget(struct node_core *core, const struct disk_key *row);

/** Ends the entries of dropped buckets, and of partitions that this node has left. */
void ledger_end_orphans(struct node_core *core);

/** Removes entries that have ended, a few at a time. */
void ledger_tick(struct node_core *core);

#endif

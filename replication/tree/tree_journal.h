/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The journal of the hash trees, a redo log with rolling checkpoints: it spares a start from reading the records again.
 *
 * Each change of a record carries a numbered delta of its leaf in its own write. The first change after a tree was saved also replaces
 * the tree mark with an open one, which names that delta. After every TREE_SAVE_CHANGES deltas, the tree that has been open longest is
 * saved, so the journal's length depends on the number of partitions and not on their size. Each life of each core has its own journal.
 *
 * A core never reads a journal. The host replays all of them before the cores start, which closes the tree marks.
 * A tree mark stays open if a delta
 * from the one that it names on is damaged or missing, and a core builds such a tree from the records.
 * Only the loss of a journal's last rows goes unnoticed until a change does not fit the tree, or the scrub comes by.
 */
#ifndef KV_REPLICATION_TREE_TREE_JOURNAL_H
#define KV_REPLICATION_TREE_TREE_JOURNAL_H

#include "replication/core/step.h"

/** How a replay reaches the disk. Rows and puts are borrowed until the next call. */
struct tree_replay_disk {
	/** All DISK_TREE rows of PARTITION. */
	uint32_t (*read)(void *owner, uint16_t partition, const struct disk_row **ret_rows);
	/** One atomic write. */
	void (*write)(void *owner, const struct disk_put *puts, uint32_t count);
	void *owner;
};

struct tree_replay;

/** Never NULL. */
struct tree_replay *tree_replay_new(struct tree_replay_disk disk);

/** Takes the next DISK_JOURNAL row, in the order of their names. Any bytes are allowed. */
void tree_replay_take(struct tree_replay *r, struct slice name, struct slice value);

/** Frees R. COMPLETE: it has taken every row, so the remaining trees are saved. The host then removes the rows. */
void tree_replay_end(struct tree_replay *r, bool complete);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The journal of unfinished keys: a redo log, with checkpoints, for the UNFINISHED rows of the due index (due.h).
 *
 * The problem: a lock lasts for milliseconds, and only a restart reads its row. Adding and removing those were half of a transaction's rows.
 *
 * So a key that becomes unfinished is appended to its core's journal, in the batch of its record. A group
 * commit makes one row of all its entries, and finishing the key writes nothing. A journal is closed when it is large or old: the keys
 * that are still open get their rows, and it is removed. The host does the same with the journals that it finds before the cores start
 * (server/disk/unfinished_replay.h), so a core never reads one, and the number of cores may change.
 *
 * An archive mark relies on the search having found every lock, so the loss of entries must be noticed. They have numbers and checksums,
 * and a journal has an anchor in the due index for as long as it is needed. unfinished_row.h has the bytes.
 *
 * The invariant: in a complete due index, each unfinished record has its row, or is open in an anchored journal. The core owns all memory,
 * slices in puts live in core->out, and nothing fails.
 */
#ifndef KV_REPLICATION_INDEX_UNFINISHED_H
#define KV_REPLICATION_INDEX_UNFINISHED_H

#include "replication/core/core.h"

/** Puts that unfinished_begin or unfinished_end may add. */
#define UNFINISHED_PUTS_MAX 2u

/** All private. */
struct unfinished_journal {
	uint64_t closed;  /* earlier journals of this core since its start */
	uint32_t entries; /* 0: it is not on the disk */
	size_t size;      /* of those */
	usec_t began_us;
	struct hmap open;       /* the keys that have an entry in place of a row */
	struct ilist by_number; /* the same */
};

void unfinished_init(struct unfinished_journal *j);
void unfinished_release(struct unfinished_journal *j);

/** The partition has no records, or they are being removed. */
void unfinished_clear(struct unfinished_journal *j, uint16_t partition);

/** The record at KEY becomes unfinished, or ceases to be. Adds what that needs to the same write, at PUTS[*COUNT]. */
void unfinished_begin(struct node_core *core, const struct disk_key *key, struct disk_put *puts, uint32_t *count);
void unfinished_end(struct node_core *core, const struct disk_key *key, struct disk_put *puts, uint32_t *count);

/** Closes the journal if that is due. */
void unfinished_tick(struct node_core *core);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The journal of unfinished keys (unfinished.h) as bytes; docs/internals/storage-format.md has the layouts.
 *
 * Its rows share DISK_JOURNAL with those of the trees, and have shorter names. All functions are pure. What they return lives in MEMORY,
 * or borrows from the bytes that were read.
 */
#ifndef KV_REPLICATION_INDEX_UNFINISHED_ROW_H
#define KV_REPLICATION_INDEX_UNFINISHED_ROW_H

#include "base/bytes.h"
#include "replication/core/step.h"

struct unfinished_place {
	uint64_t journal;
	uint32_t number; /* of an entry, from 0 */
};

struct unfinished_entry {
	struct disk_key key;  /* of the record */
	uint32_t oldest_open; /* the keys of the entries before this number were finished */
};

/** The row that says that JOURNAL must exist. Anchors sort by their journals. */
struct disk_key unfinished_anchor(struct actions *memory, uint64_t journal);

/** False if ROW, of DISK_DUE, is no anchor. */
MUST_USE bool unfinished_anchor_parse(const struct disk_key *row, uint64_t *ret_journal);

/** The row whose last entry is at PLACE. */
struct disk_key unfinished_row_key(struct actions *memory, struct unfinished_place place);

/** True if ROW, of DISK_JOURNAL, belongs to such a journal. */
bool unfinished_row_is(const struct disk_key *row);

struct slice unfinished_entry_encode(struct actions *memory, struct unfinished_place place,
				     const struct unfinished_entry *entry);

/** Takes the next entry from IN, which may have any bytes. False if it is damaged, or is not that of PLACE. */
MUST_USE bool unfinished_entry_take(struct reader *in, struct unfinished_place place, struct unfinished_entry *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Locks on the disk: the entries of a lock journal, and the rows of the locks that have outlived theirs (txn/locks/journal.h).
 * docs/internals/storage-format.md has the layouts.
 *
 * A journal's rows share DISK_JOURNAL with those of the trees and of unfinished keys, and differ from both in the size of their names.
 *
 * All functions are pure. What they return lives in MEMORY, or borrows from the bytes that were read, which may be any.
 */
#ifndef KV_REPLICATION_INDEX_LOCK_ROW_H
#define KV_REPLICATION_INDEX_LOCK_ROW_H

#include "replication/core/step.h"
#include "replication/model/lock_message.h"

/** One lock. */
struct lock_row {
	uint32_t bucket;
	struct slice key;
	struct txn_name holder;
};

/** The change that adds its row of DISK_META, or removes it. */
struct disk_put lock_row_put(struct actions *memory, const struct lock_row *lock, bool remove);

/** True if NAME, in DISK_META, is that of such a row. */
bool lock_row_is(struct slice name);

/** False if the row is damaged. */
MUST_USE bool lock_row_read(struct slice name, struct slice value, struct lock_row *ret);

struct lock_place {
	uint32_t journal;
	uint32_t number; /* of an entry, from 0 */
};

/** The number of the row that marks a journal as closed. The rest of such a journal means nothing, and any part of it may be gone. */
#define LOCK_JOURNAL_CLOSED UINT32_MAX

/** The row whose last entry is at PLACE. */
struct disk_key lock_journal_key(struct actions *memory, struct lock_place place);

/** False if ROW, of DISK_JOURNAL, belongs to no lock journal. */
MUST_USE bool lock_journal_parse(const struct disk_key *row, struct lock_place *ret);

/**
 * An entry which says that HOLDER has locked KEYS, a series of lock_key_append, and that the locks of the entries before OLDEST_OPEN
 * have ended. KEYS may be empty, and HOLDER is NULL then.
 */
struct slice lock_entry_encode(struct actions *memory, struct lock_place place, uint32_t oldest_open,
			       const struct txn_name *holder, struct slice keys);

typedef void lock_row_fn(void *owner, const struct lock_row *lock);

/**
 * Calls TAKE for each lock that may not have ended, oldest first. Of those of one key only the last can be held. ENTRIES are the values
 * of all rows of JOURNAL. False, before any call, if they are damaged or incomplete.
 */
MUST_USE bool lock_journal_replay(uint32_t journal, struct slice entries, lock_row_fn *take, void *owner);

#endif

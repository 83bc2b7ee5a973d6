/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The key index: one row (bucket, key) for each key on this node, so that keys placed by hash can be read in order.
 *
 * The invariant: a key whose record is a value has a row, and keeps it until its deletion is known to be on a quorum.
 * A row is therefore added in the batch of the record that makes the key appear, and an overwrite costs nothing. A rescued value
 * counts as the key's record (replica/rescue.h).
 *
 * A transaction commits before it stores its values, and a scan has to find the keys that it has created. So the lock on an absent
 * key adds the row, unless it says that the key stays absent (model/intent.h).
 *
 * The row cannot go in the tombstone's batch. A deletion that reached one replica may never take effect, and if the
 * other replica that a scan asks has missed the value, neither would list a key that a later get returns. So the row
 * goes when the coordinator says that the deletion is stable (UNLIST), or when the record is purged.
 *
 * A row too many is harmless: a scan reads the record of each row, and has such rows removed (range/listing.h).
 * These functions only describe changes. Slices in them are borrowed from the arguments or live in core->out.
 */
#ifndef KV_REPLICATION_INDEX_INDEX_H
#define KV_REPLICATION_INDEX_INDEX_H

#include "replication/core/core.h"
#include "replication/model/record.h"

/** Puts that index_put may add. */
#define INDEX_PUTS_MAX 1u

/** True if keys of BUCKET get rows, as far as this core knows. A bucket that has lost this never regains it. */
bool index_covers(const struct node_core *core, uint32_t bucket);

/** True if KEY gets a row. */
bool index_covers_key(const struct node_core *core, uint32_t bucket, struct slice key);

/** The change that adds, or removes, the row of the record at KEY. */
struct disk_put index_row(struct node_core *core, const struct disk_key *key, bool remove);

/**
 * The record at KEY changes from BEFORE to AFTER (NULL: it is purged). Adds what the index needs to the same write, at
 * PUTS[*COUNT].
 */
void index_put(struct node_core *core, const struct disk_key *key, const struct record *before,
	       const struct record *after, struct disk_put *puts, uint32_t *count);

/** Removes the row of KEY if HERE, its record, is absent or is the stable deletion with the origin DELETED, and stays so. */
void index_unlist(struct node_core *core, const struct disk_key *key, const struct record *here,
		  struct version deleted);

/** Removes the rows of COUNT records, whose partition is about to be removed. */
void index_remove_rows(struct node_core *core, const struct disk_row *rows, uint32_t count);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads the acknowledged writes that wait in a store's META table, in the order of the data: rescued writes
 * (replication/replica/rescue.h) and held ones (replication/model/held_row.h). No record of their key need have them yet.
 *
 * Held writes may fill a disk, and are stored in that order. Rescued ones are few, and are sorted in memory.
 */
#ifndef KV_SERVER_BACKUP_WAITING_H
#define KV_SERVER_BACKUP_WAITING_H

#include "replication/model/held_row.h"
#include "storage/omap.h"
#include "storage/store.h"

struct backup_waiting {
	/* Read-only, and valid until the next call. A write that the key does not have has no origin. */
	struct buf key;        /* the present data key; empty at the end */
	struct record rescued; /* the latest */
	struct held_entry held;
	struct held_lead lead; /* of its holder */
	/* Private. */
	struct store *store;
	struct store_scan *scan;
	struct omap rescues;             /* by data key: those that were not yet returned */
	struct buf next_key, next_value; /* of the held write that was read last, and not yet returned */
	uint16_t next_partition;
	struct buf rescued_value, held_value;
};

/**
 * Goes to the first data key from FIRST up to END, which is excluded, and no bound if empty. STORE is borrowed. KV_CORRUPT, KV_IO: a row
 * cannot be read, and W must still be released.
 */
enum kv_status backup_waiting_open(struct backup_waiting *w, struct store *store, uint32_t partitions,
				   struct slice first, struct slice end);

/** Goes to the next key. It fails as backup_waiting_open does. */
enum kv_status backup_waiting_next(struct backup_waiting *w);

/** Accepts a zeroed or released W. */
void backup_waiting_release(struct backup_waiting *w);

#endif

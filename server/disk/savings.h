/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How many bytes compression saves of the live records (storage/packed_row.h), as an estimate and as an upper bound.
 *
 * Garbage is what the store holds beyond its live records. But the Merkle trees count those at their full size, and a replica that
 * overwrites a record often has not read its row. Suppose that 90 GB of values take 30 GB, and half of them are deleted: the trees' 45 GB
 * would hide all 15 GB of garbage.
 *
 * The estimate comes from a sample of the rows. It is too coarse for a full disk, where a thousandth of the store matters. The bound is for
 * that: it is exact after a count of a small store or a compaction of any, and then grows by what each write saves.
 *
 * A store without packed rows has 0 for both, and is never read for them. For one thread. A failed read makes the store's next call fail.
 */
#ifndef KV_SERVER_DISK_SAVINGS_H
#define KV_SERVER_DISK_SAVINGS_H

#include "base/types.h"
#include "storage/rocks_savings.h"

#define SAVINGS_SAMPLE_SIZE ((uint64_t)32 << 20) /* a store with no more live bytes is counted exactly */

struct savings {
	uint64_t likely_size, most_size; /* read-only: as of the last call */

	/* private */
	struct store *store;
	uint64_t live_size;
	struct rocks_savings written; /* at the last look */
	uint64_t bound_size;          /* most_size, unless the live records are smaller */
	double share;                 /* that was saved in the last sample */
	uint64_t changed_size;        /* since that sample */
	usec_t rest_until_us;
};

/** STORE was made by store_rocks_open, and outlives S. */
void savings_init(struct savings *s, struct store *store);

/** The live records have the full size LIVE_SIZE now. Reads a sample if they have changed much. */
void savings_look(struct savings *s, uint64_t live_size, usec_t now_us);

/** All records were compacted since the last look, and the table now has rows of STORED_SIZE. */
void savings_note_compacted(struct savings *s, uint64_t stored_size);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How many bytes compression saves of the live records (storage/packed_row.h), as an estimate and as an upper bound.
 *
 * Garbage is what the store holds beyond its live records. But the Merkle trees count those at their full size, and a replica that
 * overwrites a record often has not read its row. Suppose that 90 GB of values take 30 GB, and half of them are deleted: the trees' 45 GB
 * would hide all 15 GB of garbage.
 *
 * A small store is counted, and a larger one is sampled (leaf_sample.h). From then on each write adds what it saves, and a record that
 * goes away is assumed to keep its space. So changes never make live data look like garbage, and inserts need no new count. The next
 * one is due when enough garbage may be hidden that way.
 *
 * The estimate is too coarse for a full disk, where a thousandth of the store matters. The bound is for that: it is exact after a count
 * of a small store or a compaction of any, and then grows by what each write saves.
 *
 * A store without packed rows has 0 for both, and is never read for them. For one thread. A failed read makes the store's next call fail.
 */
#ifndef KV_SERVER_DISK_SAVINGS_H
#define KV_SERVER_DISK_SAVINGS_H

#include "server/disk/leaf_sample.h"

#define SAVINGS_COUNTED_SIZE ((uint64_t)32 << 20) /* a table with no more bytes of rows is counted exactly */

struct savings {
	uint64_t likely_size, most_size; /* read-only: as of the last call */
	struct rocks_savings written;    /* read-only: at the last look */
	struct leaf_sample sample;       /* public: to be filled when savings_look says so */

	/* private */
	struct store *store;
	uint64_t live_size;
	uint64_t bound_size; /* most_size, unless the live records are smaller */
	struct savings_base {
		struct rocks_savings live, written;
		uint64_t unsure_size; /* by which the live records may save more than that */
	} base;                       /* what the last count or sample found */
	bool has_base;
	bool awaits_sample;
	struct rocks_savings written_at_sample;
	usec_t rest_until_us;
};

/** STORE was made by store_rocks_open, and outlives S. */
void savings_init(struct savings *s, struct store *store);

/** Nobody fills the sample any more. */
void savings_release(struct savings *s);

/** The live records have the full size LIVE_SIZE now. True if the caller is to have s->sample filled, which a later look then reads. */
MUST_USE bool savings_look(struct savings *s, uint64_t live_size, usec_t now_us);

/** All records were compacted since the last look, and the table now has rows of STORED_SIZE. */
void savings_note_compacted(struct savings *s, uint64_t stored_size);

#endif

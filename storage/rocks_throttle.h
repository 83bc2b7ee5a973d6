/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Slows writes while compactions are behind, in place of RocksDB's limits on level 0. throttle_policy.h decides by how much.
 *
 * The table with the fullest level 0 counts. Files that piled up while compactions were paused, or before the start, are excused: they say
 * nothing about the present writers, who would otherwise stand still until all of those files are compacted.
 *
 * On the thread that writes, apart from the atomic members. No call fails. Included by the files of the engine on disk only.
 */
#ifndef KV_STORAGE_ROCKS_THROTTLE_H
#define KV_STORAGE_ROCKS_THROTTLE_H

#include "storage/rocks_options.h"
#include "storage/throttle_policy.h"

struct store_rocks;

struct rocks_throttle {
	_Atomic bool paused;          /* public: compactions of the records and the index are */
	_Atomic uint64_t delayed_us;  /* read-only: how long writes have waited in all */
	_Atomic usec_t last_delay_us; /* read-only: when one last had to, on the monotonic clock; 0: never */

	/* private */
	struct throttle_policy policy;
	bool has_looked;
	struct rocks_first_level {
		unsigned trigger; /* files that start a compaction */
		unsigned files;   /* at the last look */
		unsigned excused; /* of those */
	} levels[STORE_TABLE_COUNT];
};

void rocks_throttle_init(struct rocks_throttle *t, const struct rocks_config *config,
			 const struct rocks_options *options);

/** Returns when R may take a write of SIZE bytes, after THROTTLE_WAIT_MAX_US at most. */
void rocks_throttle_wait(struct store_rocks *r, uint64_t size);

#endif

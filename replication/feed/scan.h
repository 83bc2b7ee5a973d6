/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A disk scan of the feed. It is the owner that core_scan is given, and is embedded in whatever waits for the rows.
 * A scan cannot be cancelled, so that struct lives until the callback has run or the core is freed.
 */
#ifndef KV_REPLICATION_FEED_SCAN_H
#define KV_REPLICATION_FEED_SCAN_H

#include "replication/core/core.h"

struct feed_scan;

/** DONE: there is no row after the last. */
typedef void feed_scan_fn(struct node_core *core, struct feed_scan *scan, const struct disk_row *rows,
			  uint32_t count, bool done);

struct feed_scan {
	feed_scan_fn *done; /* NULL: not running */
};

static inline void feed_scan_start(struct node_core *core, struct feed_scan *scan, const struct disk_scan *what,
				   feed_scan_fn *done)
{
	KV_ASSERT(!scan->done);
	scan->done = done;
	core_scan(core, WAIT_FEED, scan, what);
}

#endif

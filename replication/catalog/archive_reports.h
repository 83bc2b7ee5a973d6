/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the archiver and the writer of a standby report: the newest archive mark, and that they are alive. Runs on shard 0.
 *
 * Reports come every few seconds, which is too often for the catalog. The node that takes one sends it to all others, and nodes
 * exchange what they have in turn (anti-entropy). Every field only rises, so the order does not matter. Each node stores the marks,
 * so their age stays right while the archiver is dead and nodes restart.
 *
 * The lease that follows from the reports only tells a spare archiver when to try. The token in the catalog decides
 * (model/archive_rules.h).
 */
#ifndef KV_REPLICATION_CATALOG_ARCHIVE_REPORTS_H
#define KV_REPLICATION_CATALOG_ARCHIVE_REPORTS_H

#include "replication/core/core.h"

/** All private. */
struct archive_reports {
	struct archive_progress progress;
	bool loading, loaded;
	usec_t began_us, sync_us;
	node_id peer; /* of the last exchange */
};

/** OP_ARCHIVE from CLIENT. It is answered at once. */
void archive_reports_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us);

/** OP_ARCHIVE_SYNC or its reply. */
void archive_reports_synced(struct node_core *core, node_id from, const struct msg *m);

void archive_reports_tick(struct node_core *core);

/** Fills the gauges. */
void archive_reports_stats(const struct node_core *core, struct core_stats *ret);

#endif

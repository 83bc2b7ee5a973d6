/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The pending hints that other nodes hold, as reported in their heartbeats.
 *
 * Hints are stored on many nodes, so one node's own count understates how far a target is behind. Each core of a
 * sender reports to exactly one core of the receiver. The sum over a node's cores, plus its own hints, is therefore
 * the count of the whole cluster, which `kvctl status` gets by asking every node.
 *
 * The count is for display, and for choosing the replicas of a scan.
 * It is a lower bound if a core has hints for more than PING_BACKLOG_MAX nodes, if the
 * table is full, or if a node runs a version that does not report.
 *
 * A table belongs to one core. A zeroed table is empty, and no call fails.
 */
#ifndef KV_REPLICATION_PEERS_BACKLOG_H
#define KV_REPLICATION_PEERS_BACKLOG_H

#include "proto/msg.h"

#define BACKLOG_REPORTS_MAX 512u /* counts that one core remembers */

struct backlog_report {
	node_id from;
	uint32_t core, target, pending;
};

struct backlog_table {
	uint32_t count;
	struct backlog_report reports[BACKLOG_REPORTS_MAX];
};

/** Replaces the previous report of the core of FROM that sent HEARTBEAT. */
void backlog_hear(struct backlog_table *table, node_id from, const struct msg_heartbeat *heartbeat);

/** Drops all reports of FROM, which is down or removed. */
void backlog_forget(struct backlog_table *table, node_id from);

/** The number of hints that other nodes hold for TARGET. */
uint64_t backlog_pending(const struct backlog_table *table, node_id target);

#endif

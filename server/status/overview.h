/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The cluster as a whole, for /cluster.json: a scatter-gather of NODE_REPORT over the nodes that are up, and a census of
 * the buckets. Nothing is sent unless somebody asks, and those who ask at about the same time share a round. Messages
 * may be lost, so a round ends after OVERVIEW_WAIT_US with what it has.
 *
 * The HTTP thread begins rounds and reads them, and the shards deliver the parts, all under one mutex.
 */
#ifndef KV_SERVER_STATUS_OVERVIEW_H
#define KV_SERVER_STATUS_OVERVIEW_H

#include "server/status/status.h"

#define OVERVIEW_FRESH_US USEC_PER_SEC /* a round serves those who ask within this time */
#define OVERVIEW_WAIT_US  (900 * USEC_PER_MSEC)

/** What a round has found. */
struct overview_round {
	const struct msg_node_report *reports[NODES_MAX]; /* NULL: none came */
	bool has_usage;
	struct slice usage; /* as msg_usage.rows */
};

struct overview *overview_new(void);

/** After the shards. NULL is allowed. */
void overview_free(struct overview *o);

/** For a shard's thread: a NODE_REPORT, or its reply. */
void overview_hear(struct shard *s, node_id from, const struct msg *m);

/**
 * For the HTTP thread: the round for a request that arrived at ASKED_US, valid until the next call. NULL: it has not
 * ended, so call again soon.
 */
const struct overview_round *overview_take(struct server *server, usec_t asked_us);

/** Appends the document. Without DETAILS it leaves out the buckets and the clients. CATALOG may be NULL. */
void overview_json(const struct overview_round *round, const struct status *s, const struct catalog *catalog,
		   bool details, struct buf *out);

#endif

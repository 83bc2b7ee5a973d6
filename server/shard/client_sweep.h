/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Visits the clients of a node. A sweep is one loop item that goes from shard to shard, and then back to the one that
 * started it. The clients come in the order of shard and ID, so the last ID can serve as a cursor.
 */
#ifndef KV_SERVER_SHARD_CLIENT_SWEEP_H
#define KV_SERVER_SHARD_CLIENT_SWEEP_H

#include "server/shard/shard.h"

/** The first member of a zeroed struct from xcalloc, which the sweep frees after `done`. */
struct client_sweep {
	/* On the thread of C, which matches the query and may be closed here. False ends the sweep. */
	bool (*visit)(struct client_sweep *w, struct client *c, const struct client_row *row);
	/* On the thread of `home`. Unless LIVE, the node has stopped, and no shard may be used. */
	void (*done)(struct client_sweep *w, bool live);
	struct arena arena; /* for both to use; it has no limit */

	/* read-only */
	struct shard *home;
	uint64_t rate; /* of all clients of the shards so far */

	/* private */
	struct loop_item item;
	struct shard *at;
	struct msg_client_query query;
};

/** Takes W over, and copies QUERY. No callback runs inside this call. */
void client_sweep_start(struct client_sweep *w, struct shard *home, const struct msg_client_query *query);

#endif

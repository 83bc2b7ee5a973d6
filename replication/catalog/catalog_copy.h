/* SPDX-License-Identifier: Apache-2.0 */
/**
 * This node's durable copy of the catalog, which follows the cluster map. Runs on shard 0.
 *
 * The catalog is a replicated state machine whose log is the chain of maps: a map names a catalog version and carries
 * the one change that made it. A node that has the version before applies that change. One that is further behind
 * fetches a whole catalog from a peer. A voter accepts a map only if it could apply it (map_acceptor.h), so a quorum
 * of the current voters can always rebuild the newest catalog, whichever nodes have come and gone.
 *
 * A new version is made durable, then handed to every core (ACT_CATALOG). It is "in force" once all have confirmed it.
 * The disk holds an image and the changes since, so that most changes write little.
 */
#ifndef KV_REPLICATION_CATALOG_COPY_H
#define KV_REPLICATION_CATALOG_COPY_H

#include "base/buf.h"
#include "replication/catalog/catalog_limits.h"
#include "replication/model/catalog.h"

struct node_core;

enum catalog_load { CATALOG_UNREAD, CATALOG_READS_IMAGE, CATALOG_READS_LOG, CATALOG_LOADED };

struct catalog_copy {
	enum catalog_load load;
	const struct catalog *newest;  /* NULL until the image is read */
	const struct catalog *writing; /* NULL: no write is in flight */
	const struct catalog *durable; /* NULL: none yet */
	uint64_t write_token;
	bool dirty;     /* `newest` has not been handed to the disk */
	bool rewrite;   /* the stored image is not the base of `log` */
	struct buf log; /* encoded changes from the image to `newest` */
	uint32_t log_count;

	usec_t pull_us; /* earliest time for the next request for a whole catalog */
	node_id pulled; /* who was asked last */
	usec_t offer_us;
	uint64_t cores[SHARDS_MAX];   /* version that each core has confirmed */
	uint64_t wanted[NODES_MAX];   /* version that each node waits to hear of; 0: none */
	uint64_t in_force[NODES_MAX]; /* as each node last reported, this one included */
};

void catalog_copy_release(struct node_core *core);

/** A map came into force; a row was read; a write is done; time passes. */
void catalog_copy_map_changed(struct node_core *core);
void catalog_copy_written(struct node_core *core);
void catalog_copy_tick(struct node_core *core);

/** OP_CATALOG_PULL and OP_CATALOG_SYNC, and their replies. */
void catalog_copy_pulled(struct node_core *core, node_id from, const struct msg *m);
void catalog_copy_synced(struct node_core *core, node_id from, const struct msg *m);

/** The durable catalog if it is the one that the map in force names, else NULL. Borrowed for the step. */
const struct catalog *catalog_copy_current(const struct node_core *core);

/** NODE's index has passed to another node. */
void catalog_copy_forget(struct node_core *core, node_id node);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which catalog a core serves by: the rule that sets core->catalog. Runs on every shard.
 *
 * A node must not serve without the users and policies that were added while it was away, but it must also serve when
 * it is cut off. So core->catalog is NULL, and clients are told to retry, only in two cases:
 *
 *  - The node has just joined and does not have the catalog that its map names.
 *  - The node has just started. It waits until a majority has shown no newer map and it has that map's catalog. It
 *    falls back to its stored catalog after CATALOG_SETTLE_US, or CATALOG_BEHIND_US if it knows of something newer.
 *
 * After that a core always has a catalog, and takes each new one as it is offered.
 */
#ifndef KV_REPLICATION_CATALOG_VIEW_H
#define KV_REPLICATION_CATALOG_VIEW_H

#include "replication/model/catalog.h"

struct node_core;

struct catalog_view {
	bool has_map;
	bool restarted; /* the first map came from the disk */
	usec_t since_us;
};

/** Until it has a map, a core goes by an empty catalog, or by one with the initial admin alone. */
void catalog_view_init(struct node_core *core);
void catalog_view_release(struct node_core *core);

/** EV_CATALOG. Sets core->catalog_stored, and confirms it to core 0. Call catalog_view_update in the same step. */
void catalog_view_offered(struct node_core *core, const struct catalog *c);

/** Call after a new map, an offer or a tick. Returns true if core->catalog is now another snapshot. */
bool catalog_view_update(struct node_core *core);

#endif

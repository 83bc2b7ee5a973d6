/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the newest catalog in the rows of a damaged store. A catalog is stored as an image and a log of later changes. A salvage
 * meets several states of both, and a log does not name its image. So a log counts only if it fits the cluster map, which has the
 * catalog's version and its last change. The result can be older than the map says; a restore checks that.
 */
#ifndef KV_SERVER_SALVAGE_CATALOG_H
#define KV_SERVER_SALVAGE_CATALOG_H

#include "base/buf.h"
#include "proto/msg.h"
#include "replication/model/catalog.h"
#include "storage/store.h"

/** Zero is empty. All members are private. */
struct salvage_catalog {
	const struct catalog *image; /* the newest */
	struct buf *logs;            /* in the order in which they were found */
	size_t log_count;
};

/** Takes a row of STORE_META, and ignores it unless it belongs to the catalog. */
void salvage_catalog_take(struct salvage_catalog *s, struct store_row row);

/** A reference for the caller; the empty catalog if nothing was found. MAP is the newest of the same store. */
const struct catalog *salvage_catalog_result(const struct salvage_catalog *s, const struct map_desc *map);

void salvage_catalog_release(struct salvage_catalog *s);

#endif

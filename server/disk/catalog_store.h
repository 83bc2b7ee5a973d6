/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The catalog in the store of a node that is not running, or of a backup. A running node's core reads and writes the
 * same rows itself (replication/catalog/catalog_copy.h).
 */
#ifndef KV_SERVER_CATALOG_STORE_H
#define KV_SERVER_CATALOG_STORE_H

#include "replication/model/catalog.h"
#include "storage/store.h"

/** *RET gets a reference for the caller; it is the empty catalog if none is stored. KV_CORRUPT, KV_IO. */
enum kv_status catalog_store_load(struct store *store, const struct catalog **ret, struct error *err);

/**
 * For the only survivor of an unsafe recovery. If its stored catalog is too old to follow MAP, nobody is left to fetch
 * the rest from, so MAP is changed to name the stored version.
 */
enum kv_status catalog_store_fit_map(struct store *store, struct map_desc *map, struct error *err);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The catalog in a backup. Every node's part has a copy, and the newest counts.
 */
#ifndef KV_SERVER_BACKUP_CATALOG_H
#define KV_SERVER_BACKUP_CATALOG_H

#include "replication/model/catalog.h"
#include "server/backup/backup_merge.h"

/** *RET gets a reference for the caller. Fails only if no source's catalog can be read. */
enum kv_status backup_catalog_load(const struct backup_source *sources, size_t count, const struct catalog **ret,
				   struct error *err);

/** Appends JSON lines with the changes that recreate C in an empty cluster, in order, password hashes included. */
void backup_catalog_write(const struct catalog *c, struct buf *out);

/** Appends a JSON line for each of the SETTINGS that another cluster takes over. clock.offset is about the machines, so it is not one. */
void backup_catalog_write_settings(const struct map_settings *settings, struct buf *out);

#endif

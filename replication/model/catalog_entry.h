/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The entries of a catalog, whatever their section, and the changes that would recreate them. Lists and the restore
 * of a backup both describe entries this way. Stateless; any thread.
 */
#ifndef KV_REPLICATION_CATALOG_ENTRY_H
#define KV_REPLICATION_CATALOG_ENTRY_H

#include "replication/model/catalog.h"

uint32_t catalog_entry_count(const struct catalog *c, enum catalog_section section);
struct slice catalog_entry_name(const struct catalog *c, enum catalog_section section, uint32_t index);

/** Index of the first entry whose name is not below NAME. */
uint32_t catalog_entry_position(const struct catalog *c, enum catalog_section section, struct slice name);

/** CHANGE is valid during the call; its texts borrow from the catalog. */
typedef void catalog_change_fn(void *data, const struct catalog_change *change);

/** Calls FN with the change that adds entry INDEX, password hash included, then with each of its grants. */
void catalog_entry_changes(const struct catalog *c, enum catalog_section section, uint32_t index,
			   catalog_change_fn *fn, void *data);

#endif

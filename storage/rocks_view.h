/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A read-only view of the table files that a store's MANIFEST names, without its logs. It changes no file, so it is safe on a
 * store that may be damaged.
 *
 * Included by the files of the engine on disk only.
 */
#ifndef KV_STORAGE_ROCKS_VIEW_H
#define KV_STORAGE_ROCKS_VIEW_H

#include "storage/rocks_options.h"

struct rocks_view {
	rocksdb_t *db;
	rocksdb_column_family_handle_t *probe;                     /* column family "default" */
	rocksdb_column_family_handle_t *tables[STORE_TABLE_COUNT]; /* NULL for one that the store lacks */
};

/**
 * Opens the store at PATH. NO_LOGS is a directory without log files. KV_CORRUPT: the MANIFEST is unreadable, or a table file is
 * missing or has another size. KV_IO otherwise. ERR gets RocksDB's words, and there is nothing to close then.
 */
enum kv_status rocks_view_open(struct rocks_view *view, const char *path, const char *no_logs, struct error *err);

/** Accepts a zeroed struct. */
void rocks_view_close(struct rocks_view *view);

#endif

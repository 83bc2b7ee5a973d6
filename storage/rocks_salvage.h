/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads the rows that are still intact out of a store that does not open, or cannot be read to its end. The store is not changed.
 *
 * There are three sources, and only data with a correct checksum is taken from each:
 *
 *   1. The table files together, as the MANIFEST orders them. Damaged blocks are skipped.
 *   2. Single table files: those that the MANIFEST does not name, and all of them if the first source was incomplete.
 *   3. The write-ahead logs, also behind damage.
 *
 * The last two ignore removals and order. A key may therefore come several times, in any order, and the caller picks the newest value.
 */
#ifndef KV_STORAGE_ROCKS_SALVAGE_H
#define KV_STORAGE_ROCKS_SALVAGE_H

#include "storage/store.h"

/** Takes a row of STORE_DATA or STORE_META, borrowed for the call. */
typedef void rocks_salvage_fn(void *arg, enum store_table table, struct store_row row);

struct rocks_losses {
	bool manifest;        /* it was of no use, so the table files were read one by one */
	uint64_t key_ranges;  /* in damaged blocks */
	uint64_t table_files; /* that could not be read by themselves */
	uint64_t logs;        /* with a bad record */
};

/**
 * Salvages the store at PATH. SCRATCH is a directory that does not exist; it is made and removed again. KV_NOT_FOUND: no such
 * directory. KV_REFUSED: the store is open in a process, or has a table of a later release. KV_IO: the directory cannot be listed,
 * or SCRATCH cannot be used.
 */
enum kv_status rocks_salvage(const char *path, const char *scratch, rocks_salvage_fn *take, void *arg,
			     struct rocks_losses *ret, struct error *err);

#endif

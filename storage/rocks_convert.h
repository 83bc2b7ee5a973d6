/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Encrypts or decrypts a closed store by copying it.
 *
 * Rewriting in place would leave old values in files until a compaction happens to reach them, and would need a store
 * that accepts both forms. Instead all rows are copied into a new store at PATH.converting, the two directories are
 * exchanged atomically, and the old one is deleted. After a crash PATH is a complete store, old or new, and
 * PATH.converting is garbage either way.
 */
#ifndef KV_STORAGE_ROCKS_CONVERT_H
#define KV_STORAGE_ROCKS_CONVERT_H

#include "storage/store_rocks.h"

struct rocks_conversion {
	bool changed; /* false: the store already had the wanted form */
	uint64_t rows;
};

/**
 * Converts the store that CONFIG names, whose keys hold exactly one. Errors are those of store_rocks_open, KV_REFUSED if
 * the copy would not fit on the disk, and KV_CORRUPT or KV_IO from copying. No error loses data.
 */
enum kv_status rocks_convert(const struct rocks_config *config, bool encrypt, struct rocks_conversion *ret,
			     struct error *err);

/** Deletes what an interrupted conversion left beside the store at PATH, which the caller has open. KV_IO. */
enum kv_status rocks_convert_clean(const char *path, struct error *err);

#endif

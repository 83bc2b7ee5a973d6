/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Sizes the memtables of STORE_DATA by what their flushes leave.
 *
 * A memtable is small so that searching it stays in the CPU's cache. Large rows that are overwritten at once, as a transaction does
 * with the pages of a collection, fill it with few keys and many obsolete versions. Level 0 then reaches its number of files with a
 * fraction of its bytes, and the level below is rewritten that much more often. So while level 0 shows such rows, the same memory
 * is used for fewer and larger memtables. The thresholds for the two directions are apart, because each change holds writes up for
 * some milliseconds.
 *
 * One thread at a time, beside everything but store_close.
 */
#ifndef KV_STORAGE_ROCKS_MEMTABLE_H
#define KV_STORAGE_ROCKS_MEMTABLE_H

#include "storage/rocks_space.h"

/** The policy; a pure function. Whether memtables should be large, if DATA was measured while they had SIZE and were LARGE or not. */
bool rocks_memtable_should_be_large(const struct rocks_space *data, uint64_t size, bool large);

/**
 * Applies that to S, which store_rocks_open made for writing, and returns the size of its next memtable. A change writes small
 * files, so the disk must have room. If RocksDB refuses it, the next call tries again.
 */
uint64_t rocks_memtable_fit(struct store *s, const struct rocks_space *data);

#endif

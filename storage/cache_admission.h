/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Decides which reads of records put their block into a full block cache.
 *
 * That takes an eighth of a read, and after random reads most blocks leave the cache unused. So a read is admitted if its key or its leaf
 * was read lately, which two small tables of fingerprints remember (the ghost entries of 2Q). Of the others, a random part is (q-LRU).
 *
 * Any thread. A race changes at most which read is admitted. No call fails.
 */
#ifndef KV_STORAGE_CACHE_ADMISSION_H
#define KV_STORAGE_CACHE_ADMISSION_H

#include "base/slice.h"

enum {
	CACHE_ADMITS_ONE_IN = 8,
	CACHE_RECENT_LEAVES = 512, /* few, or random reads would meet them too */
};

/** All members are private. */
struct cache_admission {
	uint64_t blocks;
	size_t key_count;
	_Atomic uint16_t *keys;
	_Atomic uint16_t leaves[CACHE_RECENT_LEAVES];
	_Atomic uint64_t reads;
};

/** For a cache with room for so many BLOCKS. */
void cache_admission_init(struct cache_admission *a, uint64_t blocks);

/** Accepts a zeroed struct. */
void cache_admission_release(struct cache_admission *a);

/** Notes a read of the data key KEY. True if it is to fill the cache. */
bool cache_admission_admits(struct cache_admission *a, struct slice key);

#endif

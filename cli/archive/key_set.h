/* SPDX-License-Identifier: Apache-2.0 */
/** An exact set of keys with their buckets, which only grows. Zero-initialised is empty. One owner. */
#ifndef KV_CLI_ARCHIVE_KEY_SET_H
#define KV_CLI_ARCHIVE_KEY_SET_H

#include "base/arena.h"
#include "base/hmap.h"

struct key_set {
	struct hmap map;    /* private */
	struct arena arena; /* private */
};

/** The HASH that the calls below take. All keys of a set use the same SEED. */
uint64_t key_set_hash(uint64_t seed, uint32_t bucket, struct slice key);

bool key_set_has(const struct key_set *set, uint64_t hash, uint32_t bucket, struct slice key);

/** Copies KEY. False if the set has it already. */
bool key_set_add(struct key_set *set, uint64_t hash, uint32_t bucket, struct slice key);

/** The bytes of memory that the set uses. */
size_t key_set_memory(const struct key_set *set);

/** Leaves an empty set. Fits CLEANUP. */
void key_set_release(struct key_set *set);

#endif

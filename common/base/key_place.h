/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The hash that places a key, and names for helper keys that it places beside their owner.
 *
 * The problem: a lock has a queue, and a large collection has pages. If the hash scatters such *helper keys*, a request fails for the sake
 * of replicas that hold none of the keys that its caller named. Only keys of one partition have the same replicas under every map.
 *
 * A partition is the highest bits of the hash. So a helper's name has some hexadecimal digits that are free, and they are counted up
 * until those bits match the owner's. That takes 2^bits hashes on average, and needs no change in how a key is found.
 *
 * Pure, and for any thread. Stored data depends on the results, so they never change.
 */
#ifndef KV_BASE_KEY_PLACE_H
#define KV_BASE_KEY_PLACE_H

#include "base/hash.h"

enum {
	KEY_PLACE_BITS = 12,      /* keys that agree in so many share a partition in every cluster */
	KEY_PLACE_BITS_MAX = 22,  /* and also a leaf */
	KEY_PLACE_DIGITS_MIN = 8, /* so that there are far more names than places */
};

/** The part of KEY that is hashed: its first {tag} without the braces, unless that is empty or absent, as in Redis Cluster. */
static inline struct slice key_hashed_part(struct slice key)
{
	const uint8_t *open = key.size ? memchr(key.data, '{', key.size) : NULL;
	if (open) {
		size_t rest = key.size - (size_t)(open + 1 - key.data);
		const uint8_t *close = rest ? memchr(open + 1, '}', rest) : NULL;
		if (close && close > open + 1)
			return slice_of(open + 1, (size_t)(close - open - 1));
	}
	return key;
}

/** If it is true of a prefix, all keys with that prefix have the same hash. */
static inline bool key_has_tag(struct slice key) { return key_hashed_part(key).size != key.size; }

static inline uint64_t key_hash(struct slice key) { return hash64(key_hashed_part(key)); }

/** True if the key hashes A and B agree in their highest BITS, of which there is at least one. */
static inline bool key_place_agrees(uint64_t a, uint64_t b, uint32_t bits) { return (a ^ b) >> (64 - bits) == 0; }

/**
 * Counts up the COUNT lowercase hexadecimal DIGITS, which are part of KEY, until the key's hash agrees with TARGET in BITS. It begins with
 * their present value, wraps around, and returns the last one. Nothing changes if a tag elsewhere in the key decides its place.
 */
uint64_t key_place_steer(struct slice key, uint8_t *digits, uint32_t count, uint64_t target, uint32_t bits);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/** xxHash, compiled in for the instructions that the including file may use. For hash.c and hash_avx2.c. */
#ifndef KV_BASE_HASH_XXH3_H
#define KV_BASE_HASH_XXH3_H

#include "base/slice.h"

/* Compiled in: no call for a short key, and no state whose layout a shared library could change. */
#define XXH_INLINE_ALL
#include <xxhash.h>

enum { JOINED_SIZE_MAX = 512 }; /* so few bytes are copied together faster than a stream is set up */

static inline uint64_t xxh3_two(struct slice first, struct slice second)
{
	if (second.size == 0)
		return XXH3_64bits(first.data, first.size);
	if (first.size == 0)
		return XXH3_64bits(second.data, second.size);
	uint8_t both[JOINED_SIZE_MAX];
	if (first.size + second.size <= sizeof both) {
		memcpy(both, first.data, first.size);
		memcpy(both + first.size, second.data, second.size);
		return XXH3_64bits(both, first.size + second.size);
	}
	/* Not on the stack: gcc's address sanitizer does not align what it keeps apart there by the 64 bytes that this asks for. */
	static _Thread_local XXH3_state_t state;
	XXH3_64bits_reset(&state);
	XXH3_64bits_update(&state, first.data, first.size);
	XXH3_64bits_update(&state, second.data, second.size);
	return XXH3_64bits_digest(&state);
}

#endif

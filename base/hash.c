/* SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"

/* Compiled in: no call for a short key, and no state whose layout a shared library could change. */
#define XXH_INLINE_ALL
#include <xxhash.h>

enum { JOINED_SIZE_MAX = 512 }; /* so few bytes are copied together faster than a stream is set up */

uint64_t hash64(struct slice bytes) { return XXH3_64bits(bytes.data, bytes.size); }

uint64_t hash64_seeded(struct slice bytes, uint64_t seed)
{
	return XXH3_64bits_withSeed(bytes.data, bytes.size, seed);
}

uint64_t hash64_two(struct slice first, struct slice second)
{
	if (second.size == 0)
		return hash64(first);
	if (first.size == 0)
		return hash64(second);
	uint8_t both[JOINED_SIZE_MAX];
	if (first.size + second.size <= sizeof both) {
		memcpy(both, first.data, first.size);
		memcpy(both + first.size, second.data, second.size);
		return hash64(slice_of(both, first.size + second.size));
	}
	/* Not on the stack: gcc's address sanitizer does not align what it keeps apart there by the 64 bytes that this asks for. */
	static _Thread_local XXH3_state_t state;
	XXH3_64bits_reset(&state);
	XXH3_64bits_update(&state, first.data, first.size);
	XXH3_64bits_update(&state, second.data, second.size);
	return XXH3_64bits_digest(&state);
}

struct hash_run {
	XXH3_state_t state;
};

struct hash_run *hash_run_new(void)
{
	struct hash_run *run = aligned_alloc(_Alignof(struct hash_run), sizeof *run);
	KV_ASSERT(run);
	XXH3_64bits_reset(&run->state);
	return run;
}

void hash_run_add(struct hash_run *run, struct slice piece)
{
	XXH3_64bits_update(&run->state, piece.data, piece.size);
}

uint64_t hash_run_end(struct hash_run *run)
{
	uint64_t hash = XXH3_64bits_digest(&run->state);
	free(run);
	return hash;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"

#ifdef KV_HASH_AVX2
#include <sys/platform/x86.h>
#endif

#include "base/hash_avx2.h"
#include "base/hash_xxh3.h"

enum { SHORT_SIZE_MAX = 240 }; /* up to it XXH3 uses no vectors */

/** Apart, so that short inputs pay nothing for the choice. */
static __attribute__((noinline)) uint64_t hash_long(struct slice first, struct slice second)
{
#ifdef KV_HASH_AVX2
	if (CPU_FEATURE_ACTIVE(AVX2))
		return hash64_avx2(first, second);
#endif
	return xxh3_two(first, second);
}

uint64_t hash64(struct slice bytes)
{
	return bytes.size <= SHORT_SIZE_MAX ? XXH3_64bits(bytes.data, bytes.size)
					    : hash_long(bytes, slice_of(NULL, 0));
}

uint64_t hash64_seeded(struct slice bytes, uint64_t seed)
{
	return XXH3_64bits_withSeed(bytes.data, bytes.size, seed);
}

uint64_t hash64_two(struct slice first, struct slice second)
{
	return first.size + second.size <= SHORT_SIZE_MAX ? xxh3_two(first, second) : hash_long(first, second);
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

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * SipHash-1-3 (Aumasson and Bernstein), a keyed hash: without the key, nobody can predict it or choose inputs that collide.
 *
 * A message is added in words of 8 bytes, little-endian. A state may be copied, so messages with the same start share that work.
 */
#ifndef KV_BASE_SIPHASH_H
#define KV_BASE_SIPHASH_H

#include "base/base.h"

struct siphash_key {
	uint64_t low, high;
};

/** Private. */
struct siphash {
	uint64_t v0, v1, v2, v3;
	uint64_t size;
};

static inline bool siphash_key_equal(struct siphash_key a, struct siphash_key b)
{
	return a.low == b.low && a.high == b.high;
}

static inline bool siphash_key_is_zero(struct siphash_key key) { return key.low == 0 && key.high == 0; }

static inline uint64_t siphash_rotate(uint64_t word, int bits) { return word << bits | word >> (64 - bits); }

static inline __attribute__((always_inline)) void siphash_round(struct siphash *s)
{
	s->v0 += s->v1;
	s->v1 = siphash_rotate(s->v1, 13) ^ s->v0;
	s->v0 = siphash_rotate(s->v0, 32);
	s->v2 += s->v3;
	s->v3 = siphash_rotate(s->v3, 16) ^ s->v2;

	s->v0 += s->v3;
	s->v3 = siphash_rotate(s->v3, 21) ^ s->v0;
	s->v2 += s->v1;
	s->v1 = siphash_rotate(s->v1, 17) ^ s->v2;
	s->v2 = siphash_rotate(s->v2, 32);
}

static inline struct siphash siphash_begin(struct siphash_key key)
{
	return (struct siphash){.v0 = key.low ^ UINT64_C(0x736f6d6570736575),
				.v1 = key.high ^ UINT64_C(0x646f72616e646f6d),
				.v2 = key.low ^ UINT64_C(0x6c7967656e657261),
				.v3 = key.high ^ UINT64_C(0x7465646279746573)};
}

static inline __attribute__((always_inline)) void siphash_add(struct siphash *s, uint64_t word)
{
	s->v3 ^= word;
	siphash_round(s);
	s->v0 ^= word;
	s->size += sizeof word;
}

static inline uint64_t siphash_end(struct siphash s)
{
	siphash_add(&s, s.size << 56);
	s.v2 ^= 0xff;
	siphash_round(&s);
	siphash_round(&s);
	siphash_round(&s);
	return s.v0 ^ s.v1 ^ s.v2 ^ s.v3;
}

#endif

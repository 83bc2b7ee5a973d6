/* SPDX-License-Identifier: Apache-2.0 */
/** XXH3 compiled for AVX2, which hashes long inputs more than twice as fast. For hash.c, on processors that have it. */
#ifndef KV_BASE_HASH_AVX2_H
#define KV_BASE_HASH_AVX2_H

#include "base/slice.h"

/** As hash64_two. */
uint64_t hash64_avx2(struct slice first, struct slice second);

#endif

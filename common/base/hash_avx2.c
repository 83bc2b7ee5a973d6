/* SPDX-License-Identifier: Apache-2.0 */
#include "base/hash_avx2.h"

#include "base/hash_xxh3.h"

uint64_t hash64_avx2(struct slice first, struct slice second) { return xxh3_two(first, second); }

/* SPDX-License-Identifier: Apache-2.0 */
/** Durations as people read and write them, the same in kvd and in kvctl. */
#ifndef KV_BASE_DURATION_H
#define KV_BASE_DURATION_H

#include "base/buf.h"
#include "base/types.h"

/** Appends US like "250 us", "1.5 s", "59m58s" or "2d03h". */
void duration_append_us(struct buf *out, usec_t us);

/** Reads digits and one of the units ms, s, m, h and d. False for anything else, and if the result overflows. */
MUST_USE bool duration_parse_ms(struct slice text, uint64_t *ret_ms);

#endif

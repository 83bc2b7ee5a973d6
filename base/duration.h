/* SPDX-License-Identifier: Apache-2.0 */
/** Durations as people read them, the same in kvd's messages and in kvctl's output. */
#ifndef KV_BASE_DURATION_H
#define KV_BASE_DURATION_H

#include "base/buf.h"
#include "base/types.h"

/** Appends US like "250 us", "1.5 s", "59m58s" or "2d03h". */
void duration_append_us(struct buf *out, usec_t us);

#endif

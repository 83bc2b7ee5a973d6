/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Delta encoding of a value against the one that it replaces, which is its base.
 *
 * A push or a pop changes a few bytes of a collection, and moves the others. The transaction's record need not repeat those, because
 * the locked key keeps its old value until it gets the new one. A delta names one stretch of the base, and holds the bytes before and
 * after it. Little-endian:
 *
 *   u64 XXH3 of the new value | u32 offset in the base | u32 bytes kept | u32 size of the head | head | tail
 *
 * Pure. Both functions append to OUT, and leave it unchanged if they return false.
 */
#ifndef KV_REPLICATION_MODEL_VALUE_DELTA_H
#define KV_REPLICATION_MODEL_VALUE_DELTA_H

#include "base/buf.h"

/** Encodes VALUE against BASE. False if it finds no delta that is smaller than VALUE. */
MUST_USE bool value_delta_make(struct slice base, struct slice value, struct buf *out);

/** Decodes the new value. False if DELTA is malformed, or if BASE lacks the bytes that it was made from. */
MUST_USE bool value_delta_apply(struct slice base, struct slice delta, struct buf *out);

#endif

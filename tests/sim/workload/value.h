/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The bytes that clients write, and what bytes that are read name. Each value carries its number, its key and its size, and all
 * its other bytes follow from the number: damage shows, and a value of several appends can be taken apart.
 */
#ifndef KV_SIM_VALUE_H
#define KV_SIM_VALUE_H

#include "collection/type.h"
#include "verify/history.h"

/** The only field of a hash that holds a counter. */
#define VALUE_COUNTER_FIELD "n"

/** Bytes of a key: "key-<n>". */
struct slice value_key(uint32_t key, char text[16]);

/** The partition, of PARTITIONS, that a key is in. */
uint16_t value_partition(uint32_t key, uint32_t partitions);

/** Bits of the partitions that the first KEY_COUNT keys are in; of the first 64 only. */
uint64_t value_partitions(uint32_t key_count, uint32_t partitions);

/** Size of the value NUMBER, at most SIZE_MAX_ bytes behind its head. */
uint32_t value_size(uint64_t number, uint32_t size_max);

/** Appends the SIZE bytes of value NUMBER. */
void value_write(uint64_t number, uint32_t key, uint32_t size, struct buf *out);

/** The same, as a collection if one of that size can hold it. Its type follows from NUMBER, and is returned. */
enum value_type value_write_typed(uint64_t number, uint32_t key, uint32_t size, struct buf *out);

/**
 * Names what BYTES of TYPE, read from KEY, hold: an integer, also in a hash, values one behind the other, or a collection.
 * CONTENT_FOREIGN if anything else, or if they were written with another type.
 */
uint64_t value_content(struct history *h, enum value_type type, struct slice bytes, uint32_t key);

/** Reads a decimal integer that is all of TEXT. */
bool value_number(struct slice text, int64_t *ret);

#endif

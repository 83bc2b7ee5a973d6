/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Bytes that travel in the order of a token's entries, and so take no room in it.
 *
 * The problem: a token with 170 keys is full. Its size and format are fixed by released libraries, which accept its entries in any order.
 *
 * The algorithm is a Lehmer code. The entries are sorted by version. Each place then takes one of the R entries that are left, and the next
 * floor(log2 R) bits say which. So 141 entries carry 92 bytes, and 170 carry 117. Any order decodes to something, so the bytes need a checksum.
 */
#ifndef KV_PROTO_SESSION_ORDER_H
#define KV_PROTO_SESSION_ORDER_H

#include "proto/session_token.h"

#define SESSION_ORDER_SIZE_MAX SESSION_ENTRIES_MAX /* an entry carries less than a byte */

/** How many bytes the order of COUNT entries can carry. */
size_t session_order_capacity(size_t count);

/** Sorts ENTRIES, lowest version first. */
void session_order_sort(struct session_entry *entries, size_t count);

/** Reorders ENTRIES, which are sorted and distinct, so that they carry BYTES and then zeros. BYTES must fit. */
void session_order_encode(struct session_entry *entries, size_t count, struct slice bytes);

/** Writes what ENTRIES carry to BYTES, and returns its size. */
size_t session_order_decode(const struct session_entry *entries, size_t count,
			    uint8_t bytes[SESSION_ORDER_SIZE_MAX]);

#endif

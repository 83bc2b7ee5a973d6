/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Cursors of SCANs that use the key index. The position of such a scan is a key, but Redis clients parse a cursor as a
 * number, some as a double. So the node remembers the key and hands out a random number below 2^53 for it.
 *
 * Each iteration has one slot, which holds its last two positions, so a call whose reply was lost can be repeated. A
 * new iteration takes the least recently used slot. A cursor that is not found is no error: cmd_scan.c then starts
 * again in storage order.
 *
 * One table for a node, because a pool of connections spreads an iteration over the shards. Any thread.
 */
#ifndef KV_SERVER_REDIS_CURSORS_H
#define KV_SERVER_REDIS_CURSORS_H

#include "base/buf.h"

struct resp_cursors;

struct resp_cursors *resp_cursors_new(void);
void resp_cursors_free(struct resp_cursors *cursors);

/** True for numbers of the kind that resp_cursors_save returns, on any node. */
bool resp_cursor_is_saved(uint64_t cursor);

/** Returns the cursor for KEY, reached from the cursor PREVIOUS or from 0. SCOPE identifies the bucket and the prefix. */
uint64_t resp_cursors_save(struct resp_cursors *cursors, uint64_t previous, uint64_t scope, struct slice key);

/** Appends the key of CURSOR to OUT. False if it is not known here, or belongs to another scope. */
MUST_USE bool resp_cursors_find(struct resp_cursors *cursors, uint64_t cursor, uint64_t scope, struct buf *out);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The core's names of rows as the engine's keys, and back. Pure functions; the layouts are storage/keyspace.h's.
 */
#ifndef KV_SERVER_DISKKEY_H
#define KV_SERVER_DISKKEY_H

#include "replication/core/step.h"
#include "storage/keyspace.h"
#include "storage/row_read.h"

enum store_table diskkey_table(enum disk_table table);

/** An encoded key is at most so much longer than the core's name of it. */
#define DISKKEY_PREFIX_MAX HINT_KEY_PREFIX_SIZE

/** Appends the encoded key. */
void diskkey_encode(struct buf *out, const struct disk_key *key);

/** Takes an engine key apart; ret->key borrows from BYTES. False if it is no key of that table. */
MUST_USE bool diskkey_decode(enum disk_table table, struct slice bytes, struct disk_key *ret);

/** First key of a scan and the first one behind its range (empty: the table's end). */
void diskkey_range(const struct disk_scan *scan, struct buf *ret_first, struct buf *ret_end);

/** Which rows of that range the scan returns. The caller releases the result's bytes. */
struct row_filter diskkey_filter(const struct disk_filter *f);

enum { DISKKEY_DROPS_MAX = 3, DISKKEY_DROP_SIZE_MAX = 64 };

/** The ranges that an ACT_DROP removes, each from its key up to its value. They point into BYTES, which was empty. Returns their number. */
uint32_t diskkey_drop(const struct action *drop, struct buf *bytes, struct store_op ret[DISKKEY_DROPS_MAX]);

#endif

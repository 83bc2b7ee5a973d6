/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of a replica. */
#ifndef KV_REPLICATION_REPLICA_REPLICA_LIMITS_H
#define KV_REPLICATION_REPLICA_REPLICA_LIMITS_H

#include "proto/limits.h"

#define BATCH_READ_KEYS_MAX    TXN_KEYS_MAX /* of a batch read */
#define BATCH_READ_SIZE_MAX    (1u << 20)   /* of a request or a reply, roughly */
#define BATCH_READ_OFFERS_SIZE (2u << 20)   /* from which it gets no further offers */
#define MEM_MAX                1024u        /* remembered overwritten copies a key */
#define MEM_AGE_US             (10 * USEC_PER_SEC)
#define MEM_CONSULTED_AGE_US   (60 * USEC_PER_SEC) /* while retries ask about the key */

#define OFFER_HEAD_SIZE_MAX                                                                                        \
	512u /* a longer head has a long lineage, and costs more to send than it is likely to save */
#define OFFER_CHECK_ONE_IN 256u /* offers that are compared with the disk */

/* The conflict ledger (docs/internals/eventual.md), of one shard's core. */
#define LEDGER_WINDOW_MS   1000u /* a write that follows another client's so closely has not seen it */
#define LEDGER_AGE_MS      (24u * 3600u * 1000u)
#define LEDGER_ENTRIES_MAX 1024u
#define LEDGER_BYTES_MAX   (16u << 20)
#define LEDGER_VALUE_MAX   (64u << 10) /* of a larger value only hash and size are kept */
#define LEDGER_SWEEP_ITEMS 32u         /* removed a tick */
#define LEDGER_LOAD_ITEMS  128u        /* a page at start */

/* Rescued eventual writes, a core. When the list is full, whatever needs another rescue is answered BUSY. */
#define RESCUE_ENTRIES_MAX 4096u
#define RESCUE_BYTES_MIN   (1u << 20) /* that it may hold even if the node is short of memory */
#define RESCUE_RUNNING_MAX 64u        /* being finished at one time; rows of a page at start */
#define RESCUE_RETRY_US    (100 * USEC_PER_MSEC)
#define RESCUE_ENDINGS     256u  /* groups of keys for which the last finished write is dated */
#define RESCUE_CELLS       4096u /* groups of leaves whose doubts are kept apart */

/* Limits of one shard's core. */
#define WRITE_BYTES_MIN    (256u << 10) /* that may wait for the disk even if the node is short of memory */
#define UNSYNCED_BYTES_MAX (16u << 20)  /* then writes without sync wait for the disk, too */
#define MEMORY_BYTES_MAX   (64u << 20)  /* remembered overwritten copies of all keys */
#define SLOTS_MAX          65536u       /* keys with volatile state */
#define SLOTS_MIN          2048u        /* that stay when the node is short of memory */
#define SLOT_SIZE_ESTIMATE 1024u        /* with its key and its record */
#define SLOT_VALUE_KEEP    1024u        /* bytes of a value kept in memory beside a promise or memory */
#define SLOT_VALUES_SHARE  4u           /* larger ones are kept within this part of the record cache's size */
#define SLOT_QUEUE_MAX     1024u        /* requests waiting for one key's disk read */
#define SLOT_SPARES_MAX    1024u        /* memory of slots that went, kept for the next */
#define ANSWER_SPARES_MAX  2048u        /* and of answers that waited for the disk */

_Static_assert(LEDGER_VALUE_MAX + KEY_SIZE_MAX < LEDGER_BYTES_MAX / 2, "one entry does not push out all others");

#endif

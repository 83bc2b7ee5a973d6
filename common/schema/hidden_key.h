/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The formats of the keys that no scan, watch or count shows: staging keys, deletion lists (replication/model/deletion_list.h) and
 * transaction records. Pages are in collection/page_key.h. stored.h tells them apart.
 *
 * A collection that is too large for one write is loaded under a staging key, and then renamed, so that it appears whole or not at
 * all. The name begins like the real one, so the same grants cover it. It has a TTL, so an interrupted load leaves nothing.
 *
 *   the start of the key | STAGING_KEY_INFIX | 16 characters that are unique to the attempt
 */
#ifndef KV_SCHEMA_HIDDEN_KEY_H
#define KV_SCHEMA_HIDDEN_KEY_H

#include "base/bytes.h"
#include "collection/page_key.h"

#define STAGING_KEY_INFIX "\xff\xffkvd.load:"

enum { STAGING_KEY_INFIX_SIZE = sizeof STAGING_KEY_INFIX - 1, STAGING_KEY_TAIL_SIZE = STAGING_KEY_INFIX_SIZE + 16 };

/* Bytes by which a command on a staging key may exceed limits.value_size: a load spells out the ID or score of an item. */
#define STAGING_SLACK_SIZE 1024u

/* These end like staging keys. */
#define DELETION_HEAD_PREFIX  "\xff\xff{kvd.del}"
#define DELETION_CHUNK_PREFIX "\xff\xff(kvd.del)"

enum {
	DELETION_PREFIX_SIZE = sizeof DELETION_HEAD_PREFIX - 1,
	DELETION_KEY_SIZE = DELETION_PREFIX_SIZE + 18 + STAGING_KEY_TAIL_SIZE
};

#define TXN_RECORD_PREFIX "\xffkvd.txn"

enum { TXN_RECORD_PREFIX_SIZE = sizeof TXN_RECORD_PREFIX - 1, TXN_RECORD_KEY_SIZE = 24 };

/** Transaction records are the keys of this bucket that begin with a reserved prefix. */
#define TXN_BUCKET UINT32_MAX

/** The key of the record of the transaction whose request ID is CLIENT and SEQ, written into BYTES. */
static inline struct slice txn_record_key_of(uint64_t client, uint64_t seq, uint8_t bytes[TXN_RECORD_KEY_SIZE])
{
	memcpy(bytes, TXN_RECORD_PREFIX, TXN_RECORD_PREFIX_SIZE);
	store_le64(bytes + TXN_RECORD_PREFIX_SIZE, client);
	store_le64(bytes + TXN_RECORD_PREFIX_SIZE + sizeof client, seq);
	return slice_of(bytes, TXN_RECORD_KEY_SIZE);
}

static inline bool txn_record_is(uint32_t bucket, struct slice key)
{
	return bucket == TXN_BUCKET && key.size == TXN_RECORD_KEY_SIZE &&
	       memcmp(key.data, TXN_RECORD_PREFIX, TXN_RECORD_PREFIX_SIZE) == 0;
}

#endif

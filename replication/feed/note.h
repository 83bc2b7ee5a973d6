/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A note says that a replica stored a new version of a key. It has no value, and the version may never take effect.
 * The bytes are the same in a journal's row and in a FEED reply, little-endian:
 *
 *   stamp u64 | version 16 | flags u8 | key size u16 | key
 *
 * In the journal of all buckets, the key begins with its bucket as a u32.
 */
#ifndef KV_REPLICATION_FEED_NOTE_H
#define KV_REPLICATION_FEED_NOTE_H

#include "base/bytes.h"
#include "replication/model/version.h"

enum { NOTE_HEAD_SIZE = 27, NOTE_BUCKET_SIZE = 4 };
enum {
	NOTE_DELETED = 1,
	NOTE_EXPIRED = 2,
	NOTE_WAS_ABSENT = 4, /* with NOTE_DELETED: this replica had no value. It may have missed one */
};

struct note {
	hlc_t stamp; /* its position in the journal */
	struct version version;
	uint8_t flags;
	struct slice key;
};

static inline size_t note_size(const struct note *n) { return NOTE_HEAD_SIZE + n->key.size; }

/** Writes note_size bytes. */
static inline void note_put(uint8_t *at, const struct note *n)
{
	store_le64(at, n->stamp);
	store_le64(at + 8, n->version.hlc);
	store_le64(at + 16, n->version.id);
	at[24] = n->flags;
	store_le16(at + 25, (uint16_t)n->key.size);
	memcpy(at + NOTE_HEAD_SIZE, n->key.data, n->key.size);
}

/** Takes the next note, whose key points into the input. False at the end, and with in->failed if it is malformed. */
MUST_USE static inline bool note_take(struct reader *in, struct note *ret)
{
	if (in->rest.size == 0)
		return false;
	ret->stamp = reader_le64(in);
	ret->version.hlc = reader_le64(in);
	ret->version.id = reader_le64(in);
	ret->flags = reader_u8(in);
	size_t size = reader_le16(in);
	ret->key = slice_of(reader_take(in, size), size);
	in->failed |= size == 0 || size > NOTE_BUCKET_SIZE + KEY_SIZE_MAX || ret->stamp == 0;
	return !in->failed;
}

/** The key that NOTED, from the journal of BUCKET, stands for, and its own bucket. Empty if NOTED is too short. */
static inline struct slice note_key(uint64_t bucket, struct slice noted, uint32_t *ret_bucket)
{
	struct reader in = reader_of(noted);
	uint32_t own = bucket == FEED_ALL_BUCKETS ? reader_le32(&in) : (uint32_t)bucket;
	if (ret_bucket)
		*ret_bucket = own;
	return in.failed ? slice_of(NULL, 0) : in.rest;
}

static inline bool key_has_prefix(struct slice key, struct slice prefix)
{
	return key.size >= prefix.size && slice_equal(slice_of(key.data, prefix.size), prefix);
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/** Signed sums of bytes, one for each of a few buckets. A zeroed tally is empty. It has one owner, who releases it. */
#ifndef KV_REPLICATION_MODEL_TALLY_H
#define KV_REPLICATION_MODEL_TALLY_H

#include "base/buf.h"
#include "base/bytes.h"

enum { TALLY_ENTRY_SIZE = 12 }; /* bucket u32 and bytes i64, little-endian, which is also how they are stored */

struct tally {
	struct buf entries;
};

static inline uint8_t *tally_find(const struct tally *t, uint32_t bucket)
{
	for (size_t at = 0; at < t->entries.size; at += TALLY_ENTRY_SIZE) {
		if (load_le32(t->entries.data + at) == bucket)
			return t->entries.data + at + sizeof bucket;
	}
	return NULL;
}

static inline int64_t tally_get(const struct tally *t, uint32_t bucket)
{
	const uint8_t *sum = tally_find(t, bucket);
	return sum ? (int64_t)load_le64(sum) : 0;
}

static inline void tally_add(struct tally *t, uint32_t bucket, int64_t bytes)
{
	uint8_t *sum = tally_find(t, bucket);
	if (sum) {
		store_le64(sum, load_le64(sum) + (uint64_t)bytes);
	} else if (bytes != 0) {
		buf_append_le32(&t->entries, bucket);
		buf_append_le64(&t->entries, (uint64_t)bytes);
	}
}

/** Adds the ENTRIES of another tally, times SIGN. */
static inline void tally_add_all(struct tally *t, struct slice entries, int sign)
{
	KV_ASSERT(entries.size % TALLY_ENTRY_SIZE == 0);
	for (struct reader in = reader_of(entries); in.rest.size > 0;) {
		uint32_t bucket = reader_le32(&in);
		tally_add(t, bucket, (int64_t)((uint64_t)sign * reader_le64(&in)));
	}
}

static inline void tally_release(struct tally *t) { buf_release(&t->entries); }

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A record's bytes on disk, and copies of records that own their memory.
 *
 * Layout, little-endian; a field in brackets is there if its flag is set:
 *
 *    0  u8   format: 1 for a string or a deletion, 2 for a collection (feature level 4); of any type, 3 with the times
 *            of its life (life.h), and 4 with landing marks too (feature level 8)
 *    1  u8   flags: 1 weak, 2 tombstone, 4 written by a strong operation, 8 org, 16 result, 32 lin_floor,
 *            64 expires, 128 fence
 *    2  u8   lineage entries, at most LIN_MAX
 *    3  u8   low 4 bits: enum record_intent, 0 below feature level 3; high 4 bits: enum value_type
 *    4  u32  low 32 bits of XXH3 over all bytes but these four
 *    8  u64  ver.hlc     16 u64 ver.id
 *   24  u64  rid.client  32 u64 rid.seq
 *   40  u64  XXH3 of the value
 *   [16 org: the value's attempt where it is not ver] [8 result] [16 lin_floor] [8 expires_ms] [8 fence]
 *   formats 3 and 4: 8 born, 8 set, 8 deleted, 8 begun. Format 4: 8 size of the marks, then marks of 16
 *   lineage entries of 40: ver 16, rid 16, result 8
 *   value: the rest
 */
#ifndef KV_REPLICATION_RECORD_H
#define KV_REPLICATION_RECORD_H

#include "base/blob.h"
#include "base/buf.h"
#include "collection/field_expiry.h"
#include "replication/model/version.h"

#define RECORD_FORMAT       1u
#define RECORD_FORMAT_TYPED 2u
#define RECORD_FORMAT_LIFE  3u
#define RECORD_FORMAT_MARKS 4u
#define RECORD_HEADER_SIZE  48u

/** Encodes R into a new blob; NULL when out of memory. The value must be there unless it is a tombstone. */
MUST_USE struct blob *record_encode(const struct record *r);

/** The same in the memory of OLD, where blob_renew can do that; takes the caller's reference to it. */
MUST_USE struct blob *record_encode_over(const struct record *r, struct blob *old);

/**
 * Reads a record out of BYTES, whose data must be 8-aligned (a blob's is). RET points into BYTES.
 * KV_CORRUPT if the bytes are no record or do not match their checksum.
 */
enum kv_status record_decode(struct slice bytes, struct record *ret);

/** What a core says that stops because of a stored record. */
#define RECORD_CORRUPT_TEXT "a stored record does not match its checksum; replace this node"

/** Size of record_encode's bytes, also where R's value is not at hand. */
size_t record_size(const struct record *r);

/** Size of the value in BYTES, which record_encode made. */
uint32_t record_value_size(struct slice bytes);

/** A new blob with all of RECORD, which record_encode made, but the value of VALUE_SIZE bytes at its end. */
struct blob *record_head(const struct blob *record, uint32_t value_size);

/** The type of the record that begins with HEAD, which has at least RECORD_HEADER_SIZE bytes. */
static inline enum value_type record_head_type(struct slice head) { return (enum value_type)(head.data[3] >> 4); }

/** Makes HEAD, the SIZE bytes before the value of an unlocked record, a valid record with an empty value. */
void record_seal_head(uint8_t *head, size_t size);

/**
 * Reads BYTES that were read or made here before, so that no checksum is asked for. They lack LEFT_OUT bytes of value at their end;
 * RET has none then. It points into BYTES.
 */
void record_reread(struct slice bytes, uint32_t left_out, struct record *ret);

/** True if record_reread can read HEAD, which is untrusted and 8-aligned, as a record that lacks its whole value of VALUE_SIZE. */
bool record_is_head(struct slice head, uint32_t value_size);

/** As record_decode, for bytes at any address; lineage and value of RET are left out. */
enum kv_status record_peek(struct slice bytes, struct record *ret);

/** True if BYTES match a record's checksum, but have a format or a type that only a later release writes. */
bool record_is_of_later_format(struct slice bytes);

/** A record that owns its lineage and value. Zero-initialised is "absent". */
struct record_copy {
	struct record rec;   /* lin and value point into the members below */
	struct lineage *lin; /* private: the lineage, then the landing marks; NULL without either */
	struct blob *value;  /* read-only: what rec.value lies in; NULL if there is none */
};

/**
 * Replaces the copy by SRC; false when out of memory (the copy is then absent). A value that lies in VALUE_IN, which may be NULL, stays
 * there, and the copy keeps that blob.
 */
MUST_USE bool record_copy_set(struct record_copy *copy, const struct record *src, struct blob *value_in);
void record_copy_release(struct record_copy *copy);

/**
 * Lineage of a record that a ballot writes on top of BASE: base's own attempt, then its lineage, newest first, without
 * what is older than LIN_AGE_MS before NOW or beyond LIN_MAX; what is left out raises lin_floor. Of each lane only the last
 * request is kept, that of RET (whose rid is set) included, but for base's own attempt, the oldest entry and one each LIN_ANCHOR_MS:
 * nobody asks for an earlier request without hearing that it is over. Fills lin, lin_count and lin_floor of RET; ret->lin is set to ENTRIES. An absent base gives
 * an empty lineage.
 */
void record_lineage(const struct record *base, hlc_t now, struct lineage entries[LIN_MAX], struct record *ret);

/** The same, where ENTRIES begins with COUNT writes that the ballot combined before RET's own. These all stay. */
void record_lineage_after(const struct record *base, hlc_t now, struct lineage entries[LIN_MAX], uint32_t count,
			  struct record *ret);

/** How many entries at the start of R's lineage were combined in R's ballot: their versions lead up to R's without a gap. */
uint32_t record_combined_count(const struct record *r);

/** Drops all but the KEPT newest ancestors, raising lin_floor. */
void record_lineage_shorten(struct record *r, uint32_t kept);

/** True if VER is the record's own version or in its lineage. */
bool record_has_ancestor(const struct record *r, struct version ver);

/**
 * True if R is an unlocked hash with fields that expire. Only its value says when, and whether it has lapsed
 * (collection/field_expiry.h). So a replica never keeps such a record without its value, and sends that unasked when the end is near.
 */
static inline bool record_has_field_expiry(const struct record *r)
{
	return !r->intent && coll_has_expiry(r->type, r->value);
}

/** The same, locked or not, for BYTES which record_encode made. */
bool record_bytes_have_field_expiry(struct slice bytes);

/** When the first of those fields expires; 0 if there is none. */
static inline uint64_t record_field_expiry_ms(const struct record *r)
{
	return record_has_field_expiry(r) ? coll_first_expiry_ms(r->type, r->value) : 0;
}

/** R's `expires_ms`, or the time at which it has lapsed, if that is earlier and no later than NOW. */
static inline uint64_t record_expiry_ms(const struct record *r, hlc_t now)
{
	uint64_t lapse_ms = record_has_field_expiry(r) ? coll_lapse_ms(r->type, r->value, hlc_ms(now)) : 0;
	return lapse_ms != 0 && (r->expires_ms == 0 || lapse_ms < r->expires_ms) ? lapse_ms : r->expires_ms;
}

/** True if the record's own time to live has ended at NOW on the cluster's clock. */
static inline bool record_ttl_has_ended(const struct record *r, hlc_t now)
{
	return r->expires_ms != 0 && hlc_from_ms(r->expires_ms) <= now;
}

/** True if R is a hash whose fields have all expired at NOW. */
static inline bool record_has_lapsed(const struct record *r, hlc_t now)
{
	return record_has_field_expiry(r) && coll_lapse_ms(r->type, r->value, hlc_ms(now)) != 0;
}

static inline bool record_expired(const struct record *r, hlc_t now)
{
	return record_ttl_has_ended(r, now) || record_has_lapsed(r, now);
}

/** True if a reader at NOW sees no value: absent, deleted or expired. */
static inline bool record_hidden(const struct record *r, hlc_t now)
{
	return version_is_none(r->ver) || r->tombstone || record_expired(r, now);
}

#endif

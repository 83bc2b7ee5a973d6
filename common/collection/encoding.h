/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A collection as one plain value: sorted, and readable in place. Large ones have pages (page.h).
 *
 *   u8   format: 1, or 4 for a hash in which a field expires
 *   u32  number of items, at least 1 (little-endian): an empty collection is a deleted key
 *   the items, without gaps
 *
 *   type        item                      order
 *   hash        sized field, sized value  by field; no field twice
 *   set         sized member              by member; no member twice
 *   sorted set  sized member, f64 score   by score, then member; no member twice; no NaN
 *   list        sized element             head first
 *   stream      sized ID, sized fields    by ID; see stream.h
 *
 * Sized bytes follow their length, an unsigned LEB128 number in its shortest form. Members compare as slice_compare does.
 * A field that expires follows the bytes 80 00, with which no length begins, and its time as such a number (field_expiry.h).
 * The type is not in the value: the record has it. All functions are pure, and none reads outside the bytes that it is given.
 */
#ifndef KV_COLLECTION_ENCODING_H
#define KV_COLLECTION_ENCODING_H

#include "base/buf.h"
#include "base/bytes.h"
#include "collection/type.h"

enum { COLL_FORMAT = 1, COLL_FORMAT_EXPIRING = 4, COLL_HEADER_SIZE = 5 };
enum { COLL_EXPIRY_MARK = 0x80, COLL_EXPIRY_MARK_SIZE = 2 };

/** The slices are borrowed. */
struct coll_item {
	struct slice member; /* a field, member or element */
	struct slice value;  /* only in a hash or a stream */
	double score;        /* only in a sorted set */
	uint64_t expires_ms; /* only in a hash: since 1970, below 2^63. 0: never */
};

static inline bool coll_item_has_expired(const struct coll_item *item, uint64_t now_ms)
{
	return item->expires_ms != 0 && item->expires_ms <= now_ms;
}

static inline bool coll_format_is_plain(enum value_type type, uint8_t format)
{
	return format == COLL_FORMAT || (format == COLL_FORMAT_EXPIRING && type == VALUE_HASH);
}

/** Reads the items of a value in their stored order. The value must outlive it. */
struct coll_iter {
	enum value_type type;
	uint32_t left;    /* read-only: items that the header still promises */
	struct reader in; /* read-only: `failed` is set once the value has proved malformed */
};

/** TYPE is not VALUE_STRING. */
struct coll_iter coll_iter_of(enum value_type type, struct slice value);

/** False at the end, and at the first item that is cut short. */
MUST_USE bool coll_iter_next(struct coll_iter *it, struct coll_item *ret);

/** Why the untrusted VALUE is not a collection of TYPE (static storage), or NULL. Takes O(n log n) for a sorted set. */
const char *coll_flaw(enum value_type type, struct slice value);

/** The stored order of two items of TYPE, which is not a list. <0, 0, >0. */
int coll_compare(enum value_type type, const struct coll_item *a, const struct coll_item *b);

/** The bytes that coll_append_item appends. */
size_t coll_item_size(enum value_type type, const struct coll_item *item);

/* For callers that keep the order themselves; others use builder.h. */
void coll_append_header(struct buf *out, uint32_t count);
void coll_append_item(struct buf *out, enum value_type type, const struct coll_item *item);

/** Appends ITEM to the value whose header is at the offset START of OUT, and gives that the format which ITEM needs. */
void coll_append_to_value(struct buf *out, size_t start, enum value_type type, const struct coll_item *item);

/* An unsigned LEB128 number below 2^63. */
void coll_append_number(struct buf *out, uint64_t number);
uint64_t coll_read_long_number(struct reader *in);

static inline uint64_t coll_read_number(struct reader *in)
{
	if (in->rest.size > 0 && in->rest.data[0] <= INT8_MAX)
		return reader_u8(in);
	if (in->rest.size > 1 && (int8_t)in->rest.data[1] > 0) {
		uint64_t low = reader_u8(in) & INT8_MAX;
		return low + reader_u8(in) * (uint64_t)(INT8_MAX + 1);
	}
	struct reader copy = *in; /* lets the caller keep IN in registers */
	uint64_t number = coll_read_long_number(&copy);
	*in = copy;
	return number;
}

static inline struct slice coll_read_sized(struct reader *in)
{
	uint64_t size = coll_read_number(in);
	const uint8_t *data = reader_take(in, size);
	return slice_of(data, in->failed ? 0 : size);
}

/** Reads one item from IN, which says whether that failed. */
static inline __attribute__((always_inline)) struct coll_item coll_read_item(struct reader *in,
									     enum value_type type)
{
	struct coll_item item = {0};
	if (type == VALUE_HASH && in->rest.size >= COLL_EXPIRY_MARK_SIZE &&
	    load_le16(in->rest.data) == COLL_EXPIRY_MARK) {
		reader_take(in, COLL_EXPIRY_MARK_SIZE);
		item.expires_ms = coll_read_number(in);
		in->failed |= item.expires_ms == 0;
	}
	item.member = coll_read_sized(in);
	if (value_type_has_values(type)) {
		item.value = coll_read_sized(in);
	} else if (type == VALUE_ZSET) {
		uint64_t bits = reader_le64(in);
		memcpy(&item.score, &bits, sizeof bits);
	}
	return item;
}

#endif

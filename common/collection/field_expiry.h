/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The fields of a hash that expire.
 *
 * The problem: a hash of a million fields has to count those that are alive, and find those that have expired, without reading the others.
 *
 * Each such field carries its time (encoding.h), so whatever copies items keeps it. A root also has an index: a second tree with the
 * names of those fields, ordered by time. The rank of the present in it is the number of expired fields, and the root's header has its ends.
 *
 * An expired field stays in the value until it is *reaped*, and commands pass over it. A hash whose fields have all expired has *lapsed*,
 * and counts as absent. The functions here answer for a stored value without its pages. They are pure, accept malformed bytes, and take
 * constant time unless VALUE is a plain hash with such fields.
 */
#ifndef KV_COLLECTION_FIELD_EXPIRY_H
#define KV_COLLECTION_FIELD_EXPIRY_H

#include "collection/page.h"

/** True if VALUE has one of the formats for such fields, which need FEATURE_FIELD_EXPIRY. */
static inline bool coll_has_expiry(enum value_type type, struct slice value)
{
	return type == VALUE_HASH && value.size > 0 &&
	       (value.data[0] == COLL_FORMAT_EXPIRING || value.data[0] == COLL_FORMAT_EXPIRING_ROOT);
}

/** What the index has of a field. */
static inline struct coll_item coll_expiry_entry(struct slice field, uint64_t expires_ms)
{
	return (struct coll_item){.member = field, .expires_ms = expires_ms};
}

/** The earliest expiry of a field; 0 if there is none. */
uint64_t coll_first_expiry_ms(enum value_type type, struct slice value);

/** When the last field expires, if all of them have by NOW_MS. Otherwise 0. */
uint64_t coll_lapse_ms(enum value_type type, struct slice value, uint64_t now_ms);

/**
 * Appends the plain HASH as a reader sees it at NOW_MS, or just before it lapsed: it was alive when it was read. Without KEEPS_TIMES the
 * result has the format that earlier releases know. False, and OUT is as it was, if that is HASH itself or HASH is malformed.
 */
MUST_USE bool coll_live_fields(struct slice hash, uint64_t now_ms, bool keeps_times, struct buf *out);

#endif

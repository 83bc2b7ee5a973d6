/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The META row in which a node stores a held write (replication/held/held.h). Its name is:
 *
 *   "held/" | partition u16 | leaf u16 | bucket u32 | key
 *
 * The numbers are big-endian, so these rows have the order of the data. A row's value is the record of an eventual write
 * (record.h), whose version is its origin. Rows are written from FEATURE_HELD on.
 *
 * From FEATURE_AVAILABLE on, the record may be that of a derived write: its `result` is 1, its `lin_floor` is the base, and its
 * version says when it was made. Derived writes that build on each other form a chain, which is one row. They share their base, their
 * version and their request ID, so their origins differ only in time. A chain that begins with a blind write has that as its base.
 *
 * With 2 added to `result` it is, or begins with, a blind write of a *shared* value: one with a TTL, such as a session, that the other side of a partition may
 * still use. `lin_floor` is that value's origin. A delete then wins on either side. Such a put yields to a delete that it has not seen,
 * and such a delete takes the time at which its node reaches a quorum again. It is then *dated*, which adds 4.
 */
#ifndef KV_REPLICATION_MODEL_HELD_ROW_H
#define KV_REPLICATION_MODEL_HELD_ROW_H

#include "replication/model/record.h"
#include "schema/stored.h"

struct held_row {
	uint16_t partition, leaf;
	uint32_t bucket;
	struct slice key;
};

/** Appends the name of ROW. */
void held_row_name(struct buf *out, const struct held_row *row);

/** False if NAME is not that of a held write. ret->key points into NAME. */
MUST_USE bool held_row_parse(struct slice name, struct held_row *ret);

/** The value of a row. Zeroed, there is none. */
struct held_write {
	struct record rec;
	bool derived;
	struct version base;   /* if derived: the origin that was read; none if the key had no record */
	struct version shared; /* the origin of the shared value; none if there is none */
	bool dated;
};

/** NULL when out of memory. */
MUST_USE struct blob *held_row_encode(const struct held_write *w);

/** False if VALUE, which must be 8-aligned, is damaged. RET points into it. */
MUST_USE bool held_row_decode(struct slice value, struct held_write *ret);

/** The same for a VALUE that was made or decoded here before. */
void held_row_reread(struct slice value, struct held_write *ret);

/** True if W has yet to take the time at which its node reaches a quorum. */
static inline bool held_write_is_undated(const struct held_write *w)
{
	return !version_is_none(w->shared) && w->rec.tombstone && !w->derived && !w->dated;
}

/** True if W is a blind write, or a chain that begins with one. */
static inline bool held_write_is_timed(const struct held_write *w)
{
	return !w->derived || version_equal(w->base, w->rec.ver);
}

/**
 * Bayou's dependency check: true if a key whose origin is FOUND has had no write since BASE, except from the chain of the write with
 * ORIGIN. A flush or an expiry is no write.
 */
bool held_base_stands(struct version base, struct version origin, struct version found);

/** This node's clock was found to be `ms` ahead, so the writes that it made in (since, until] are that much older than they seem. */
struct held_lead {
	uint64_t ms; /* 0: it was not */
	hlc_t since, until;
};

struct held_sum {
	uint64_t count;
	uint64_t bytes; /* of keys and records */
	hlc_t oldest;   /* none was made earlier. It is the least since the count was last 0 */
	struct held_lead lead;
};

enum { HELD_SUM_NAME_SIZE = sizeof META_PREFIX(META_HELD_SUM) - 1 + 2, HELD_SUM_SIZE_MAX = 48 };

/** The name of the summary of PARTITION, and its value, written into BYTES. */
struct slice held_sum_name(uint16_t partition, uint8_t bytes[HELD_SUM_NAME_SIZE]);
struct slice held_sum_encode(const struct held_sum *sum, uint8_t bytes[HELD_SUM_SIZE_MAX]);

/** False if VALUE is damaged. */
MUST_USE bool held_sum_decode(struct slice value, struct held_sum *ret);

/** True if W, which a node with LEAD holds, lands only while *RET_BASE stands (held_base_stands). That is always written. */
bool held_write_has_base(const struct held_write *w, const struct held_lead *lead, struct version *ret_base);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Derived writes: the rules of level available where held writes do not merge (merge.h). That is in buckets without strong
 * writes, and for the rows that feature level 7 has left.
 *
 * The problem: last-write-wins would let an HSET revive a session that was deleted elsewhere, and an increment of a stale 5 replace a
 * million. So a derived write keeps the origin that it read, its base, and lands only if the key has had no other write since. This is
 * Bayou's dependency check.
 *
 * A write that is derived from a value takes the origin just above that value's. So it also loses to the write of another holder that
 * lands after it. One that found no value has the time at which it was made. tests/model/derived.cc has the same rules.
 *
 * Derived writes that build on each other form a chain, which is one row. They share their base, their version and their request ID.
 * A chain that begins with a blind write has that as its base.
 *
 * Only rows of level 7 have *shared* values: those with a TTL, such as sessions, in a bucket with strong writes. A put of one yields to a delete
 * that it has not seen. A delete takes the time at which its node reaches a quorum again, and is then *dated*.
 *
 * The Redis port evaluates the command, and sends the result as a PUT or DEL with msg_local.derived. The functions here are pure.
 */
#ifndef KV_REPLICATION_MODEL_DERIVED_H
#define KV_REPLICATION_MODEL_DERIVED_H

#include "replication/model/held_row.h"

/** What a command has read of its key. */
struct derivation {
	bool has_read;
	bool found_value;
	bool found_held; /* it was shown the held write */
	bool is_blind;   /* its result would be the same without the read */
	struct version origin;
};

/** True if the key, whose held write is ROW, still shows what D has read. */
bool derivation_is_current(const struct derivation *d, const struct held_write *row);

/** The write that replaces ROW. REC is the result of the command as a blind write, and the result points into it. */
struct held_write derivation_make(const struct derivation *d, const struct held_write *row, struct record rec);

/** True if W has yet to take the time at which its node reaches a quorum. */
static inline bool held_write_is_undated(const struct held_write *w)
{
	return !version_is_none(w->shared) && w->rec.tombstone && !w->derived && !w->dated;
}

/** True if W is a blind write, or begins with one. */
static inline bool held_write_is_timed(const struct held_write *w)
{
	if (w->merges)
		return w->put != 0 || w->deleted != 0;
	return !w->derived || version_equal(w->base, w->rec.ver);
}

/** True if a key whose origin is FOUND has had no write since BASE, except from the chain with ORIGIN. A flush or an expiry is no write. */
bool held_base_stands(struct version base, struct version origin, struct version found);

/** The condition on which a write lands. On the wire, its fields are `has_expected`, `if_present` and `expected`. */
struct derived_condition {
	bool has_base;
	bool is_shared; /* an earlier put does not count as a write since the base */
	struct version base;
};

/** The condition of W, which a node with LEAD holds. A write from a clock that was ahead has its corrected time as its base. */
struct derived_condition derived_condition_of(const struct held_write *w, const struct held_lead *lead);

/**
 * True if REC loses to FOUND on condition C. A tombstone up to PURGED is as good as no record.
 *
 * A write also loses if its base is an attempt that the quorum lacks, and the quorum has cancelled or refused a request since. That may
 * have been the attempt's request, whose effect the landing would bring back.
 */
bool derived_conflicts(const struct derived_condition *c, const struct record *rec, const struct record *found,
		       hlc_t purged);

/**
 * The landing of a derived write whose base no quorum had stores the time of that base as its result. The base may be an attempt that only
 * the holder had accepted, and whose effect is now in the value. So no attempt up to the returned version can be proved dead. None if WRITE
 * is no such landing.
 */
static inline struct version derived_foreign_base(const struct lineage *write)
{
	if (!request_id_is_none(write->rid) || write->result == 0 || write->result >= write->ver.hlc)
		return VERSION_NONE;
	return (struct version){.hlc = write->result, .id = UINT64_MAX};
}

#endif

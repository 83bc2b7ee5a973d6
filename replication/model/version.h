/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The one order of everything: values, ballots and floors are versions and compare with each other.
 */
#ifndef KV_REPLICATION_VERSION_H
#define KV_REPLICATION_VERSION_H

#include "base/hash.h"
#include "proto/msg.h"
#include "proto/request_id.h"

#define VERSION_NONE        ((struct version){0, 0})
#define VERSION_LEAST       ((struct version){0, 1}) /* above "never written", below every real version */
#define VERSION_NODE_CLIENT 0xFFFFu                  /* node part of versions whose time a client fixed */

/** <0, 0, >0 as A is below, equal to, above B. */
static inline int version_compare(struct version a, struct version b)
{
	if (a.hlc != b.hlc)
		return a.hlc < b.hlc ? -1 : 1;
	if (a.id != b.id)
		return a.id < b.id ? -1 : 1;
	return 0;
}

static inline bool version_less(struct version a, struct version b) { return version_compare(a, b) < 0; }
static inline bool version_at_most(struct version a, struct version b) { return version_compare(a, b) <= 0; }
static inline bool version_equal(struct version a, struct version b) { return version_compare(a, b) == 0; }
static inline bool version_is_none(struct version v) { return v.hlc == 0 && v.id == 0; }
static inline struct version version_max(struct version a, struct version b) { return version_less(a, b) ? b : a; }

/** A coordinator's own version. */
static inline struct version version_of_node(hlc_t hlc, node_id node)
{
	return (struct version){.hlc = hlc, .id = (uint64_t)node << 48};
}

/** The coordinator that made V, or VERSION_NODE_CLIENT. */
static inline node_id version_node(struct version v) { return (node_id)(v.id >> 48); }

/** The version of an eventual write whose client fixed its time: the same for every retry of RID. */
static inline struct version version_of_request(hlc_t t0, struct request_id rid)
{
	uint64_t hash = hash64(slice_of(&rid, sizeof rid));
	return (struct version){.hlc = t0, .id = (uint64_t)VERSION_NODE_CLIENT << 48 | hash >> 16};
}

static inline bool version_is_of_request(struct version v) { return v.id >> 48 == VERSION_NODE_CLIENT; }

/** Above every version with the same or a lower hlc: a floor. */
static inline struct version version_floor(hlc_t hlc) { return (struct version){.hlc = hlc, .id = UINT64_MAX}; }

/** The origin of the tombstone that replaces an expired value of origin ORG. */
static inline struct version version_of_expiry(struct version org)
{
	return (struct version){.hlc = org.hlc, .id = org.id + (org.id < UINT64_MAX)};
}

/* These bits of an origin's ID count the flushes of a large collection since its last write. Only archives take them for changes. */
#define VERSION_FLUSH_STEP (UINT64_C(1) << 16)
#define VERSION_FLUSH_BITS (UINT32_MAX * VERSION_FLUSH_STEP)

/** The origin after a flush. It stays just above ORG, so that it displaces no held write. The origin of a request has no such bits. */
static inline struct version version_of_flush(struct version org)
{
	if (version_is_of_request(org))
		return version_of_expiry(version_of_expiry(org));
	return (struct version){.hlc = org.hlc, .id = org.id + VERSION_FLUSH_STEP};
}

/**
 * The origin after COUNT expired fields were reaped. It displaces no held write either, but watches and conditions see a change.
 * The count determines the value, so rival ballots give no two values the same origin. The ID stays apart from that of an expiry.
 */
static inline struct version version_of_reaping(struct version org, uint32_t count)
{
	return (struct version){.hlc = org.hlc, .id = org.id + MIN(2 * (uint64_t)count, UINT64_MAX - org.id)};
}

/** ORG as it was before any flush. */
static inline struct version version_of_write(struct version org)
{
	return (struct version){.hlc = org.hlc,
				.id = version_is_of_request(org) ? org.id : org.id & ~VERSION_FLUSH_BITS};
}

static inline bool version_same_write(struct version a, struct version b)
{
	return version_equal(version_of_write(a), version_of_write(b));
}

/** True if V has the ID of the origin ORG, or what flushes and an expiry make of that. */
static inline bool version_id_is_raised(struct version v, struct version org)
{
	return v.id >= org.id && version_node(v) == version_node(org) &&
	       (!version_is_of_request(org) || v.id - org.id < VERSION_FLUSH_STEP);
}

static inline bool request_id_is_none(struct request_id rid) { return rid.client == 0 && rid.seq == 0; }

static inline bool request_id_equal(struct request_id a, struct request_id b)
{
	return a.client == b.client && a.seq == b.seq;
}

/** True if A comes after B in the same lane, which has one owner: B is over for whoever sent it. */
static inline bool request_id_is_later(struct request_id a, struct request_id b)
{
	return a.client == b.client && (a.seq & b.seq & REQUEST_LANE) && a.seq > b.seq &&
	       request_id_tag(a) == request_id_tag(b);
}

#endif

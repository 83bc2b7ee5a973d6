/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The resources with a fixed maximum that fill up over time. A row here is a label of kvd_capacity_used and kvd_capacity_max, is covered
 * by the alert KvdNearLimit, and is a finding of kvctl doctor. server/shard/capacity_usage.c measures it. Pure.
 */
#ifndef KV_HEALTH_CAPACITY_H
#define KV_HEALTH_CAPACITY_H

#include "base/base.h"

enum capacity_kind {
	CAPACITY_MEMORY,
	CAPACITY_BUFFERS,
	CAPACITY_OPEN_FILES,
	CAPACITY_INODES,
	CAPACITY_BACKUPS,
	CAPACITY_NODES,
	CAPACITY_BUCKETS,
	CAPACITY_BUCKET_NUMBERS,
	CAPACITY_USERS,
	CAPACITY_ROLES,
	CAPACITY_GRANTS,
	CAPACITY_CATALOG,
	CAPACITY_COUNT,
};

struct capacity_about {
	const char *name;                       /* the label's value */
	const char *used_counter, *max_counter; /* in STATUS, which has them only near the limit */
	const char *noun;                       /* follows "9 of 10" */
	const char *advice;
	bool in_bytes;
	bool of_cluster; /* the same on all nodes */
};

/** Static storage. */
const struct capacity_about *capacity_about(enum capacity_kind kind);

/** A client's certificate or replaced password is reported when it has less time left. */
enum { CLIENT_CREDENTIAL_WARNING_S = 14 * 86400 };

/** Issuers renew a certificate when a half or a third of its lifetime is left, so it is not reported before its last fifth. */
enum { CERTIFICATE_LAST_PART = 5 };

static inline bool certificate_is_ending(uint64_t left_s, uint64_t lifetime_s)
{
	return left_s <= lifetime_s / CERTIFICATE_LAST_PART;
}

struct capacity {
	uint64_t used;
	uint64_t max; /* 0: not known, or there is none */
};

/** True from nine tenths of the maximum on. */
bool capacity_is_near_limit(struct capacity c);

#endif

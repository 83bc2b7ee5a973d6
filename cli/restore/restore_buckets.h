/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which bucket of this cluster gets the keys of each bucket of a source. Planning changes nothing.
 *
 * In a full restore, buckets keep their names and numbers, because programs may know either. A name or number that another bucket has
 * here stops the restore, with two exceptions for buckets that appear by themselves. The Redis port's bucket gives way while it is
 * empty, and that of kvctl verify is used as it is. A bucket whose number cannot be had gets one that is derived from it, so that a
 * repeated restore recognises the bucket.
 *
 * Database N of the Redis port is bucket N, or the bucket redis-dbN once that number was dropped. Either kind of restore keeps it reachable.
 *
 * Functions that return an exit code have reported their error.
 */
#ifndef KV_CLI_RESTORE_RESTORE_BUCKETS_H
#define KV_CLI_RESTORE_RESTORE_BUCKETS_H

#include <jansson.h>

#include "cli/ctl/ctl.h"

/** Numbers from here on belong to kvctl verify. */
#define RESTORE_VERIFY_FIRST 0xF0000000u

enum restore_bucket_step {
	RESTORE_BUCKET_USE,     /* it exists, or has no name */
	RESTORE_BUCKET_ADOPT,   /* name the number `to` */
	RESTORE_BUCKET_REPLACE, /* the same, after dropping the empty bucket of that name */
	RESTORE_BUCKET_SUCCEED, /* the same, after dropping the unused number of its database, as the source has */
	RESTORE_BUCKET_CREATE,  /* with any unused number */
};

struct restore_bucket {
	uint32_t from, to; /* its numbers in the source and here */
	const char *name;  /* here; NULL: none. Borrowed from the entries or the flags */
	uint32_t
		database; /* of the Redis port, if the source has dropped that number and uses this bucket instead; 0: none */
	bool named_in_source;
	bool renamed;                   /* --into gives it another name than it has in the source */
	struct kv_bucket_policy policy; /* in the source, where the level may be available */
	enum restore_bucket_step step;
	uint32_t replaced; /* the number that is dropped first; 0: none */
};

/** Zero-initialised before planning. Read-only. */
struct restore_buckets {
	struct restore_bucket *items; /* in the order of `from` */
	size_t count;
	size_t created; /* or would be, in a dry run */
	bool mirrors; /* may be set before planning: restore_buckets_finish also replaces and clears parts of policies */
	bool defers; /* limits wait for restore_buckets_finish */
};

/** Plans the named buckets among ENTRIES (restore_catalog.h). */
int restore_buckets_plan_all(struct restore_buckets *b, struct ctl *ctl, const json_t *entries);

/** For a cluster that is to become a standby of ENTRIES: refuses buckets that are in the way, or could get in the way later. */
int restore_buckets_check_standby(struct ctl *ctl, const json_t *entries);

/** Plans the one bucket of --bucket and --into. SAME_CLUSTER: the source is of this cluster, so a number means the same in both. */
int restore_buckets_plan_one(struct restore_buckets *b, struct ctl *ctl, const json_t *entries, bool same_cluster);

/** Carries out the plan. */
int restore_buckets_create(struct restore_buckets *b, struct ctl *ctl);

/** After the keys of a full restore: gives each bucket the parts of its policy that it lacks. */
int restore_buckets_finish(const struct restore_buckets *b, struct ctl *ctl);

/** Drops the buckets that a full restore made for those of the source whose numbers are in the array NUMBERS. */
int restore_buckets_drop(struct ctl *ctl, const json_t *numbers);

/** The bucket that has the number FROM in the source. NULL: it is not in the plan. */
const struct restore_bucket *restore_buckets_find(const struct restore_buckets *b, uint32_t from);

void restore_buckets_release(struct restore_buckets *b);

#endif

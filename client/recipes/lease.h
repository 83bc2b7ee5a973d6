/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A lease: a key with a time to live that one holder has at a time (decision 0030). The holder creates it if it is
 * absent, and renews, replaces or deletes it on condition that the version is still its own. The fencing token is the
 * clock part of the version that created it.
 *
 * The holder counts the time from before each request, less LEASE_GUARD_MS. A lease that has been lost stays lost,
 * whatever a late response says. A write in doubt is resolved by its request ID before the next one.
 *
 * While the lease is held, its own thread makes the requests. lease_remaining_ms is thread-safe; the other calls
 * belong to the owner. In a child of fork() a lease is lost, and releasing it leaves the parent's key alone.
 */
#ifndef KV_CLIENT_RECIPES_LEASE_H
#define KV_CLIENT_RECIPES_LEASE_H

#include <pthread.h>

#include "client/recipes/common.h"

struct lease {
	/* May be set after lease_init. See struct kv_lock_options and lease_hand_over. */
	void (*on_retry)(const struct kv_error *why, void *arg);
	void (*on_lost)(const struct kv_error *why, void *arg);
	void *arg;

	/* Read-only. */
	struct site site;
	struct buf key, value;
	uint64_t ttl_ms;
	struct kv_version first; /* the version that acquired it; hlc is the fencing token, and 0 if it has not */

	/* Private. */
	pid_t process;
	struct kv_version version;
	struct kv_write_id doubt; /* the last write, if `doubtful` */
	usec_t doubt_until_us;    /* what it gives if it was applied */
	bool doubtful;
	bool renewing; /* the thread was started and not joined */
	pthread_t thread;
	pthread_mutex_t mutex; /* guards the fields below */
	pthread_cond_t wake;
	usec_t until_us; /* on clock_boot_us */
	bool stopping, handed_over;
};

/** Copies KEY and VALUE; without memory for the latter, `value` stays empty. TTL_MS has passed recipe_ttl. */
void lease_init(struct lease *l, const struct site *site, struct kv_slice key, struct kv_slice value,
		uint64_t ttl_ms);

/**
 * Tries once to acquire the lease, and starts renewing it. KV_CONDITION_FAILED: the key exists, and RET_PRESENT has
 * its version and perhaps its value. The caller releases RET_PRESENT in any case.
 */
enum kv_status lease_try(struct lease *l, struct kv_item *ret_present, struct kv_error *err);

/** Lets on_lost run, which may free L. Call it once the application has the handle that on_lost would release. */
void lease_hand_over(struct lease *l);

/** 0: not held. */
uint64_t lease_remaining_ms(struct lease *l);

/**
 * Ends the lease by replacing its key with VALUE. KV_CONDITION_FAILED: the key is no longer this holder's, which is
 * also the result once an earlier call that was in doubt has been applied.
 */
enum kv_status lease_replace(struct lease *l, struct kv_slice value, uint64_t ttl_ms, struct kv_error *err);

/** Deletes the key if it is this holder's, and releases the memory. After an error the key expires by itself. */
enum kv_status lease_release(struct lease *l, struct kv_error *err);

/** What a handler or a step sees of its lease, and what it hands back. Its owner releases `result`. */
struct kv_attempt {
	struct lease *lease;
	struct lease *second_lease; /* that it needs too, or NULL */
	size_t result_size_max;
	struct buf result;
	char error[RECIPE_ERROR_SIZE_MAX + 1];
};

#endif

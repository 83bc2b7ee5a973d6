/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks writes with acks=any on a live cluster. They go on when a node has no quorum, so they have threads of their own.
 *
 * Each writer goes through one node. It makes a few numbered puts and deletes of a key that nobody else writes, and then leaves
 * that key, so that no later write hides a lost one. Three rules follow from the promise:
 *
 *   1. A read in the writer's session shows its last acknowledged write or a later one, also while that write is held.
 *   2. Strong reads never go back to an earlier write.
 *   3. When all nodes are up and hold nothing, the replicas have the last acknowledged write or a later one.
 *
 * Call everything from one thread.
 */
#ifndef KV_CLI_VERIFY_ANY_H
#define KV_CLI_VERIFY_ANY_H

#include "cli/verify/verify_load.h"

#define VERIFY_ANY_WRITERS_MAX 5u

struct verify_any_key;

struct verify_any_writer {
	struct verify_any *all;
	uint32_t index; /* of its client in the load */
	pthread_t thread;
	struct rng rng;
	struct verify_any_key *keys;
	uint32_t key_count;
	struct verdict verdict;
};

struct verify_any {
	/* Set by the caller. */
	const struct verify_load *load;
	uint32_t buckets[2]; /* the keys alternate between them */

	_Atomic uint64_t done, held, failed; /* read-only: writes; the held ones are among the done */

	/* Private. */
	_Atomic bool stop;
	uint32_t writer_count;
	struct verify_any_writer writers[VERIFY_ANY_WRITERS_MAX];
};

void verify_any_start(struct verify_any *a, uint64_t seed);

/** This and the following calls accept an A that was never started. */
void verify_any_stop(struct verify_any *a);

/**
 * Waits up to WAIT_MS for the writes to land, or until STOPS, and fills V on a violation. KV_UNAVAILABLE: a write is missing that a
 * node may still hold.
 */
enum kv_status verify_any_check(struct verify_any *a, unsigned wait_ms, bool (*stops)(void), struct verdict *v,
				struct kv_error *err);

/** Deletes all keys. Stops at the first error. */
enum kv_status verify_any_clean(struct verify_any *a, struct kv_error *err);

void verify_any_release(struct verify_any *a);

#endif

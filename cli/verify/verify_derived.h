/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks the level available on a live cluster: Redis commands that read before they write, on nodes that may have no quorum.
 *
 * Each writer goes through the Redis port of one node. Time is cut into rounds, and all writers share the two keys of each recent
 * round. They append unique tokens to its log, at level available and strongly. They touch and rewrite its session at level
 * available, until one of them deletes it strongly. Each also appends once to a key of its own. When the writes have landed:
 *
 *   1. A write that met no other has landed: each writer's own keys exist.
 *   2. A derived write replaces none that it has not seen: a log has every token that a quorum acknowledged or a strong read
 *      showed, and a deleted session is absent.
 *   3. Every other acknowledged token is in its log or in the conflict ledger, unless a ledger may have lost entries.
 *   4. No log has a token twice.
 *
 * Call everything from one thread.
 */
#ifndef KV_CLI_VERIFY_DERIVED_H
#define KV_CLI_VERIFY_DERIVED_H

#include "cli/ctl/ctl.h"
#include "cli/load/redis_url.h"
#include "cli/verify/verify_any.h"

struct verify_round;

struct verify_derived_writer {
	struct verify_derived *all;
	uint32_t index; /* of its client in the load */
	struct redis_url url;
	pthread_t thread;
	struct rng rng;
	struct error failure; /* the last one on the Redis port */
};

struct verify_derived {
	/* Set by the caller. */
	const struct verify_load *load;
	uint32_t bucket; /* VERIFY_TXN_BUCKET */

	_Atomic uint64_t done; /* read-only: commands that were acknowledged */
	uint64_t conflicts;    /* read-only: acknowledged tokens that did not land */
	uint32_t writer_count; /* read-only */
	struct verify_derived_writer writers[VERIFY_ANY_WRITERS_MAX];

	/* Private. */
	_Atomic bool stop;
	bool started;
	usec_t start_us;
	pthread_mutex_t lock; /* of the rounds, while the writers run */
	struct verify_round *rounds;
	uint32_t round_count;
};

/**
 * Prepares a writer for each client of the load whose node responds and has a Redis port, with the login and the TLS files of CTL.
 * There may be none. KV_REFUSED: the password would travel in clear text.
 */
MUST_USE enum kv_status verify_derived_open(struct verify_derived *d, const struct ctl *ctl, struct error *err);

void verify_derived_start(struct verify_derived *d, uint64_t seed);

/** This and the following calls accept a D that was never started. */
void verify_derived_stop(struct verify_derived *d);

/** Works like verify_any_check. */
MUST_USE enum kv_status verify_derived_check(struct verify_derived *d, unsigned wait_ms, bool (*stops)(void),
					     struct verdict *v, struct kv_error *err);

/** Deletes all keys. Stops at the first error. */
MUST_USE enum kv_status verify_derived_clean(struct verify_derived *d, struct kv_error *err);

void verify_derived_release(struct verify_derived *d);

#endif

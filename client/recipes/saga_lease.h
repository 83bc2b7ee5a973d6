/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What keeps the workers of one saga apart (decision 0170).
 *
 * The problem: the lease must be in the partition of the saga's record, but workers of 0.11.0 know only the one under the plain name,
 * which may have no quorum while the record has one.
 *
 * So a worker takes both leases. It can do without the plain one if the record was last written by this release, or has never been
 * claimed, because no worker of 0.11.0 is then in a step. It *bars* the record (saga_record.h) for as long as it runs steps without that
 * lease, so that none of them can claim the saga. One thread.
 */
#ifndef KV_CLIENT_RECIPES_SAGA_LEASE_H
#define KV_CLIENT_RECIPES_SAGA_LEASE_H

#include "client/recipes/lease.h"
#include "client/recipes/saga_record.h"

struct saga_lease {
	struct lease near; /* read-only; it gives the fencing token */

	/* Private. */
	struct lease plain;
	bool has_two_names;
	struct kv_error plain_error; /* why that lease is lacking */
};

/** Tries once to acquire the lease of SAGA. KV_CONDITION_FAILED: another worker has it. Release L in any case. */
enum kv_status saga_lease_try(struct saga_lease *l, const struct site *site, const struct kv_saga *saga,
			      uint64_t ttl_ms, struct kv_error *err);

/** KV_OK if L may claim SAGA, which was read after L was acquired. Otherwise the error of the plain lease. */
enum kv_status saga_lease_may_claim(const struct saga_lease *l, const struct kv_saga *saga, struct kv_error *err);

/** True if the record must be barred before the next step. */
bool saga_lease_needs_bar(struct saga_lease *l);

/** A step of SAGA, as this worker has stored it, under the leases that protect it. */
struct kv_attempt saga_lease_attempt(struct saga_lease *l, const struct kv_saga *saga);

void saga_lease_release(struct saga_lease *l);

/** Sets the worker of the decoded SAGA to the holder of its lease. */
enum kv_status saga_lease_find_worker(const struct site *site, struct kv_saga *saga, struct kv_error *err);

#endif

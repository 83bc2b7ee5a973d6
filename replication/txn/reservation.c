/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/reservation.h"

#include "replication/bucket/quota.h"

/** True if KEY is the first of STEPS in a bucket with a quota. */
static bool reservations(const struct node_core *core, const struct steps *steps, const struct step_key *key)
{
	if (!quota_is_set(core, key->bucket))
		return false;
	/* Backwards, each key is passed once for each bucket. */
	for (const struct step_key *k = key; k != steps->keys; k--) {
		if (k[-1].bucket == key->bucket)
			return false;
	}
	return true;
}

static int64_t growth_of(const struct steps *steps, uint32_t bucket)
{
	int64_t bytes = 0;
	for (const struct step_key *k = steps->keys; k != steps->keys + steps->key_count; k++) {
		if (k->bucket == bucket && k->now.written && !k->shrinks)
			bytes += (int64_t)(k->now.exists ? k->key->size + blob_slice(k->now.value).size : 0) -
				 k->found_bytes;
	}
	return bytes;
}

bool txn_reserve(struct node_core *core, struct steps *steps)
{
	for (uint32_t i = 0; core->hooks.reserve && i < steps->key_count; i++) {
		struct step_key *k = &steps->keys[i];
		if (!steps->upkeep && reservations(core, steps, k) &&
		    !quota_reserve(core, k->bucket, growth_of(steps, k->bucket), &k->reserved))
			return false;
	}
	return true;
}

void txn_unreserve(struct node_core *core, struct steps *steps, bool committed)
{
	for (uint32_t i = 0; core->hooks.reserve && i < steps->key_count; i++) {
		struct step_key *k = &steps->keys[i];
		if (!reservations(core, steps, k))
			continue;
		bool returned = quota_reserve(core, k->bucket, 0, &k->reserved);
		KV_ASSERT(returned);
		if (committed)
			quota_committed(core, k->bucket, growth_of(steps, k->bucket));
	}
}

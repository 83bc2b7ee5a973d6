/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/lock_plan.h"

#include "replication/txn/batch_read.h"

static bool validation_pays(const struct node_core *core, const struct txn *txn, uint32_t spared)
{
	/* Between regions, the round trip would cost more than the locks. */
	if (distance_span_us(core) > 0)
		return false;

	return spared >= TXN_CHECKED_KEYS_MIN || (txn->wishes & WISH_VALIDATED);
}

bool lock_plan_spares(const struct txn *txn, const struct step_key *key)
{
	/* One that only reads takes locks because some of its keys kept changing. */
	return txn->writes ? key->is_checked : key->is_quiet;
}

bool lock_plan_validates(struct node_core *core, const struct txn *txn)
{
	uint32_t spared = 0;
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		if (lock_plan_spares(txn, &txn->steps.keys[i]))
			spared++;
	}
	if (spared == 0)
		return false;

	if (!validation_pays(core, txn, spared) && !BUGGIFY(core, txn_validates))
		return false;

	return batch_read_is_promising(core, txn);
}

static bool is_divisible(const struct node_core *core, const struct txn *lone)
{
	if (!lone || !(lone->wishes & WISH_DIVIDED))
		return false;

	/* An earlier try may still commit, so a refusal would leave the sender in doubt. */
	if (lone->retry)
		return false;

	/* Between regions, a round trip for each step takes longer than storing its value. */
	return distance_span_us(core) == 0;
}

uint32_t lock_plan_value_max(struct node_core *core, const struct steps *keys, const struct txn *lone)
{
	KV_ASSERT(keys->key_count > 0);

	/* A flush or a sweep has chosen its keys by their size. */
	if (keys->upkeep)
		return 0;

	if (BUGGIFY(core, txn_values_large))
		return 1;

	uint32_t share = TXN_LOCKED_SIZE / keys->key_count;
	if (is_divisible(core, lone))
		share = BUGGIFY(core, txn_divides) ? 1 : MIN(share, TXN_DIVIDED_SIZE);

	return share < core->config.value_size_max ? share : 0;
}

static uint64_t declined_size(const struct steps *keys, bool only_wanted)
{
	uint64_t size = 0;

	for (const struct step_key *k = keys->keys; k != keys->keys + keys->key_count; k++) {
		if (k->has_declined && (k->wants_value || !only_wanted))
			size += k->large_size;
	}
	return size;
}

/** What the steps would store of the declined values if they ran one by one. Steps in a row on one key would still share a write. */
static uint64_t size_stored_apart(const struct steps *steps)
{
	uint64_t size = 0;
	const struct step_key *counted = NULL;

	for (const struct step *s = steps->items; s != steps->items + steps->count; s++) {
		if (s->key == counted)
			continue;
		counted = NULL;

		enum update_action action = s->fields.update.action;
		bool keeps_value = action != UPDATE_SET && action != UPDATE_DELETE;
		if (s->key->has_declined && s->fields.kind == STEP_UPDATE && keeps_value) {
			size += s->key->large_size;
			counted = s->key;
		}
	}
	return size;
}

static bool division_pays(const struct steps *steps, uint32_t value_max)
{
	uint64_t size = declined_size(steps, /* only_wanted= */ false);

	/* A transaction stores a value for its lock and for its unlock, however often the steps return to it. */
	if (size_stored_apart(steps) > 2 * size)
		return false;

	/* Each step would cost a request of its own. */
	return size / steps->count > value_max;
}

enum large_fate lock_plan_large_fate(const struct node_core *core, const struct steps *keys, const struct txn *lone,
				     uint32_t value_max)
{
	if (is_divisible(core, lone) && division_pays(keys, value_max))
		return LARGE_DIVIDED;

	if (keys->found_size + declined_size(keys, /* only_wanted= */ true) > TXN_FOUND_MAX)
		return LARGE_BEYOND_LIMIT;

	return LARGE_LOCKED;
}

usec_t lock_plan_extra_us(const struct steps *keys, const struct txn *lone)
{
	if (!lone || !(lone->wishes & WISH_PATIENT))
		return 0;

	usec_t extra_us = declined_size(keys, /* only_wanted= */ false) * USEC_PER_SEC / TXN_BYTES_PER_SEC;
	return MIN(extra_us, DEADLINE_MAX_MS * USEC_PER_MSEC);
}

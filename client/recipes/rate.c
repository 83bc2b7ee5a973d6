/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Rate limiters. The caller's estimate of the cluster's clock only chooses the counters, so no skew lets one exceed
 * the limit.
 *
 * Fixed windows: each window has a counter of its own, and a decision is one atomic increment.
 *
 * Sliding window: time is cut into slices, and a counter begins with each. It covers one slice more than a window has,
 * so every span of window_ms lies within some counter. A decision is one transaction, which adds to all counters that
 * cover the present slice, or to none if one would pass the limit. GCRA would need only one key, but also the maximum
 * of a stored time and the present, which no public request computes.
 *
 * Each counter exists twice. The one under the near name (recipe_move_beside) has a quorum whenever the limit's key has, and counts every
 * unit that this release allows. The one under the plain name is shared with clients of 0.11.0, and is left out while it has no quorum.
 */
#include <inttypes.h>

#include <kv/txn.h>

#include "base/hlc.h"
#include "base/key_place.h"
#include "client/recipes/wait.h"

static enum kv_status check(const struct kv_rate_options *o, struct kv_slice key, uint32_t cost,
			    struct kv_error *err)
{
	if (o->limit == 0 || o->window_ms == 0)
		return recipe_error(err, KV_INVALID, "a rate limit needs a limit and a window_ms of at least 1");
	if (cost == 0 || cost > o->limit)
		return recipe_error(err, KV_INVALID, "the cost is %u, but must be from 1 to the limit of %u", cost,
				    o->limit);
	if (o->slices > KV_RATE_SLICES_MAX)
		return recipe_error(err, KV_INVALID, "slices is %u, but must be at most %d", o->slices,
				    KV_RATE_SLICES_MAX);
	return key.size > 0 ? recipe_check_key(key, err)
			    : recipe_error(err, KV_INVALID, "the key of a rate limit is empty");
}

/** One call of kv_rate_take. */
struct rate_call {
	struct site site;
	struct kv_rate_options options;
	struct kv_slice key;
	uint32_t cost;
	uint64_t now_ms;
	bool is_near; /* which names the counters have */
};

/** TIME_MS is the start of a fixed window, or the end of a sliding one. */
static struct buf name_counter(const struct rate_call *call, uint64_t time_ms)
{
	struct buf name = BUF_INIT;
	buf_append(&name, call->key.data, call->key.size);
	buf_printf(&name, ".kv-rate/%u/", call->options.window_ms);
	if (call->options.slices > 0)
		buf_printf(&name, "%u/", call->options.slices);
	buf_printf(&name, "%" PRIu64, time_ms);
	if (call->is_near)
		recipe_move_beside(&name, call->key);
	return name;
}

static enum kv_status take_fixed(const struct rate_call *call, struct kv_rate_decision *ret_decision,
				 struct kv_error *err)
{
	const struct site *site = &call->site;
	const struct kv_rate_options *o = &call->options;
	CLEANUP(kv_item_release) struct kv_item item = {0};
	int64_t used;
	KV_ASSERT(o->window_ms > 0);
	uint64_t start_ms = call->now_ms - call->now_ms % o->window_ms, end_ms = start_ms + o->window_ms;
	CLEANUP(buf_release) struct buf counter = name_counter(call, start_ms);
	struct kv_options strong = site_options(site);
	struct kv_update add = KV_UPDATE_INIT(KV_UPDATE_ADD);
	add.delta = call->cost;
	add.expires_ms = end_ms + RATE_LATE_MS + LEASE_GUARD_MS;
	enum kv_status status = kv_update(site->client, &strong, recipe_slice(&counter), &add, &item, err);
	if (status != KV_OK)
		return status;
	if (!kv_item_number(&item, &used))
		return recipe_error(err, KV_INTERNAL, "the response to an increment has no number");

	/* After a long pause the counter has expired, and its count says nothing. */
	uint64_t counted_ms = hlc_ms(item.version.hlc);
	bool allowed = used > 0 && used <= o->limit && counted_ms < end_ms + RATE_LATE_MS;
	*ret_decision = (struct kv_rate_decision){
		.allowed = allowed,
		.remaining = allowed ? o->limit - (uint32_t)used : 0,
		.reset_ms = counted_ms < end_ms ? (uint32_t)MIN(end_ms - counted_ms, (uint64_t)o->window_ms) : 1,
	};
	return KV_OK;
}

/**
 * Appends two steps that add COST to the counter that ends at END_MS, and returns the second. No condition compares
 * numbers, but an increment fails if it overflows. So the first step also adds the distance from the limit to
 * INT64_MAX, and the second takes that away.
 */
static size_t add_within_limit(struct kv_txn *txn, const struct rate_call *call, uint64_t end_ms)
{
	CLEANUP(buf_release) struct buf counter = name_counter(call, end_ms);
	const struct kv_options strong = site_options(&call->site);
	const int64_t distance = INT64_MAX - call->options.limit;
	KV_ASSERT(call->cost <= call->options.limit);
	struct kv_update add = KV_UPDATE_INIT(KV_UPDATE_ADD);
	add.expires_ms = end_ms + RATE_LATE_MS + LEASE_GUARD_MS;
	add.delta = distance + call->cost;
	kv_txn_update(txn, &strong, recipe_slice(&counter), &add);
	add.delta = -distance;
	return kv_txn_update(txn, &strong, recipe_slice(&counter), &add);
}

static enum kv_status take_sliding(const struct rate_call *call, struct kv_rate_decision *ret_decision,
				   struct kv_error *err)
{
	const struct site *site = &call->site;
	const struct kv_rate_options *o = &call->options;
	uint64_t now_ms = call->now_ms;
	CLEANUP(kv_item_release) struct kv_item item = {0};
	KV_ASSERT(o->window_ms > 0 && o->slices > 0);
	uint64_t slice_ms = (o->window_ms - 1) / o->slices + 1, end_ms = now_ms - now_ms % slice_ms + slice_ms;
	const struct kv_options strong = site_options(site);
	struct kv_txn *txn = kv_txn_new();
	size_t fullest = add_within_limit(txn, call, end_ms); /* it began first */
	for (uint32_t i = 1; i <= o->slices; i++)
		add_within_limit(txn, call, end_ms + i * slice_ms);
	struct kv_error why;
	enum kv_status status = kv_txn_commit(site->client, &strong, txn, &item, &why);
	kv_txn_free(txn);
	if (status != KV_OK && status != KV_CONDITION_FAILED)
		return recipe_return(status, &why, err);

	/* A retry may have lost the results, but not the outcome. */
	struct kv_txn_result counter;
	bool known = (status == KV_OK || kv_txn_failed(&item, &fullest)) && kv_txn_result(&item, fullest, &counter);
	if (known && status != KV_OK && counter.number <= 0)
		return recipe_error(err, status, "a key of the rate limit \"%.*s\" holds other data",
				    RECIPE_SHOW(call->key));
	uint32_t remaining =
		known && counter.number > 0 && counter.number < o->limit ? o->limit - (uint32_t)counter.number : 0;
	bool counted = status == KV_OK;
	status = site_now_ms(site, &now_ms, err);
	if (status != KV_OK)
		return status;
	bool late = now_ms >= end_ms + RATE_LATE_MS; /* the first counter may have expired */
	*ret_decision = (struct kv_rate_decision){
		.allowed = counted && !late,
		.remaining = late ? 0 : remaining,
		.reset_ms = now_ms < end_ms ? (uint32_t)MIN(end_ms - now_ms, slice_ms) : 1,
	};
	return KV_OK;
}

static enum kv_status take(const struct rate_call *call, struct kv_rate_decision *ret_decision,
			   struct kv_error *err)
{
	return call->options.slices > 0 ? take_sliding(call, ret_decision, err)
					: take_fixed(call, ret_decision, err);
}

/** The plain counters come first, because they have the units of all clients. The near ones then count no unit that those refuse. */
static enum kv_status take_twice(struct rate_call *call, struct kv_rate_decision *ret_decision,
				 struct kv_error *err)
{
	struct kv_rate_decision shared = {.allowed = true, .remaining = UINT32_MAX};
	enum kv_status first = take(call, &shared, err);
	if (first != KV_OK && !recipe_may_lack_quorum(first))
		return first;
	if (!shared.allowed) {
		*ret_decision = shared;
		return KV_OK;
	}

	bool may_count = first == KV_OK || err->in_doubt;
	call->is_near = true;
	enum kv_status status = take(call, ret_decision, err);
	if (status == KV_OK)
		ret_decision->remaining = MIN(ret_decision->remaining, shared.remaining);
	else
		err->in_doubt |= may_count;
	return status;
}

enum kv_status kv_rate_take(struct kv_client *client, const struct kv_rate_options *options, struct kv_slice key,
			    uint32_t cost, struct kv_rate_decision *ret_decision, struct kv_error *err)
{
	struct rate_call call = {.key = key, .cost = cost};
	struct kv_error why;
	enum kv_status status = recipe_options(options, &call.options, sizeof call.options, err);
	call.site = (struct site){client, call.options.bucket, call.options.timeout_ms};
	if (status == KV_OK)
		status = check(&call.options, key, cost, err);
	if (status == KV_OK)
		status = site_now_ms(&call.site, &call.now_ms, err);
	if (status != KV_OK)
		return status;

	/* A tag gives each counter one name, and a key that is nearly too long has no room for a second. */
	bool has_one_name = key_has_tag(recipe_bytes(key)) || key.size > RATE_KEY_SIZE_MAX;
	status = has_one_name ? take(&call, ret_decision, &why) : take_twice(&call, ret_decision, &why);
	return recipe_return(status, &why, err);
}

enum kv_status kv_rate_wait(struct kv_client *client, const struct kv_rate_options *options, struct kv_slice key,
			    uint32_t cost, uint32_t wait_ms, struct kv_error *err)
{
	CANCEL_POSTPONED;
	const struct site site = {.client = client};
	struct wait wait;
	wait_init(&wait, &site, wait_ms);
	for (;;) {
		struct kv_rate_decision decision = {0};
		enum kv_status status = kv_rate_take(client, options, key, cost, &decision, err);
		if (status != KV_OK) {
			if (!wait_again(&wait, status) || status == KV_CONDITION_FAILED)
				return status;
			continue;
		}
		if (decision.allowed)
			return KV_OK;
		if (!wait_again(&wait, KV_CONDITION_FAILED) || decision.reset_ms >= wait_left_ms(&wait))
			return recipe_error(err, KV_THROTTLED,
					    "the rate limit \"%.*s\" is used up for at least %u ms",
					    RECIPE_SHOW(key), decision.reset_ms);
		wait_pause(&wait, decision.reset_ms);
	}
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A fixed-window rate limiter. Each window has a counter of its own, and a decision is one atomic increment. The
 * caller's estimate of the cluster's clock only chooses the counter, so no skew lets a window exceed its limit.
 */
#include <inttypes.h>

#include <kv/update.h>

#include "base/hlc.h"
#include "client/recipes/wait.h"

static enum kv_status check(const struct kv_rate_options *o, struct kv_slice key, uint32_t cost,
			    struct kv_error *err)
{
	if (o->limit == 0 || o->window_ms == 0)
		return recipe_error(err, KV_INVALID, "a rate limit needs a limit and a window_ms of at least 1");
	if (cost == 0 || cost > o->limit)
		return recipe_error(err, KV_INVALID, "the cost is %u, but must be from 1 to the limit of %u", cost,
				    o->limit);
	return key.size > 0 ? KV_OK : recipe_error(err, KV_INVALID, "the key of a rate limit is empty");
}

enum kv_status kv_rate_take(struct kv_client *client, const struct kv_rate_options *options, struct kv_slice key,
			    uint32_t cost, struct kv_rate_decision *ret_decision, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf counter = BUF_INIT;
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_rate_options o;
	uint64_t now_ms = 0;
	int64_t used;
	enum kv_status status = recipe_options(options, &o, sizeof o, err);
	const struct site site = {client, o.bucket, o.timeout_ms};
	if (status == KV_OK)
		status = check(&o, key, cost, err);
	if (status == KV_OK)
		status = site_now_ms(&site, &now_ms, err);
	if (status != KV_OK)
		return status;

	KV_ASSERT(o.window_ms > 0);
	uint64_t start_ms = now_ms - now_ms % o.window_ms, end_ms = start_ms + o.window_ms;
	buf_append(&counter, key.data, key.size);
	buf_printf(&counter, ".kv-rate/%u/%" PRIu64, o.window_ms, start_ms);
	struct kv_options strong = site_options(&site);
	struct kv_update add = KV_UPDATE_INIT(KV_UPDATE_ADD);
	add.delta = cost;
	add.expires_ms = end_ms + RATE_LATE_MS + LEASE_GUARD_MS;
	status = kv_update(client, &strong, recipe_slice(&counter), &add, &item, err);
	if (status != KV_OK)
		return status;
	if (!kv_item_number(&item, &used))
		return recipe_error(err, KV_INTERNAL, "the response to an increment has no number");

	/* After a long pause the counter has expired, and its count says nothing. */
	uint64_t counted_ms = hlc_ms(item.version.hlc);
	bool allowed = used > 0 && used <= o.limit && counted_ms < end_ms + RATE_LATE_MS;
	*ret_decision = (struct kv_rate_decision){
		.allowed = allowed,
		.remaining = allowed ? o.limit - (uint32_t)used : 0,
		.reset_ms = counted_ms < end_ms ? (uint32_t)MIN(end_ms - counted_ms, (uint64_t)o.window_ms) : 1,
	};
	return KV_OK;
}

enum kv_status kv_rate_wait(struct kv_client *client, const struct kv_rate_options *options, struct kv_slice key,
			    uint32_t cost, uint32_t wait_ms, struct kv_error *err)
{
	struct wait wait;
	wait_init(&wait, NULL, wait_ms);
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
			return recipe_error(err, KV_THROTTLED, "the rate limit \"%.*s\" is used up; retry in %u ms",
					    RECIPE_SHOW(key), decision.reset_ms);
		recipe_pause_ms(decision.reset_ms);
	}
}

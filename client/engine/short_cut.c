/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/short_cut.h"

#include "client/engine/request_inside.h"

enum { TIMEOUT_SHARE = 4 };

/** It needs the same round trips as the reads that it saves. */
static uint32_t share_ms(const struct request *r)
{
	return MAX((r->timeout_ms - MIN(r->stretch_ms, r->timeout_ms)) / TIMEOUT_SHARE + r->stretch_ms, 1u);
}

/** True if R only waits behind the bytes of a node that lags, which the gets would pass by. */
static bool is_stranded(const struct request *r)
{
	bool has_lost_its_copy = r->hedged && !r->hedge;
	if (!has_lost_its_copy || r->phase != REQUEST_SENT)
		return false;

	return link_lags(r->at) && link_arrived_pct(r->at, &r->on_link) == 0;
}

static usec_t attempt_end_us(const struct request *r, usec_t now_us)
{
	usec_t since_us = is_stranded(r) ? r->on_link.sent_us : now_us;
	return MIN(since_us + share_ms(r) * USEC_PER_MSEC, r->deadline_us);
}

static void attempt_passed(struct request *r)
{
	KV_ASSERT(!request_is_write(r));
	request_time_out(r);
}

static uint32_t node_deadline_ms(const struct request *r, uint32_t left_ms) { return MIN(left_ms, share_ms(r)); }

static void refused(struct request *r, struct link *from, const struct answer *a) { request_give_up(r); }

const struct request_policy request_policy_short_cut = {.budgeted = true,
							.attempt_end_us = attempt_end_us,
							.attempt_passed = attempt_passed,
							.node_deadline_ms = node_deadline_ms,
							.refused = refused};

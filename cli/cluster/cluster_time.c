/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/cluster_time.h"

#include <kv/admin.h>

#include "base/clock.h"
#include "base/hlc.h"
#include "cli/cluster/survey.h"
#include "cli/text/text.h"

#define READ_AGAIN_US USEC_PER_MINUTE

static void read_clocks(struct cluster_time *t, struct ctl *ctl)
{
	struct kv_write_id id;
	bool is_heard = kv_write_id_new(ctl->client, ctl_timeout_ms(ctl), &id, NULL) == KV_OK;
	uint64_t local_ms = clock_wall_us() / USEC_PER_MSEC;
	*t = (struct cluster_time){.read_us = clock_boot_us(), .now_ms = local_ms, .wall_ms = local_ms};
	if (!is_heard) {
		ctl_say(ctl, "warning: no node has reported its time, so this machine's clock is used");
		return;
	}

	t->now_ms = hlc_ms(id.t0);
	if (llabs((int64_t)(t->now_ms - local_ms)) <= KV_CLOCK_DRIFT_MAX_MS)
		return;

	/* An offset that cannot be read counts as a difference of the clocks. */
	if (kv_clock_offset(ctl->client, ctl_timeout_ms(ctl), &t->offset_ms, NULL) != KV_OK)
		t->offset_ms = 0;
	int64_t ahead_ms = (int64_t)(t->now_ms - t->offset_ms - local_ms);
	if (llabs(ahead_ms) <= KV_CLOCK_DRIFT_MAX_MS)
		return;

	struct agreed_clock nodes;
	if (!survey_agreed_clock(ctl, &nodes)) {
		t->wall_ms = local_ms + MIN(ahead_ms, (int64_t)0);
		t->dispute_ms = ahead_ms;
		return;
	}

	t->wall_ms = local_ms + nodes.ahead_ms;
	t->now_ms = t->wall_ms + t->offset_ms;

	/* A lone node against this machine is one clock against another. */
	if (!nodes.has_quorum && llabs(nodes.ahead_ms) > KV_CLOCK_DRIFT_MAX_MS)
		t->dispute_ms = nodes.ahead_ms;
}

/** Returns the age of the reading. */
static uint64_t refresh(struct cluster_time *t, struct ctl *ctl)
{
	if (t->read_us == 0 || clock_boot_us() > t->read_us + READ_AGAIN_US)
		read_clocks(t, ctl);
	return (clock_boot_us() - t->read_us) / USEC_PER_MSEC;
}

uint64_t cluster_time_now_ms(struct cluster_time *t, struct ctl *ctl)
{
	uint64_t age_ms = refresh(t, ctl);
	return t->now_ms + age_ms;
}

uint64_t cluster_time_wall_ms(struct cluster_time *t, struct ctl *ctl)
{
	uint64_t age_ms = refresh(t, ctl);
	return t->wall_ms + age_ms;
}

void cluster_time_warn_of_dispute(struct cluster_time *t, struct ctl *ctl)
{
	refresh(t, ctl);
	if (t->dispute_ms == 0 || ctl->warned_of_clocks)
		return;

	CLEANUP(buf_release) struct buf amount = BUF_INIT;
	text_append_ms(&amount, (uint64_t)llabs(t->dispute_ms));
	ctl_say(ctl,
		"warning: a node's clock is %s %s this machine's, and no quorum of nodes has confirmed it. TTLs that are copied "
		"go by the earlier time, so they may be that much too long; correct the wrong clock, or run kvctl doctor",
		buf_cstr(&amount), t->dispute_ms > 0 ? "ahead of" : "behind");
	ctl->warned_of_clocks = true;
}

/** The cluster's clock, set back to this machine's time of day if it is ahead of that without a quorum. */
static uint64_t earliest_ms(struct cluster_time *t, struct ctl *ctl)
{
	cluster_time_warn_of_dispute(t, ctl);
	uint64_t now_ms = cluster_time_now_ms(t, ctl);
	return t->dispute_ms > 0 ? now_ms - (uint64_t)t->dispute_ms : now_ms;
}

uint64_t cluster_time_earliest_wall_ms(struct cluster_time *t, struct ctl *ctl)
{
	uint64_t now_ms = earliest_ms(t, ctl);
	return now_ms - t->offset_ms;
}

uint64_t cluster_time_left_ms(struct cluster_time *t, struct ctl *ctl, uint64_t expires_ms,
			      struct kv_version version)
{
	uint64_t now_ms = earliest_ms(t, ctl);

	/* Whichever clock is wrong, a value has no more time left than when it was written. */
	if (t->dispute_ms > 0)
		now_ms = MAX(now_ms, MIN(hlc_ms(version.hlc), cluster_time_now_ms(t, ctl)));

	return expires_ms > now_ms ? expires_ms - now_ms : 1;
}

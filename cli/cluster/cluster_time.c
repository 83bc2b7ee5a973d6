/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/cluster_time.h"

#include <kv/admin.h>

#include "base/clock.h"
#include "base/hlc.h"
#include "cli/cluster/survey.h"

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

	int64_t ahead_ms;
	uint64_t offset_ms;
	if (survey_agreed_clock(ctl, &ahead_ms, &offset_ms)) {
		t->wall_ms = local_ms + ahead_ms;
		t->now_ms = t->wall_ms + offset_ms;
		return;
	}

	/* An offset only moves the cluster's clock forward, and the earlier time cuts no TTL short. */
	t->wall_ms = MIN(local_ms, t->now_ms);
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

uint64_t cluster_time_left_ms(struct cluster_time *t, struct ctl *ctl, uint64_t expires_ms)
{
	uint64_t now_ms = cluster_time_now_ms(t, ctl);
	return expires_ms > now_ms ? expires_ms - now_ms : 1;
}

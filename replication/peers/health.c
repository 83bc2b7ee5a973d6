/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/health.h"

#include "replication/core/core.h"
#include "replication/core/room.h"
#include "replication/peers/peers_limits.h"

#define STALL_US (30 * USEC_PER_MSEC) /* a shorter delay of a tick is ordinary scheduling */

void health_strain(struct node_core *core)
{
	struct health *h = core->health;
	h->strained = true;
	h->value = MIN(h->value + 1, HEALTH_MAX);
}

void health_step(struct node_core *core, usec_t gap_us)
{
	if (gap_us > core->config.tick_us + STALL_US)
		core->health->stalled_us += gap_us - core->config.tick_us;
	if (COVER_IF(gap_us > core->config.tick_us + HEALTH_LAG_US, health_lags))
		health_strain(core);
}

void health_interval(struct node_core *core)
{
	struct health *h = core->health;
	KV_ASSERT(h->value <= HEALTH_MAX);
	if (!h->strained)
		h->value -= h->value > 0;
	h->strained = false;
	h->queue_us = (h->queue_us * 3 + h->waited_us) / 4;
	h->waited_us = 0;
	h->starved = h->starved << 1 | (h->stalled_us >= PING_INTERVAL_US / 2);
	h->stalled_us = 0;
}

void health_waited(struct node_core *core, usec_t arrived_us)
{
	if (arrived_us == 0)
		return; /* not known */
	usec_t waited_us = core->now.mono_us - MIN(arrived_us, core->now.mono_us);
	core->health->waited_us = MAX(core->health->waited_us, waited_us);
}

usec_t health_patience_us(const struct node_core *core, usec_t us)
{
	KV_ASSERT(core->health->value <= HEALTH_MAX);
	return us * (1 + core->health->value);
}

bool health_is_overloaded(const struct node_core *core)
{
	return core->op_count >= core->config.ops_max / 2 || !core_has_room(core, USE_OPERATION, /* size= */ 0) ||
	       !core_has_room(core, USE_STORE, VALUE_SIZE_MAX) || core->health->queue_us >= HINT_BUSY_US ||
	       core->health->value >= HEALTH_POOR;
}

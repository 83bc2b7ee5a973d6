/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/setback.h"

#include "base/duration.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"

static uint64_t ms_until(const struct node_core *core, hlc_t time)
{
	hlc_t wall = hlc_from_wall_us(core->now.wall_us);
	return time > wall ? hlc_ms(time - wall) : 0;
}

uint64_t setback_wait_ms(const struct node_core *core)
{
	/* Nothing was issued or stored with a reading above the limit, and hlc_correct forgets it. */
	hlc_t issued = MIN(core->clock.last, core->clock.limit);

	/* Every request asks several times, and nearly always the clock is right. This shows it with no division. */
	if (hlc_ms(issued) * USEC_PER_MSEC <= core->now.wall_us + CLOCK_SETBACK_MS * USEC_PER_MSEC / 2)
		return 0;

	uint64_t wait_ms = ms_until(core, issued);
	return wait_ms > CLOCK_SETBACK_MS ? wait_ms : 0;
}

const char *setback_text(const struct node_core *core)
{
	uint64_t wait_ms = setback_wait_ms(core);
	KV_ASSERT(wait_ms > 0);
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_append_str(&text,
		       "the node's clock went back behind timestamps it has used, so it refuses writes for ");
	duration_append_us(&text, wait_ms * USEC_PER_MSEC);
	buf_append_str(&text, "; 'kvctl doctor' shows how to resume sooner");
	return actions_copy(core->out, buf_cstr(&text), text.size + 1);
}

uint64_t setback_offset_ms(const struct node_core *core)
{
	return core->map ? core->map->desc.settings.clock_offset_ms : 0;
}

uint64_t setback_offset_max_ms(const struct node_core *core)
{
	uint64_t offset_ms = setback_offset_ms(core), wait_ms = ms_until(core, core->clock.limit);
	uint64_t stood_ms = wait_ms > 0 ? (core->now.mono_us - core->limit_us) / USEC_PER_MSEC : 0;
	/* One second more lets the operator round up. */
	return offset_ms + wait_ms + stood_ms + USEC_PER_SEC / USEC_PER_MSEC;
}

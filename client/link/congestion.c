/* SPDX-License-Identifier: Apache-2.0 */
#include "client/link/congestion.h"

enum { EIGHTHS_MAX = 1 << 24 }; /* far more than a node allows in flight */

static uint32_t eighths_of(const struct congestion *c)
{
	return c->eighths ? c->eighths : 8 * CONGESTION_WINDOW_FIRST;
}

static uint32_t cost_of(size_t size)
{
	return (uint32_t)MIN(1 + size / CONGESTION_UNIT_SIZE, (size_t)CONGESTION_COST_MAX);
}

bool congestion_has_room(const struct congestion *c) { return c->used < eighths_of(c) / 8; }

void congestion_sent(struct congestion *c, size_t size) { c->used += cost_of(size); }

void congestion_ended(struct congestion *c, size_t size)
{
	KV_ASSERT(c->used >= cost_of(size));
	c->used -= cost_of(size);
}

void congestion_grow(struct congestion *c, size_t size, usec_t now_us)
{
	uint32_t step = congestion_is_recent(c, now_us) ? 1 : 8;
	c->eighths = MIN(eighths_of(c) + step * cost_of(size), (uint32_t)EIGHTHS_MAX);
}

void congestion_warn(struct congestion *c, usec_t sent_us, usec_t now_us)
{
	c->warned_us = now_us;
	if (sent_us <= c->shrunk_us)
		return; /* it was sent under the window before */

	/* The reply to a request that was given up has found the link idle, so there is no load to measure or to stop. */
	if (c->used == 0)
		return;

	c->shrunk_us = now_us;
	/* A window that was not used up did not cause the backlog, so the decrease starts from what was in flight. */
	uint32_t in_use = MIN(eighths_of(c), 8 * c->used);
	c->eighths = MAX(in_use * 3 / 4, 8u);
}

void congestion_refuse(struct congestion *c, size_t size)
{
	uint32_t eighths = eighths_of(c);
	c->eighths = MAX(eighths - MIN(eighths, 8 * cost_of(size)), 8u);
}

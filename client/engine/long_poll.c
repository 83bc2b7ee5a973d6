/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/long_poll.h"

#include "client/engine/engine.h"

void poll_init(struct request *r, uint16_t opcode, uint32_t park_ms, bool after_failure,
	       void (*done)(struct request *r))
{
	KV_ASSERT(opcode_has(opcode, IS_POLL));
	KV_ASSERT(park_ms > 0 && park_ms <= POLL_PARK_MS);
	request_init(r, opcode, opcode_has(opcode, HAS_KEY) ? TARGET_KEY : TARGET_ANY, RETRY_READ, done);
	r->park_ms = park_ms;
	r->timeout_ms = park_ms + POLL_GRACE_MS;
	r->tries_max = POLL_TRIES;
	r->delay_ms = after_failure ? POLL_RETRY_MIN_MS : 0;
}

bool poll_is_final(const struct request *r)
{
	switch (r->error.status) {
	case KV_DENIED:
	case KV_REFUSED:
	case KV_INVALID:
	case KV_UNSUPPORTED:
	case KV_TOO_LARGE:
	case KV_WRONG_CLUSTER:
		return true;
	default: /* a node that shuts down says KV_CLOSED too */
		return r->error.status == KV_CLOSED && r->engine->draining;
	}
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/roll_call.h"

#include "client/engine/engine.h"

bool roll_call_applies(const struct request *r)
{
	bool looks_up = r->msg.opcode == OP_CATALOG_LIST && !r->msg.catalog_list.latest;
	return r->tries_max > 1 && (looks_up || request_may_be_held(r));
}

usec_t roll_call_due_us(const struct request *r, usec_t now_us)
{
	usec_t usual_us = MAX(link_patience_us(r->at), 2 * r->engine->links.span_us);
	usec_t attempt_us = r->attempt_end_us - MIN(r->attempt_end_us, now_us);
	return now_us + MIN(usual_us, attempt_us / 2);
}

void roll_call_start(struct request *r)
{
	KV_ASSERT(roll_call_applies(r));
	const struct link_set *links = &r->engine->links;
	r->roll_call_us = clock_mono_us();
	for (uint32_t i = 0; i < links->count; i++) {
		if (!links->all[i]->aside)
			link_reach(links->all[i], r->roll_call_us);
	}
}

bool roll_call_found_no_other(const struct request *r)
{
	const struct link_set *links = &r->engine->links;
	bool other = false;
	for (uint32_t i = 0; i < links->count; i++)
		other |= links->all[i] != r->at && !roll_call_missed(r, links->all[i]);
	return r->roll_call_us != 0 && !other && !roll_call_missed(r, r->at);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_query.h"

#include "server/access/audit_event.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/shared/resp_host.h"

static void prepare(struct resp_call *call, struct resp_request *r, struct msg *m)
{
	struct resp_session *s = call->session;
	struct bucket_policy policy = resp_call_policy(call);
	m->request.bucket = call->bucket;
	call->plan->prepare(call, r->data, m);
	if (!opcode_has(m->opcode, IS_OPERATION))
		return;
	resp_level_refresh(&policy, s->shard->node.core, m->request.bucket); /* FLUSHALL writes to several */
	resp_level_apply(&s->pipeline.level, &policy, m);
}

static bool build(struct resp_request *r, struct msg *m)
{
	struct resp_call *call = r->owner;
	struct resp_session *s = call->session;
	usec_t wait_us = 0;
	/* A flush reads before it writes. */
	enum presence presence = r->is_sequel || !(call->command->flags & RESP_WRITE)
					 ? PRESENCE_SEEN
					 : resp_pipeline_presence(&s->pipeline, resp_engine_now_us(r->engine));
	if (resp_request_awaits_presence(r, presence))
		return false;

	if (!call->failed)
		prepare(call, r, m);
	if (!call->failed && !call->plan->for_the_node)
		wait_us = resp_gate_continue(call, m, /* is_retry= */ r->attempts > 0);
	else if (!call->failed && resp_gate_require(call, PERMIT_USER))
		resp_host_audit(r, audit_act_of_user(&s->caller, node_core_catalog(s->shard->node.core), m));
	if (call->failed) {
		resp_request_cancel(r);
		resp_call_resume(call);
		return false;
	}
	if (wait_us > 0)
		resp_request_postpone(r, wait_us);
	return wait_us == 0;
}

static void on_done(struct resp_request *r, const struct msg *reply)
{
	struct resp_call *call = r->owner;
	struct msg_result result = reply->result;
	result.in_doubt = r->in_doubt;
	if (!call->has_result)
		resp_request_continue_all(&call->session->requests);
	call->has_result = true;
	if (!call->failed && r->data && scan_pager_fall_back(r->data, result.status))
		call->plan->no_index(call);
	else if (status_class(result.status) != STATUS_DONE)
		resp_call_fail_result(call, &result);
	else if (!call->failed)
		call->plan->answered(call, r->data, &result);
	resp_call_resume(call);
}

struct scan_pager *resp_query_take(struct resp_call *call)
{
	void *pager = NULL;
	if (call->parts.size > 0) {
		call->parts.size -= sizeof pager;
		memcpy((void *)&pager, call->parts.data + call->parts.size, sizeof pager);
	}
	return pager;
}

void resp_query_start(struct resp_call *call, uint16_t opcode, struct scan_pager *pager)
{
	static const struct resp_request_events events = {.build = build, .done = on_done};
	struct resp_session *s = call->session;
	if (call->queued) {
		KV_ASSERT(opcode == OP_SCAN && pager);
		buf_append(&call->parts, (const void *)&pager, sizeof(void *));
		return;
	}
	KV_ASSERT(call == s->barrier);
	s->pipeline.user = resp_call_user(call);
	struct resp_request *r = resp_pipeline_request(&s->pipeline, opcode, &events, call);
	r->data = pager;
	r->is_sequel = call->has_result;
	r->memory.room = &s->room;
	s->room.held = call->size;
	ilist_push_back(&s->requests, &r->link);
	resp_call_suspend(call);
}

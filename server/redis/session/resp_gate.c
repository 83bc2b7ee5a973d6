/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_gate.h"

#include "proto/msg_check.h"
#include "server/access/audit_event.h"
#include "server/access/check.h"
#include "server/shard/gate.h"
#include "server/shard/throttle.h"

bool resp_gate_is_guest(struct resp_session *s)
{
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	return catalog && catalog->auth_enabled && !caller_user(&s->caller, catalog);
}

/* Client libraries log in only when they connect, so a login that has ended also ends its connection. */
static bool settle(struct resp_call *call, enum kv_status status, const struct error *err)
{
	struct resp_session *s = call->session;
	if (status == KV_OK)
		return true;
	if (status == KV_NOT_READY) {
		resp_call_fail(call, "LOADING %s", err->message);
	} else if (status != KV_DENIED) {
		resp_call_fail_result(call,
				      &(struct msg_result){.status = status, .message = slice_str(err->message)});
	} else if (!resp_gate_is_guest(s)) {
		resp_call_fail(call, "NOPERM %s", err->message);
	} else if (s->caller.proof == CALLER_PASSWORD) {
		resp_call_fail(call, "NOAUTH %s", err->message);
		s->closing = true;
	} else {
		resp_call_fail(call, "NOAUTH Authentication required.");
	}
	return false;
}

bool resp_gate_require(struct resp_call *call, enum opcode_permission permission)
{
	struct resp_session *s = call->session;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	struct error err;
	return settle(call, access_require(&s->caller, catalog, permission, call->command->name, &err), &err);
}

bool resp_gate_admit_act(struct resp_call *call)
{
	struct resp_session *s = call->session;
	if (resp_gate_require(call, PERMIT_ADMIN) &&
	    !audit_admits_act(&s->caller, node_core_catalog(s->shard->node.core)))
		resp_call_fail(call, "TRYAGAIN " AUDIT_FULL_TEXT);
	return !call->failed;
}

/** The empty key stands for the whole bucket. */
static bool permits(struct resp_call *call, const struct msg *m, struct slice key)
{
	struct resp_session *s = call->session;
	struct error err;
	enum kv_status status = access_check(&s->caller, node_core_catalog(s->shard->node.core), m, &err);
	if (status != KV_DENIED || resp_gate_is_guest(s) || key.size == 0)
		return settle(call, status, &err);
	resp_call_fail(call, "NOPERM key \"%.*s\": %s", RESP_QUOTE(key), err.message);
	return false;
}

/** The request that needs the same grants as step INDEX. */
static struct msg request_at(struct resp_call *call, uint32_t index)
{
	struct txn_step step = call->op.events->step(&call->op, index);
	struct msg m = {.id = 1};
	step.if_present |= step.copies;
	step.chained = step.copies = false;
	resp_step_request(&step, &m);
	return m;
}

bool resp_gate_permits(struct resp_call *call)
{
	const struct catalog *catalog = node_core_catalog(call->session->shard->node.core);
	const struct slice all = slice_of(NULL, 0);
	uint32_t flags = call->command->flags;
	if (catalog && !catalog->auth_enabled)
		return true;
	if (flags & RESP_ADMIN)
		return resp_gate_require(call, PERMIT_ADMIN);
	if (flags & RESP_ALL_KEYS)
		return permits(call, &(struct msg){.opcode = OP_SCAN, .request.bucket = call->bucket}, all) &&
		       ((flags & RESP_READ) ||
			permits(call, &(struct msg){.opcode = OP_DEL, .request.bucket = call->bucket}, all));
	for (uint32_t i = 0; call->op.events && i < call->op.step_count; i++) {
		const struct msg m = request_at(call, i);
		if (!permits(call, &m, m.request.key))
			return false;
	}
	return true;
}

static enum kv_status check(struct resp_call *call, const struct msg *m, bool paid, struct error *err,
			    uint32_t *ret_wait_ms)
{
	struct resp_session *s = call->session;
	enum kv_status status = m->opcode == OP_TXN ? KV_OK : msg_check(m);
	err->message[0] = '\0';
	if (status == KV_OK)
		status = gate_check(s->shard, &s->caller, m, paid, err, ret_wait_ms);
	call->begun |= status == KV_OK;
	return status;
}

bool resp_gate_admit(struct resp_call *call, const struct msg *m)
{
	struct error err;
	uint32_t wait_ms;
	return settle(call, check(call, m, call->begun, &err, &wait_ms), &err);
}

bool resp_gate_admit_steps(struct resp_call *call)
{
	CLEANUP(buf_release) struct buf steps = BUF_INIT;
	struct resp_op *op = &call->op;
	bool is_exec = call->command->flags & RESP_COMMITS;
	if (op->step_count > 1 && !is_exec && !resp_gate_permits(call))
		return false;
	if (!is_exec && (op->step_count == 1 || op->atomicity == ATOMIC_NEVER)) {
		const struct msg m = request_at(call, 0);
		return resp_gate_admit(call, &m);
	}
	if (op->step_count > TXN_STEPS_MAX && !(call->command->flags & RESP_DELETES)) {
		resp_call_fail(call, RESP_TOO_LARGE " a transaction may have at most %u steps", TXN_STEPS_MAX);
		return false;
	}
	buf_append(&steps, op->watches.steps, op->watches.count * sizeof(struct txn_step));
	for (uint32_t at = 0;; buf_clear(&steps)) {
		for (uint32_t end = MIN(op->step_count, at + TXN_STEPS_MAX); at < end; at++) {
			const struct txn_step step = op->events->step(op, at);
			buf_append(&steps, &step, sizeof step);
		}
		if (!resp_gate_admit(call, &(struct msg){.opcode = OP_TXN, .request.txn = resp_steps_of(&steps)}))
			return false;
		if (at == op->step_count)
			return true;
	}
}

bool resp_gate_admit_user(struct resp_call *call)
{
	struct resp_session *s = call->session;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	struct error err;
	call->begun = call->begun || !catalog ||
		      settle(call, throttle_admit_user(s->shard, &s->caller, catalog, &err), &err);
	return call->begun;
}

usec_t resp_gate_continue(struct resp_call *call, const struct msg *m, bool is_retry)
{
	struct error err;
	uint32_t wait_ms = 0;
	enum kv_status status =
		check(call, m, is_retry || (call->begun && call->session->shard->draining), &err, &wait_ms);
	if (status == KV_THROTTLED && call->begun)
		return wait_ms * USEC_PER_MSEC;
	settle(call, status, &err);
	return 0;
}

usec_t resp_gate_pace(struct resp_call *call, uint32_t index)
{
	const struct msg m = request_at(call, index);
	usec_t wait_us = resp_gate_continue(call, &m, /* is_retry= */ false);
	return call->failed ? USEC_NEVER : wait_us;
}

static bool has_bucket(const struct resp_tab *tab, uint32_t bucket)
{
	for (size_t at = 0; at < tab->buckets.size; at += sizeof bucket) {
		if (memcmp(tab->buckets.data + at, &bucket, sizeof bucket) == 0)
			return true;
	}
	return false;
}

bool resp_gate_charge(struct resp_call *call, struct resp_tab *tab, uint32_t bucket, uint32_t count)
{
	struct resp_session *s = call->session;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	if (!catalog) {
		resp_call_fail(call, "TRYAGAIN " CATALOG_UNKNOWN_TEXT);
		return false;
	}
	const struct catalog_bucket *named = catalog_bucket_numbered(catalog, bucket);
	struct error err;
	if (tab->paid == 0 || (named && named->policy.rate != 0 && !has_bucket(tab, bucket))) {
		if (!settle(call, throttle_enter(s->shard, &s->caller, catalog, bucket, tab->paid == 0, &err),
			    &err))
			return false;
		buf_append(&tab->buckets, &bucket, sizeof bucket);
		tab->paid++;
	}
	tab->used += count;
	if (tab->used > tab->paid)
		throttle_charge(s->shard, &s->caller, catalog, bucket, tab->used - tab->paid);
	tab->paid = MAX(tab->paid, tab->used);
	return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/session/resp_access.h"

#include "server/access/check.h"
#include "server/resp/commands/resp_commands.h"
#include "server/shard/gate.h"

bool resp_access_is_guest(struct resp_session *s)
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
	} else if (!resp_access_is_guest(s)) {
		resp_call_fail(call, "NOPERM %s", err->message);
	} else if (s->caller.proof == CALLER_PASSWORD) {
		resp_call_fail(call, "NOAUTH %s", err->message);
		s->closing = true;
	} else {
		resp_call_fail(call, "NOAUTH Authentication required.");
	}
	return false;
}

bool resp_access_require(struct resp_call *call, enum opcode_permission permission)
{
	struct resp_session *s = call->session;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	struct error err;
	return settle(call, access_require(&s->caller, catalog, permission, call->command->name, &err), &err);
}

bool resp_access_check_ahead(struct resp_call *call, uint16_t opcode, struct slice key)
{
	struct resp_session *s = call->session;
	struct msg m = {.opcode = opcode, .request = call->request};
	struct error err;
	m.request.key = key;
	enum kv_status status = access_check(&s->caller, node_core_catalog(s->shard->node.core), &m, &err);
	if (status != KV_DENIED || resp_access_is_guest(s) || key.size == 0)
		return settle(call, status, &err);
	resp_call_fail(call, "NOPERM key \"%.*s\": %s", RESP_QUOTE(key), err.message);
	return false;
}

bool resp_access_admit(struct resp_call *call, const struct msg *m)
{
	struct resp_session *s = call->session;
	struct error err;
	uint32_t wait_ms;
	enum kv_status status = gate_check(s->shard, &s->caller, m, /* paid= */ false, &err, &wait_ms);
	call->begun |= status == KV_OK;
	if (status != KV_THROTTLED)
		return settle(call, status, &err);
	resp_call_fail(call, "TRYAGAIN %s", err.message);
	return false;
}

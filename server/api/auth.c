/* SPDX-License-Identifier: Apache-2.0 */
#include "server/api/auth.h"

#include "server/access/audit_event.h"
#include "server/access/login.h"
#include "server/access/peer_gate.h"
#include "server/api/admin.h"
#include "server/shard/gate.h"

/** What a held connection waits for. */
struct auth_wait {
	uint64_t id; /* of the request */
	struct msg_catalog_change change;
	char name[NAME_SIZE_MAX];
};

void auth_greet(struct shard *s, struct conn *c, struct msg_hello *reply)
{
	KV_ASSERT(!c->caller);
	c->caller = xmalloc(sizeof *c->caller);
	caller_init(c->caller, s->server->access, &c->transport);
	reply->user = slice_str(c->caller->name);
	if (c->caller->is_private)
		reply->auth_mechanisms = slice_str(AUTH_MECHANISM_PASSWORD);
}

/** True if there are admins, but none of them has a password. */
static bool admins_need_certificates(const struct catalog *catalog)
{
	bool any = false;
	for (uint32_t i = 0; catalog && i < catalog->user_count; i++) {
		if (catalog->users[i].admin && catalog->users[i].hash.size > 0)
			return false;
		any |= catalog->users[i].admin;
	}
	return any;
}

/** Users are not enabled while that would lock out the admins, or cut off a node. */
static enum kv_status check_enable(const struct shard *s, const struct msg *request, struct error *err)
{
	if (request->opcode != OP_CATALOG_CHANGE || request->catalog_change.change.kind != CATALOG_AUTH_ENABLE)
		return KV_OK;
	if (!s->server->tls && admins_need_certificates(node_core_catalog(s->node.core)))
		return error_set(
			err, KV_REFUSED,
			"no admin has a password, and without TLS none could log in; run 'kvctl user passwd' first");
	node_id odd = 0;
	while (odd < NODES_MAX &&
	       !(peer_gate_is_odd(s->server->peer_gate, odd) && node_core_has(s->node.core, odd)))
		odd++;
	if (odd == NODES_MAX)
		return KV_OK;
	struct slice name = node_core_name_of(s->node.core, odd);
	return error_set(
		err, KV_REFUSED,
		"nodes %s and %.*s cannot tell each other from a client that poses as a node; first give every "
		"node a certificate, or the same peer.secret_file",
		s->server->config->node_name, (int)name.size, (const char *)name.data);
}

static struct audit_line *begin_act(const struct shard *s, struct conn *c, const struct msg *request)
{
	return audit_act_of_user(c->caller, node_core_catalog(s->node.core), request);
}

bool auth_admit(struct shard *s, struct conn *c, const struct msg *request)
{
	struct error err;
	uint32_t wait_ms;
	enum kv_status status = gate_check(s, c->caller, request, /* paid= */ s->draining, &err, &wait_ms);
	if (status == KV_THROTTLED && opcode_is_client(request->opcode)) {
		const struct msg_result no = {
			.status = status, .message = slice_str(err.message), .retry_after_ms = wait_ms};
		conn_send(c,
			  &(struct msg){.opcode = request->opcode, .reply = true, .id = request->id, .result = no});
		return false;
	}
	if (status == KV_OK)
		status = gate_check_values(s, c->caller, request, &err);
	if (status == KV_OK) {
		status = check_enable(s, request, &err);
		if (status != KV_OK)
			audit_end(begin_act(s, c, request), status, slice_str(err.message));
	}
	if (status == KV_OK)
		return true;
	shard_end_stale_login(s, c); /* a login that was being checked during the change has not been told */
	conn_send_error(c, request->opcode, request->id, status, "%s", err.message);
	return false;
}

static void list_roles(const struct catalog *catalog, const struct catalog_user *user, struct buf *out)
{
	if (user->admin)
		buf_append_str(out, ROLE_ADMIN " ");
	if (user->monitor)
		buf_append_str(out, ROLE_MONITOR " ");
	if (user->backup)
		buf_append_str(out, ROLE_BACKUP " ");
	for (uint32_t i = 0; i < user->role_count; i++) {
		buf_append_slice(out, catalog->roles[user->roles[i]].name);
		buf_append_u8(out, ' ');
	}
	out->size -= out->size > 0;
}

/** Sends REPLY, with who the connection is now. */
static void answer(struct shard *s, struct conn *c, uint64_t id, struct msg_auth reply)
{
	CLEANUP(buf_release) struct buf roles = BUF_INIT;
	const struct catalog *catalog = node_core_catalog(s->node.core);
	const struct catalog_user *user = caller_user(c->caller, catalog);
	if (!catalog && reply.status == KV_OK) {
		reply.status = KV_NOT_READY;
		reply.retry_after_ms = RETRY_UNREADY_MS;
	}
	reply.enabled = !catalog || catalog->auth_enabled;
	if (catalog && user) {
		list_roles(catalog, user, &roles);
		reply.user = user->name;
		reply.by_certificate = c->caller->proof == CALLER_CERTIFICATE;
		reply.roles = buf_slice(&roles);
	}
	conn_send(c, &(struct msg){.opcode = OP_AUTH, .reply = true, .id = id, .auth = reply});
}

static struct login_reply_to begin_wait(struct shard *s, struct conn *c, uint64_t id, login_done_fn *done)
{
	KV_ASSERT(!c->auth_wait);
	c->auth_wait = xcalloc(1, sizeof *c->auth_wait);
	c->auth_wait->id = id;
	conn_request_began(c);
	conn_hold(c, true);
	return (struct login_reply_to){.loop = &s->loop, .done = done, .owner = s, .handle = c->handle};
}

static void on_login(void *owner, uint64_t handle, const struct login_result *result)
{
	struct shard *s = owner;
	struct conn *c = conn_find(&s->conns, handle);
	if (!c)
		return;
	CLEANUP(free_ptr) struct auth_wait *wait = TAKE_PTR(c->auth_wait);
	conn_hold(c, false);
	conn_request_ended(c);
	enum kv_status status = login_finish(c->caller, result, NULL);
	answer(s, c, wait->id,
	       (struct msg_auth){.status = status,
				 .message = slice_str(result->message),
				 .retry_after_ms = result->retry_after_ms});
}

void auth_serve(struct shard *s, struct conn *c, const struct msg *request)
{
	const struct msg_auth *a = &request->auth;
	if (a->user.size == 0) {
		answer(s, c, request->id, (struct msg_auth){.status = KV_OK});
		return;
	}
	const struct login_reply_to to = begin_wait(s, c, request->id, on_login);
	login_start(c->caller, node_core_catalog(s->node.core), a->user, a->password, &to);
}

static void on_hashed(void *owner, uint64_t handle, const struct login_result *result)
{
	struct shard *s = owner;
	struct conn *c = conn_find(&s->conns, handle);
	if (!c)
		return;
	CLEANUP(free_ptr) struct auth_wait *wait = TAKE_PTR(c->auth_wait);
	conn_hold(c, false);
	conn_request_ended(c);
	struct msg request = {.opcode = OP_CATALOG_CHANGE, .id = wait->id, .catalog_change = wait->change};
	if (result->status != KV_OK) {
		audit_end(begin_act(s, c, &request), result->status, slice_str(result->message));
		conn_send_error(c, request.opcode, request.id, result->status, "%s", result->message);
		return;
	}
	request.catalog_change.password = slice_str("hashed");
	if (!auth_admit(s, c, &request)) /* again: the right may have been revoked during the wait */
		return;
	request.catalog_change.password = slice_of(NULL, 0);
	request.catalog_change.change.hash = slice_str(result->hash);
	admin_submit(s, c, &request, begin_act(s, c, &request));
}

void auth_submit_password(struct shard *s, struct conn *c, const struct msg *request)
{
	const struct msg_catalog_change *asked = &request->catalog_change;
	const struct catalog_change *change = &asked->change;
	bool takes_one = change->kind == CATALOG_USER_ADD || change->kind == CATALOG_USER_PASSWORD ||
			 change->kind == CATALOG_USER_ROTATE || change->kind == CATALOG_ADMIN_RESET;
	if (!takes_one || change->hash.size > 0 || change->name.size == 0 || change->name.size > NAME_SIZE_MAX) {
		audit_end(begin_act(s, c, request), KV_INVALID, slice_of(NULL, 0));
		conn_send_error(c, request->opcode, request->id, KV_INVALID,
				"a password needs a user name of 1 to %u bytes, and no hash", NAME_SIZE_MAX);
		return;
	}
	const struct login_reply_to to = begin_wait(s, c, request->id, on_hashed);
	struct auth_wait *wait = c->auth_wait;
	memcpy(wait->name, change->name.data, change->name.size);
	wait->change = (struct msg_catalog_change){
		.change = {.kind = change->kind,
			   .name = slice_of(wait->name, change->name.size),
			   .policy.ttl_ms = change->policy.ttl_ms,
			   .rate = change->rate},
		.deadline_ms = asked->deadline_ms,
		.standby_token = asked->standby_token,
	};
	const struct catalog_user *user = caller_user(c->caller, node_core_catalog(s->node.core));
	login_hash(c->caller, asked->password, /* urgent= */ user && user->admin, &to);
}

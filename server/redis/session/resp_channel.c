/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_channel.h"

#include "server/access/check.h"
#include "server/shard/throttle.h"

/* Until database 0 exists, only a grant on all buckets covers it. */
static struct msg request_for(const struct resp_session *s, uint16_t opcode, struct slice name)
{
	struct msg m = {.opcode = opcode, .request.key = name};
	if (!resp_bucket_of_database_0(s, &m.request.bucket))
		m.request.bucket = UINT32_MAX;
	return m;
}

enum kv_status resp_channel_check(struct resp_session *s, struct slice name, struct error *err)
{
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	if (catalog && !catalog->auth_enabled)
		return KV_OK;
	const struct msg m = request_for(s, OP_GET, name);
	return access_check(&s->caller, catalog, &m, err);
}

bool resp_channel_admit(struct resp_call *call, uint16_t opcode, struct slice name)
{
	struct resp_session *s = call->session;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	const struct msg m = request_for(s, opcode, name);
	struct error err;
	uint32_t wait_ms;
	if (name.size > RESP_CHANNEL_SIZE_MAX) {
		resp_call_fail(call, RESP_TOO_LARGE " a channel may have at most %u bytes, but this one has %zu",
			       RESP_CHANNEL_SIZE_MAX, name.size);
		return false;
	}
	enum kv_status status = access_check(&s->caller, catalog, &m, &err);
	if (status == KV_OK && !call->begun && catalog->version > 0)
		status = throttle_admit(s->shard, &s->caller, catalog, &m, &err, &wait_ms);
	if (status == KV_DENIED)
		resp_call_fail(call, "NOPERM the channel \"%.*s\" counts as a key of database 0: %s",
			       RESP_QUOTE(name), err.message);
	else if (status != KV_OK)
		resp_call_fail(call, "TRYAGAIN %s", err.message);
	call->begun |= status == KV_OK;
	return status == KV_OK;
}

void resp_channel_ask(struct resp_call *call, uint16_t opcode, const struct msg_channel *body,
		      void (*done)(struct channel_request *r))
{
	struct resp_session *s = call->session;
	const struct channel_asker asker = {
		.shard = s->shard, .conn = s->conn->handle, .done = done, .owner = call};
	channel_hub_ask(s->shard->server->resp->channels, &asker, opcode, body);
	resp_call_suspend(call);
}

void resp_channel_end(struct channel_request *r)
{
	struct resp_call *call = r->asker.owner;
	if (r->failure)
		resp_call_fail(call, "TRYAGAIN %s", r->failure);
	resp_call_resume(call);
}

struct msg_channel resp_channel_message(const struct resp_call *call)
{
	return (struct msg_channel){.kind = call->command->flags & RESP_SHARDED ? TOPIC_SHARD_CHANNEL
										: TOPIC_CHANNEL,
				    .name = call->argv[1],
				    .value = call->argv[2]};
}

bool resp_channel_allows_all(struct resp_session *s)
{
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	if (!catalog || !catalog->auth_enabled)
		return catalog != NULL;
	const struct catalog_user *user = caller_user(&s->caller, catalog);
	const struct msg m = request_for(s, OP_PUT, slice_str(""));
	return user && catalog_allows(catalog, user, m.request.bucket, m.request.key, ACCESS_WRITE);
}

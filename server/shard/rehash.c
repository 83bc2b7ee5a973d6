/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/rehash.h"

#include "server/access/audit_event.h"
#include "server/access/login.h"
#include "server/shard/shard.h"

static void on_rehashed(void *owner, uint64_t handle, const struct login_result *result)
{
	struct server *server = owner;
	if (result->status != KV_OK)
		return;
	const struct msg msg = {.opcode = OP_CATALOG_CHANGE,
				.id = 1,
				.catalog_change.change = {.kind = CATALOG_USER_REHASH,
							  .name = slice_str(result->name),
							  .hash = slice_str(result->hash),
							  .prefix = slice_str(result->replaced)}};
	const struct caller caller = {.access = server->access, .address = "login", .port = "node"};
	const struct node_origin origin = {.opcode = msg.opcode, .audit = audit_act(&caller, &msg)};
	shard_post_request(server->shards[0], &origin, &msg);
}

void rehash_start(struct server *server)
{
	const struct login_reply_to to = {.loop = &server->shards[0]->loop, .done = on_rehashed, .owner = server};
	logins_replace_cheap(server->access->logins, &to);
}

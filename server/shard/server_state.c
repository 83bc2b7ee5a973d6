/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/server_state.h"

#include <unistd.h>

#include "base/advice.h"
#include "base/klog.h"

static void wake(struct server *s)
{
	uint64_t one = 1;
	ssize_t size = write(s->wake_fd, &one, sizeof one);
	(void)size; /* the counter cannot be full */
}

const char *server_advice(enum kv_status status)
{
	return status == KV_IDENTITY || status == KV_CORRUPT ? ADVICE_SET_ASIDE
							     : "correct that, and start the node again";
}

void server_fail(struct server *s, enum kv_status status, struct slice why)
{
	log_error("server.failed", L_STR("status", status_name(status)), L_BYTES("reason", why),
		  L_STR("action", server_advice(status)));
	atomic_store(&s->refused, status == KV_IDENTITY || status == KV_VERSION || status == KV_CORRUPT);
	if (status == KV_CORRUPT)
		identity_damage(s->config->node_data_dir);
	atomic_store(&s->failed, true);
	wake(s);
}

void server_reject(struct server *s, node_id witness, struct slice witness_name, struct slice why)
{
	log_error("identity.rejected", L_U64("node", witness), L_BYTES("reason", why),
		  L_BYTES("name", witness_name));
	identity_spend(s->config->node_data_dir);
	server_fail(s, KV_IDENTITY, why);
}

void server_retire(struct server *s)
{
	if (!atomic_exchange(&s->retired, true)) {
		identity_retire(s->config->node_data_dir);
		log_info("server.left", L_STR("name", s->config->node_name),
			 L_STR("action", "its data directory cannot be used again"));
	}
	wake(s);
}

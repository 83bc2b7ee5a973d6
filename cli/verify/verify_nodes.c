/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_nodes.h"

#include <poll.h>

#include "cli/cluster/survey.h"

enum { PROGRESS_MS = 1000 };

struct verify_nodes verify_nodes_ask(struct kv_client *client, unsigned timeout_ms)
{
	struct kv_node *nodes = NULL;
	size_t count = 0;
	struct verify_nodes all = {.silent = kv_nodes(client, &nodes, &count, NULL) != KV_OK};
	for (size_t i = 0; i < count; i++) {
		struct kv_node_status *status = NULL;
		if (nodes[i].state == KV_NODE_REMOVED || nodes[i].state == KV_NODE_STAGED)
			continue;
		if (kv_status_get(client, nodes[i].uuid, timeout_ms, &status, NULL) != KV_OK) {
			all.silent = true;
			continue;
		}
		all.silent |= !status->ready;
		all.held += survey_counter(status, "held_writes");
		kv_node_status_free(status);
	}
	kv_nodes_free(nodes);
	return all;
}

void verify_nodes_await_landings(struct kv_client *client, unsigned timeout_ms, bool (*stops)(void))
{
	for (uint64_t before = UINT64_MAX; !stops(); poll(NULL, 0, PROGRESS_MS)) {
		uint64_t held = verify_nodes_ask(client, timeout_ms).held;
		if (held == 0 || held >= before)
			return;
		before = held;
	}
}

enum kv_status verify_nodes_may_hold(struct kv_error *err)
{
	*err = (struct kv_error){.status = KV_UNAVAILABLE,
				 .message =
					 "a write has not landed, and a node may still hold it; see kvctl status"};
	return err->status;
}

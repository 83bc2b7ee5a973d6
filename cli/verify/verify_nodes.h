/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether a write that no replica has may still be somewhere: what the nodes report about held writes.
 */
#ifndef KV_CLI_VERIFY_NODES_H
#define KV_CLI_VERIFY_NODES_H

#include <kv/client.h>

struct verify_nodes {
	bool silent;   /* one does not respond, or is not ready */
	uint64_t held; /* writes, on those that respond */
};

/** Asks each member in turn, for up to TIMEOUT_MS. */
struct verify_nodes verify_nodes_ask(struct kv_client *client, unsigned timeout_ms);

/** Waits for as long as the number of held writes falls, since a long outage leaves many. */
void verify_nodes_await_landings(struct kv_client *client, unsigned timeout_ms, bool (*stops)(void));

/** Fills ERR for a write that is missing while a node may hold it, and returns its status. */
enum kv_status verify_nodes_may_hold(struct kv_error *err);

#endif

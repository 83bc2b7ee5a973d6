/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether a write that no replica has may still be somewhere: what the nodes report about held writes and their conflict ledgers.
 */
#ifndef KV_CLI_VERIFY_NODES_H
#define KV_CLI_VERIFY_NODES_H

#include <kv/client.h>

struct verify_nodes {
	bool silent;  /* one does not respond, or is not ready */
	bool hold;    /* one that responds holds writes */
	bool evicted; /* one has evicted entries from its ledger */
	uint64_t uptime_min_ms;
};

/** Asks each member in turn, for up to TIMEOUT_MS. */
struct verify_nodes verify_nodes_ask(struct kv_client *client, unsigned timeout_ms);

/** Fills ERR for a write that is missing while a node may hold it, and returns its status. */
enum kv_status verify_nodes_may_hold(struct kv_error *err);

#endif

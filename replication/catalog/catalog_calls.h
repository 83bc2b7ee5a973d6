/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Clients' requests to change and list the catalog. Runs on shard 0 of any node.
 *
 * A change is checked against the catalog of the map in force and proposed as part of the next map, so the map's Paxos
 * orders it. If another map wins, the catalog's recent IDs show whether the change got in; otherwise it is checked
 * and proposed again. It therefore takes effect at most once. A refusal, and a list that asks for the latest state,
 * is answered only after a quorum has confirmed that the map is the newest. Both are then linearizable too.
 *
 * The reply to a committed change waits until every node that can be reached has it in force. If it creates a bucket with
 * strong writes and all nodes can be reached, the reply also waits for its confirmation (catalog_confirm.h), up to CONFIRM_WAIT_US.
 */
#ifndef KV_REPLICATION_CATALOG_CALLS_H
#define KV_REPLICATION_CATALOG_CALLS_H

#include "base/ilist.h"
#include "proto/msg.h"

struct node_core;

struct catalog_calls {
	struct ilist calls; /* of struct catalog_call, in order of arrival */
	uint32_t count;
	uint64_t announced; /* version that the other nodes were last asked to confirm */
	usec_t announce_us; /* when they are asked again */
};

void catalog_calls_init(struct node_core *core);
void catalog_calls_release(struct node_core *core);

/** OP_CATALOG_CHANGE or OP_CATALOG_LIST from CLIENT. It is answered exactly once. */
void catalog_calls_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us);

/** Moves the requests on. Call after a new map, a finished write, a confirmation or a tick. */
void catalog_calls_advance(struct node_core *core);

#endif

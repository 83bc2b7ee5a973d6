/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Tells a slow link from a dead node.
 *
 * The problem: a link delivers whole messages in order. Behind a value of some megabytes, heartbeats and responses arrive seconds late.
 * The peer then looks dead, and whoever times out sends the value again, so a join or a repair never ends.
 *
 * So the host reports when a link to or from a peer was last backed up and still moving bytes, which is a *transfer*
 * (server/link/flow.h). The failure detector counts no silence before that time, and background work waits beyond its timeouts. Clients'
 * requests keep their deadlines. Like the detector's verdict, this is only a hint: no quorum is counted by it.
 */
#ifndef KV_REPLICATION_PEERS_TRANSFER_H
#define KV_REPLICATION_PEERS_TRANSFER_H

#include "replication/core/call.h"

/** SEEN_US has that time for each of NODES_MAX nodes, or 0. */
void transfer_note(struct node_core *core, const usec_t *seen_us);

/** True if a response that was due at DUE_US may only be held up by a transfer with one of the COUNT NODES. */
bool transfer_delays(const struct node_core *core, const node_id *nodes, uint32_t count, usec_t due_us);

/** For call_wait_while, after call_start. */
call_delay_fn transfer_delays_call;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The native protocol: what a frame from a client or another node means, and whether its sender may send it.
 *
 * Administration is answered here; everything else goes to the core of the shard that owns it. A frame that is not
 * allowed gets an error reply. The handlers run on a shard's thread, with that shard as their owner.
 */
#ifndef KV_SERVER_API_NATIVE_H
#define KV_SERVER_API_NATIVE_H

#include "server/link/conn.h"
#include "server/link/peer.h"

/** For incoming connections, and for outgoing links to other nodes. */
extern const struct conn_events native_conn_events;
extern const struct peer_events native_peer_events;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/** What a node says of itself when it connects to another one, and how that one judges it. */
#ifndef KV_REPLICATION_HELLO_H
#define KV_REPLICATION_HELLO_H

#include "proto/msg.h"

struct node_core;

/** Fills a HELLO, or the reply to one, with what this core knows of itself; slices live as long as the core. */
void hello_fill(const struct node_core *core, struct msg_hello *ret);

/**
 * Judges the HELLO of a peer that connects: right cluster, known and not removed identity under its own index, not an older or
 * copied process of an identity seen before. Returns KV_OK, KV_WRONG_CLUSTER, KV_NOT_READY, KV_DENIED or KV_IDENTITY with the reason
 * in ERR. Who can only be judged later is let in: see hello_lacks_map().
 */
enum kv_status hello_judge(const struct node_core *core, const struct msg_hello *hello, struct error *err);

/**
 * True if whoever says HELLO can only be judged by a map that this node has yet to get: it has none, or was away while others came.
 * Nothing but a map is taken from such a node until then, and maybe nobody else is left who could bring one.
 */
bool hello_lacks_map(const struct node_core *core, const struct msg_hello *hello);

/** As hello_judge(); a process that is let in is the one that the identity stands for from then on. */
enum kv_status hello_admit(struct node_core *core, const struct msg_hello *hello, struct error *err);

#endif

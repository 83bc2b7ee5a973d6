/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The receiver's side of hinted handoff: how many keys senders may push, and marks that are handed on to this node.
 *
 * A shard divides its transfer rate (replication/core/pace.h) among the senders that ask, and grants it a page at a time.
 * It grants nothing while it is overloaded, and little while its disk is degraded: a node that returns must not be buried
 * by what it missed.
 */
#ifndef KV_REPLICATION_HINT_CREDIT_H
#define KV_REPLICATION_HINT_CREDIT_H

#include "proto/msg.h"

struct node_core;

/** OP_HINT_OPEN of FROM: grants keys out of this node's budget, or takes a mark over. */
void hint_credit_asked(struct node_core *core, node_id from, const struct msg *m);

/** Notes the size of a hinted push that arrived, by which the rate in bytes becomes a number of keys. */
void hint_credit_pushed(struct node_core *core, const struct msg_replica *push);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Delegation: a replica passes the updates of a contended key to the key's preferred coordinator.
 *
 * The problem: ballots of several nodes on one key preempt each other, and only writes that wait on the same node can be combined
 * (combine.h). Clients that do not know the cluster map, such as Redis clients behind a load balancer, reach every node.
 *
 * The algorithm: once a ballot of this core was preempted (turn.h), it forwards the key's updates to the preferred coordinator
 * (peers/nearest.h). A node that is far from a quorum does so as soon as it sees a rival (fairness.h). That is only routing; any node may still coordinate. If the other node cannot serve a write or does not
 * respond, this one takes it back. It does so as a retry if the write may have been applied, so a write is delegated only if it
 * has a request ID and t0, and if a record keeps its whole result.
 *
 * A late response may only mean a long queue, and a retry would then compete with the ballots that shorten it. So a write stays with
 * a responsive node if that node's ballots are at least half full, or if the write is part of a pipeline (op/chain.h).
 */
#ifndef KV_REPLICATION_OP_DELEGATE_H
#define KV_REPLICATION_OP_DELEGATE_H

#include "replication/op/op.h"

/** Takes over OP, the strong write that M asks of this replica, if it is better delegated. False: nothing was done. */
MUST_USE bool op_delegate(struct node_core *core, struct op *op, const struct msg *m);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Delegation of a contended transaction to another region.
 *
 * The problem: a distant coordinator holds its locks for several long round trips, and only transactions that wait on one core commit
 * as a group (commit_queue.h). Regions that want the same keys would take turns, at the pace of the farthest.
 *
 * The algorithm: once a key is contended (call.h), the whole request goes to the preferred coordinator of its first key, if that is in
 * another region. If that node cannot serve it or becomes overdue, this core takes it back as a client's retry would. So only a
 * transaction with a request ID is delegated. op/paxos/op_delegate.h does the same for single writes.
 */
#ifndef KV_REPLICATION_TXN_DELEGATE_H
#define KV_REPLICATION_TXN_DELEGATE_H

#include "replication/txn/txn.h"

/** Takes over TXN, which M has just started, if it is better delegated. False: nothing was done. */
MUST_USE bool txn_delegate(struct node_core *core, struct txn *txn, const struct msg *m);

#endif

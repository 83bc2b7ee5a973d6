/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A transaction that is one command on several collections, such as LMOVE or SINTERSTORE (UPDATE_COMMAND).
 *
 * Each key argument is a step: an update if the command may change it, and otherwise a read. So grants, locks and the transaction's
 * record apply as to any other, and a retry gets the same reply. That reply is the value of the first result, also if it is an error.
 */
#ifndef KV_REPLICATION_TXN_COMMAND_H
#define KV_REPLICATION_TXN_COMMAND_H

#include "replication/txn/steps.h"

/** Why TXN, for which txn_is_command holds, is not such a command (static storage), or NULL. */
const char *txn_command_flaw(const struct msg_txn *txn);

/** Takes the place of steps_run, for a transaction without a flaw. The steps have a page set. */
struct response txn_command_run(const struct node_core *core, struct steps *steps, struct buf *results);

#endif

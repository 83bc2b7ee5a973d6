/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Hinted handoff for committed writes.
 *
 * The problem: hints, and the age of copies that bounded reads rely on (op/staleness.h), are kept by a replica of the key. A transaction's
 * coordinator need be none, and may die before all replicas have its writes.
 *
 * So APPLY makes one replica of each lock's quorum *owe* the write to the others. APPLIED then names the nodes that have all writes, and
 * that replica leaves hints for the rest. Without APPLIED it leaves hints for all, after a while.
 *
 * The core owns all debts. Nothing fails.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_DEBT_H
#define KV_REPLICATION_TXN_LOCKS_DEBT_H

#include "replication/txn/locks/hold.h"

struct debt;

/** For the writes of HOLD. It is paid with hints at DUE_US, unless APPLIED has come. The result is valid until the step ends. */
struct debt *debt_open(struct node_core *core, const struct hold *hold, usec_t due_us);

void debt_add(struct debt *debt, const struct disk_key *key, const struct txn_write *write);

/** This replica had the writes of HOLDER from its record, but its APPLY has made others owe them. */
void debt_forgive(struct node_core *core, const struct txn_name *holder);

/** APPLIED. */
void debt_told(struct node_core *core, node_id from, const struct msg *m);

void debt_free_all(struct node_core *core);

#endif

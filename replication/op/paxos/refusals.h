/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Provisional refusals, which spare a chain from storing a large value again when none of its writes changes it.
 *
 * The problem: a chain records each refusal in the key's record (op/chain.h), and a record is stored whole. Four pipelined puts with
 * if_absent would write the 100 KB that refuse them.
 *
 * So if the running write and all that wait behind it are refused by a stable record, they get their refusals without an ACCEPT. Those
 * are provisional: they end their chains, so no later write can change the key before the client has heard them. The client discards one
 * if it has to send an earlier write again. tests/model/chain.cc has the same rules.
 */
#ifndef KV_REPLICATION_OP_PAXOS_REFUSALS_H
#define KV_REPLICATION_OP_PAXOS_REFUSALS_H

#include "replication/op/op.h"

/**
 * LEADER has made no attempt, and has noted its failure on M, which is stable and has its value. True if LEADER is answered and freed, or has
 * begun another PREPARE. False: its refusal has to be recorded.
 */
MUST_USE bool refusals_spare_accept(struct node_core *core, struct op *leader, const struct record *m);

#endif

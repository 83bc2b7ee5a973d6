/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The clocks in replies to clients, and in responses of replicas.
 *
 * A reply carries the node's clock, from which the client makes the versions of its writes. The clock is left out
 * while the failure detector finds that most other nodes contradict it, or during a setback.
 *
 * For example, n1's clock is an hour behind. If its replies carried that time, a client's next eventual put would lose to a value
 * from half an hour ago. So they carry 0.
 */
#ifndef KV_REPLICATION_PEERS_REPLY_CLOCK_H
#define KV_REPLICATION_PEERS_REPLY_CLOCK_H

#include "replication/core/step.h"

struct node_core;

/** Answers a client of this core. M is copied; what it points to must live as long as the actions. */
void core_reply(struct node_core *core, uint64_t client, const struct msg *m);

/** Advances the clock past the records in M, a replica's response; a promise may be dated ahead (op/paxos/fairness.h). False if no correct clock can have made them: M counts as refused. */
MUST_USE bool reply_take_clocks(struct node_core *core, const struct msg *m);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Fairness between the proposers of distant regions.
 *
 * The problem: ballots are clock readings. One from far away is old when it arrives, and its ACCEPT comes a long round trip later.
 * A busy proposer near the quorum would refuse the first and preempt the second, every time.
 *
 * For example, n1 writes k every 2 ms, and n3 is 40 ms away. A ballot that n3 dates 0 ms arrives at 40 ms, when n1 has already
 * used 38 ms. So n3 dates its next one more than 40 ms ahead, and n1 waits for its ACCEPT.
 *
 * The algorithm has one rule for each:
 *
 *   - A proposer that was refused dates its next ballot ahead, by a little more than the time that the ballot travels.
 *   - A proposer whose own replica has just promised a distant ballot waits for that ballot's ACCEPT before it prepares.
 *     With regions it also waits for that of a neighbour whose quorum is distant.
 *
 * The lead stays in the promises of that one key. No clock takes it over, and the ACCEPT waits until the ballot's time has come. Otherwise
 * writes of other keys would be dated ahead, and win against later ones. Later writes to the key are delegated (op_delegate.h).
 *
 * Reads that need a ballot take no turns, so many of them could preempt each other for ever. Once one has been preempted several
 * times, a core starts only one such ballot in a few round trips. The other reads read again, and find what that ballot settled.
 */
#ifndef KV_REPLICATION_OP_PAXOS_FAIRNESS_H
#define KV_REPLICATION_OP_PAXOS_FAIRNESS_H

#include "replication/op/op.h"

/** By how much OP dates its next ballot ahead; 0 unless its last one was refused. */
usec_t fairness_lead_us(const struct node_core *core, const struct op *op);

/** How long the ACCEPT of a distant ballot on the key of OP may still take; 0 if none is expected. */
usec_t fairness_wait_us(const struct node_core *core, const struct op *op);

/** How long OP waits for that before it prepares. After a wait, the next call returns 0. */
usec_t fairness_yield_us(const struct node_core *core, struct op *op);

/** Before the read OP prepares: true if it is to read again instead. */
MUST_USE bool fairness_read_yields(struct node_core *core, const struct op *op);

/** The ballot of OP has served its purpose. If the node ran it for itself, the next read need not wait. */
void fairness_note_success(struct node_core *core, const struct op *op);

/**
 * True if this replica has just seen another node write KEY, and COORDINATOR would finish a request of ROUNDS rounds as soon as
 * this node, including the way there and back. Then there is nothing to gain by meeting the rival first.
 */
bool fairness_rival_is_better(const struct node_core *core, uint32_t bucket, struct slice key, node_id coordinator,
			      uint32_t rounds);

/** True if this replica remembers that another node has lately written the key of OP, or has prepared to. */
bool fairness_has_rival(const struct node_core *core, const struct op *op);

#endif

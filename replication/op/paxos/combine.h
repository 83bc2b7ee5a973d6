/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Write combining: the strong writes that wait in a key's turn share the ballot of the one that runs, the leader.
 *
 * The problem: a ballot takes a round trip and an fsync, and a key has one at a time. That would limit a counter to about a thousand
 * increments a second.
 *
 * The algorithm: the leader applies the waiting writes to its own new value, in their order, and has a quorum accept only the last
 * value. The record names the last write, and its lineage names the others, each with its version, request ID and result. Replicas and
 * retries therefore see what a series of ballots would have left, and all these attempts take effect together or not at all.
 *
 *   - A ballot reserves the BALLOT_WRITES_MAX clock readings that end with it. The writes take the last of them as their versions.
 *     These must lie above the record that the ballot builds on.
 *   - A waiting write has sent no PREPARE of its own. It joins only if the ballot is new enough for it, and if its earlier attempts
 *     are dead (fate.h): by the base's ancestry, or because they were combined with the leader's. The first write that cannot join ends the
 *     combination and leads the next ballot.
 *   - A write whose condition fails makes no attempt. It has read a value in between, and says so only once the quorum has accepted.
 *     In a chain (op/chain.h) it does make one, whose result is the failure, and it may also lead.
 *   - A retry joins only a ballot above its direct window, and records a failed condition too. So does OUTCOME, whose attempt
 *     cancels its request.
 *   - A write keeps its place in the queue meanwhile. If the ballot fails, it has an open attempt like any other write.
 *
 * tests/model/combine.cc has the same rules. Nothing here allocates memory that outlives an operation, and nothing fails: a write
 * that cannot join keeps waiting.
 */
#ifndef KV_REPLICATION_COMBINE_H
#define KV_REPLICATION_COMBINE_H

#include "replication/op/op.h"

/** A fresh ballot for OP, up to LEAD_US ahead, with versions reserved below it if OP has a turn. False as core_fresh_version. */
MUST_USE bool combine_fresh_ballot(struct node_core *core, struct op *op, usec_t lead_us, struct version *ret);

/** The record of a ballot, while it is being made. */
struct combination {
	struct record *rec;
	struct blob *value;  /* borrowed from an operation: what rec->value lies in */
	struct lineage *lin; /* room for LIN_MAX */
	uint32_t lin_count;  /* the writes before the last one, newest first */
	bool changes;        /* one of its writes has changed the key */
};

/**
 * Adds waiting writes to MADE, which holds what LEADER makes of BASE. Returns the version of the leader's own attempt:
 * its ballot if no other write follows it.
 */
MUST_USE struct version combine_waiting(struct node_core *core, struct op *leader, const struct record *base,
					struct combination *made);

/** Lists the replies that have to be stored before LEADER's ballot is sent, and returns their number. They are borrowed. */
uint32_t combine_replies(const struct op *leader, struct attempt_reply ret[BALLOT_WRITES_MAX]);

/** A quorum has accepted LEADER's ballot: answers and frees the writes that joined it. */
void combine_accepted(struct node_core *core, struct op *leader);

/** A later ballot of LEADER found that its ATTEMPT took effect: answers and frees the waiting writes that were combined with it. */
void combine_found(struct node_core *core, struct op *leader, struct version attempt);

/** LEADER's PREPARE has found M stable: answers and frees the waiting retries that have an attempt among its ancestors. */
void combine_settle_retries(struct node_core *core, struct op *leader, const struct record *m);

/** LEADER lacks pages of ROOT, and leaves to load them. So do the next writes that would only spend a PREPARE to find the same. */
void combine_fetch(struct node_core *core, struct op *leader, const struct record *root);

#endif

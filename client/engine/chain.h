/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Pipelines the strong writes of a key without losing their order.
 *
 * The problem: a write that waits for the response to the one before it (order.h) takes a round trip and an fsync, where a node could
 * have put dozens into one ballot.
 *
 * The algorithm is go-back-N. The oldest member of a chain is routed like any request, and each of its tries begins a new *run*, with a new
 * ID. The others follow it on the same link, numbered in order, within a window. A node applies a write of a run only after its
 * predecessor, and otherwise refuses it (replication/op/chain.h). A member whose try has failed waits for the next run.
 *
 * A member that waits is NEW or BEHIND, and gets request_take_turn. A chain is freed with its last member. I/O thread only.
 */
#ifndef KV_CLIENT_ENGINE_CHAIN_H
#define KV_CLIENT_ENGINE_CHAIN_H

#include "base/ilist.h"

struct link;
struct request;

/** Part of a request. Zeroed, it is in no chain. */
struct chain_seat {
	struct write_chain *chain; /* read-only */
	struct ilink link;         /* private, and below */
	uint64_t offset;           /* the bytes of its run before it */
};

/** True if nodes would keep R in its place, and a retry gets its result. That can change between tries, with the bucket's policy or the loss of a quorum. */
bool write_chain_suits(const struct request *r);

/** True if R, which is NEW and suits, may join the chain of LEADER, or begin one with it. */
bool write_chain_takes(const struct request *leader, const struct request *r);

/** Makes R the last member. */
void write_chain_join(struct request *leader, struct request *r);

/** True if R has an earlier member before it. */
bool write_chain_is_follower(const struct request *r);

/** The link on which the follower R can be sent now; NULL if it has to wait. */
struct link *write_chain_link(const struct request *r);

/** R, which may be in no chain, is QUEUED. Gives it its place in a run. */
void write_chain_note_queued(struct request *r);

/** R, which may be in no chain, has ended. */
void write_chain_leave(struct request *r);

#endif

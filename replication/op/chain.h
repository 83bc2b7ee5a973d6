/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Chains: strong writes that a client pipelines, and that take effect in its order.
 *
 * The problem: two writes in flight can overtake each other. One is refused by a guard, waits for a lock or a page, or is retried at another
 * node. A client that waits for each response gets only one write for each round trip.
 *
 * The algorithm: the client numbers its writes from 1 under a random ID (struct msg_chain). Their coordinator keeps two rules:
 *
 *   1. A write is evaluated only once its predecessor is decided, or after it in the same ballot or group of transactions, which takes
 *      effect as a whole. If the predecessor has not come here, or has ended undecided, the write is refused with KV_CONFLICT.
 *   2. A failed condition is recorded under its request ID, like a write. Its response may be lost, and a retry that evaluated it again
 *      would do so after its successors.
 *
 * So a core may forget any chain, and a node that forwards writes need know nothing of theirs. The client begins a new chain with
 * its oldest open write (client/engine/chain.h). tests/model/chain.cc has the same rules.
 *
 * The core owns the chains, and an operation or a transaction its member. Nothing here fails or answers a request.
 */
#ifndef KV_REPLICATION_OP_CHAIN_H
#define KV_REPLICATION_OP_CHAIN_H

#include "base/hmap.h"
#include "base/ilist.h"
#include "proto/msg.h"

#define CHAIN_BROKEN_TEXT "an earlier write of its chain was not decided here; send it again after that one"

struct node_core;
struct op;

/** All private. */
struct chains {
	struct hmap by_id;
	struct ilist idle; /* without members, longest first: the next write may be on its way */
	uint32_t idle_count;
};

/** Part of an operation or a transaction. Zeroed, it belongs to no chain. */
struct chain_member {
	struct msg_chain place; /* public: from the request */
	struct op *op;          /* public: NULL for a transaction */
	bool sleeps;            /* public: the timer of `op` is to fire when the predecessor moves on */
	struct chain *chain;    /* private, and below */
	struct ilink link;
};

void chains_init(struct chains *all);

/** Every member has left. */
void chains_release(struct chains *all);

static inline bool chain_has(const struct chain_member *member) { return member->place.id != 0; }

/** True if a chained write that ends with STATUS and REFUSAL has that result in every retry. */
static inline bool chain_is_decision(enum kv_status status, enum update_refusal refusal)
{
	return status == KV_OK || status == KV_CONDITION_FAILED || refusal != REFUSAL_NONE;
}

/** This core coordinates MEMBER. Repeated calls do nothing. */
void chain_enter(struct node_core *core, struct chain_member *member);

/** True if MEMBER has no predecessor left to wait for. It then stays so. */
bool chain_is_due(const struct chain_member *member);

/** What MEMBER, which is not due, waits for. NULL: its chain is broken, and it has to be refused. */
const struct chain_member *chain_predecessor(const struct chain_member *member);

/** MEMBER has queued for its key's turn, or is about to leave. */
void chain_wake_successor(struct node_core *core, const struct chain_member *member);

/** MEMBER has its decision. */
void chain_note_decided(const struct chain_member *member);

/** MEMBER, which need not have entered, has ended. */
void chain_leave(struct node_core *core, struct chain_member *member);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the *holder* of a key that has no quorum, and has it serve a request at level available (held.h).
 *
 * The problem: if each node held what its own clients send, survivors that reach each other would each have their own session and
 * counter. And a node that is no replica has nothing to update.
 *
 * So the holder is the key's first reachable replica, unless the node that was asked holds the key already. It reads its held write, or
 * else its copy, evaluates the request (holder_write.h), and answers after the fsync. Nodes may disagree about who that is, since the
 * writes of any number of holders merge. A get, put or delete goes on to the next replica after a failure, and with none left, this node holds
 * a put or delete. Any other write is sent once, because no record could tell its second try from the first.
 *
 * A request is copied, and the core owns that copy.
 */
#ifndef KV_REPLICATION_HELD_HOLDER_H
#define KV_REPLICATION_HELD_HOLDER_H

#include "replication/held/held_gate.h"
#include "replication/op/op.h"

/** All private. */
struct holder {
	struct ilist visits;
	uint32_t count;
};

void holder_init(struct node_core *core);
void holder_release(struct node_core *core);

/** True if M, a valid operation, is for its key's holder or is refused for lack of a quorum. It will then be answered. */
MUST_USE bool holder_takes(struct node_core *core, const struct arrival *arrival, const struct msg *m);

/** Answers in place of OP, a get, put or delete at level available whose quorum has not responded. */
void holder_take_over(struct node_core *core, const struct op *op, bool in_doubt);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Stored replies: what a write of one key returns, kept for its retries if that does not fit into the key's lineage.
 *
 * The problem: n1 commits LPOP, and dies before it responds. The retry at n2 finds that the pop has taken effect, but the item is in no
 * record any more.
 *
 * The algorithm is write-ahead logging. Before a ballot sends its ACCEPT, its coordinator stores the replies of its attempts on a quorum.
 * So the reply of every attempt that any replica has can be read, whoever has finished the ballot and whichever nodes have restarted.
 *
 * The replies go into finished transaction records, which already move, expire and stay hidden as they should. The records' names
 * follow from the key and the ballot, and lie in the key's partition, so they need no other quorum. A ballot that fails leaves
 * a record that nobody asks for. Together the records of a ballot hold these bytes:
 *
 *   u32 size of the rest | for each attempt: version 16, u32 size, reply
 *
 * An expired record keeps its value until the purge, which takes hours. So the coordinator deletes a bulky one after REPLY_BULKY_US.
 *
 * A write goes on without a stored reply if the disks have used up their reserve, because a pop is a way to empty them.
 */
#ifndef KV_REPLICATION_TXN_STORED_REPLY_H
#define KV_REPLICATION_TXN_STORED_REPLY_H

#include "replication/core/core.h"

/*
 * The hooks store_replies and recall_reply (core/hooks.h). OP waits, and may end or leave its phase at any time. Otherwise a write
 * ends with op_replies_stored. After a write that has failed, and after any read, the timer of OP is due at once.
 */
void stored_reply_write(struct node_core *core, struct op *op, const struct attempt_reply *replies, uint32_t count);
void stored_reply_read(struct node_core *core, struct op *op, struct version ballot, struct version attempt);

void stored_reply_free_all(struct node_core *core);

#endif

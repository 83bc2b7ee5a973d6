/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Answers LOCK at this core's replica.
 *
 * A request takes the keys that are free, and waits for the others (hold.h). Its sender is told that it waits. When it has all, it journals
 * them and reads their copies. It replies once both are durable, since a quorum is made of such replies.
 *
 * Each key gets an answer of its own, so one that is refused does not take this replica from the quorums of the others. A request may be
 * repeated, and shows the present copies then. One that is dropped or refused leaves its locks to its hold.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_LOCK_SERVE_H
#define KV_REPLICATION_TXN_LOCKS_LOCK_SERVE_H

#include "replication/txn/locks/hold.h"

/** LOCK. A malformed one gets no reply. */
void lock_serve_asked(struct node_core *core, node_id from, const struct msg *m);

/** Ends the requests of HOLD without a reply, because its coordinator has ended the attempt. */
void lock_serve_drop_all(struct node_core *core, struct hold *hold);

/** Ends them with LOCK_BUSY, because somebody else has. */
void lock_serve_refuse_all(struct node_core *core, struct hold *hold);

void lock_serve_free_all(struct node_core *core);

/** HOLDER has sent APPLY. A LOCK that this has overtaken is ignored, since others would wait for its locks in vain. */
void lock_serve_note_end(struct node_core *core, const struct txn_name *holder);

#endif

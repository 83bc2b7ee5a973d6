/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A read that has found its key locked, and that may not miss a transaction which has committed.
 *
 * For example, k is 1, and transaction T has locked it to write 2. A get of k reads T's record, and returns 2 if T has committed
 * and otherwise 1.
 *
 * It reads the holder's record, and the parent of one that is linked. If the holder has not committed by then, it had not when the lock was seen, so the old value was
 * current at that moment. If it has, the record has the new value, which was current at the later of those two moments. The read
 * neither waits nor aborts anybody.
 *
 * Only if the record has dropped its writes, or a value has expired, the read waits for the end of the lock (lock_queue.h).
 *
 * A strong read also waits for an undecided holder with INTENT_EARLY, which may have taken effect before the read began. It waits for
 * one such lock at most: the next was taken during the read, so the value under it was current then.
 */
#ifndef KV_REPLICATION_TXN_LOCKED_READ_H
#define KV_REPLICATION_TXN_LOCKED_READ_H

#include "replication/op/op.h"

/** Takes over the GET OP, whose best record is locked, and answers it. */
void locked_read_start(struct node_core *core, struct op *op);

void locked_read_free_all(struct node_core *core);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An eventual put whose whole size does not fit its bucket's quota. It may replace a value, so this node's copy is read, and the put
 * reserves only the difference (quota.h).
 */
#ifndef KV_REPLICATION_BUCKET_OVERWRITE_H
#define KV_REPLICATION_BUCKET_OVERWRITE_H

#include "replication/op/op.h"

/** Takes over OP, which has not started, on a replica of its key. Starts it, or fails it with KV_NO_SPACE or KV_STALE. */
void overwrite_start(struct node_core *core, struct op *op);

#endif

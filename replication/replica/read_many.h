/* SPDX-License-Identifier: Apache-2.0 */
/**
 * READ_MANY: one core's copies of several keys at one instant, for txn/batch_read.h. proto/peer.proto has the format.
 *
 * It is served from memory and never waits. It fails as a whole unless each copy is durable, strong and unlocked.
 */
#ifndef KV_REPLICATION_REPLICA_READ_MANY_H
#define KV_REPLICATION_REPLICA_READ_MANY_H

#include "base/bytes.h"
#include "replication/core/core.h"
#include "replication/model/record.h"
#include "replication/replica/replica_limits.h"

/** Adds a key to the value of a request. */
void read_many_append_key(struct buf *keys, uint32_t bucket, struct slice key, bool want_value);

/** Sets the bucket, the key and want_value of RET. The key is borrowed from IN. False if it is malformed. */
MUST_USE bool read_many_take_key(struct reader *in, struct msg_replica *ret);

void read_many_append_copy(struct buf *copies, const struct record *rec, struct slice value);

/** The next copy in the value of a reply, pointing into it. It has only what a read returns. Check IN->failed. */
struct record read_many_take_copy(struct reader *in);

/**
 * Appends the value of the reply to M, a request of FROM, to COPIES. They are incomplete unless it returns KV_OK.
 * KV_CONFLICT means that a key is being written, so that another try may soon succeed.
 */
MUST_USE enum kv_status read_many_serve(struct node_core *core, node_id from, const struct msg *m,
					struct buf *copies);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs rollback detection (replication/peers/revert_detector.h) for a node: keeps its state behind a mutex, writes its row and sends its
 * messages from shard 0, and stops the node if it was reverted.
 */
#ifndef KV_SERVER_SHARD_PROGRESS_H
#define KV_SERVER_SHARD_PROGRESS_H

#include "proto/msg.h"
#include "storage/store.h"

struct node_progress;
struct shard;

/** Reads what STORE has. NONCE is random at each start. KV_CORRUPT, KV_IO: it cannot be read. */
enum kv_status progress_new(struct store *store, uint64_t nonce, struct node_progress **ret, struct error *err);

/** After the shards are freed. NULL is allowed. */
void progress_free(struct node_progress *p);

/** Begins and ends the periodic work. S is shard 0; stopping without a start is allowed. */
void progress_start(struct shard *s);
void progress_stop(struct shard *s);

/** True if the last HELLO of NODE showed that it was reverted. Any thread. */
bool progress_refused(const struct node_progress *p, node_id node);

/* On the thread of S, which is any shard. */

/** The progress marks for a HELLO to node TO, or for a reply. Valid until the next call on this thread. */
struct progress_marks progress_greet(struct shard *s, node_id to, bool reply);

/** Judges a peer's HELLO, or its reply. KV_IDENTITY: the sender was reverted. KV_CLOSED: this node was, and is stopping. KV_NOT_READY: a dispute. */
enum kv_status progress_judge(struct shard *s, const struct msg_hello *hello, bool reply, struct error *err);

/** See revert_detector_disputes. */
bool progress_disputes(struct shard *s, const struct msg_hello *hello, struct error *err);

void progress_hear(struct shard *s, node_id from, const struct msg_progress *m);

#endif

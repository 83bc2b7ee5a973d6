/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Removes the index rows of keys that are deleted, expired or absent, so that only the first scan pays for them.
 *
 * For example, a queue has deleted job/1 to job/9999. The first scan of job/ passes all their rows and reports them. Once they
 * are removed, a scan begins at job/10000.
 *
 * A scan that passes such a row sends TIDY to the core of this node that owns the key. That core reads the key strongly,
 * which makes the deletion stable or writes the tombstone of an expired value, and then sends UNLIST to the replicas.
 *
 * A scan passes rows much faster than they can be read, so the keys wait in a queue, each at most once. The reads yield
 * to clients. A key is forgotten if the queue is full, its read fails or the node restarts. The next scan reports it again.
 */
#ifndef KV_REPLICATION_RANGE_INDEX_CLEANUP_H
#define KV_REPLICATION_RANGE_INDEX_CLEANUP_H

#include "replication/core/timer.h"
#include "replication/range/range_limits.h"

/** All private. */
struct index_cleanup {
	struct ilist queue; /* of struct index_cleanup_key */
	struct hmap queued; /* the same, by the hash of bucket and key */
	size_t size;        /* of their memory */
	uint32_t reads;     /* in flight */
	struct core_timer timer;
};

void index_cleanup_init(struct node_core *core);

/** After the operations were freed. */
void index_cleanup_release(struct node_core *core);

/** Reports the dead record at KEY to the core that owns it. */
void index_cleanup_report(struct node_core *core, const struct disk_key *key);

/** A TIDY request. */
void index_cleanup_asked(struct node_core *core, node_id from, const struct msg *m);

#endif

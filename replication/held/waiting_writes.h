/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Answers one question: is an acknowledged write still waiting on this core?
 *
 * For example, this node holds a put of k while the other replicas have a tombstone. The tombstone must not be purged until that
 * put has been compared with it.
 *
 * Such a write is stored beside the data, so no record, journal or Merkle tree shows it yet. There are two kinds: held writes
 * (held_store.h) and rescued ones (replication/replica/rescue.h). Purges, drains and archive marks must allow for both, and
 * ask here. server/backup/backup_waiting.h reads the same writes from a store.
 */
#ifndef KV_REPLICATION_HELD_WAITING_WRITES_H
#define KV_REPLICATION_HELD_WAITING_WRITES_H

#include "replication/model/version.h"

struct node_core;

/** The writes of one partition whose origin is at most `floor`. */
struct waiting_scope {
	uint16_t partition;
	struct version floor;
};

/** True if a write in SCOPE may be waiting; NULL means any write. Also true until the core has looked at its disk. */
bool waiting_write_exists(const struct node_core *core, const struct waiting_scope *scope);

#endif

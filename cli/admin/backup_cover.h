/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which partitions a set of nodes covers: half of a partition's replicas or more have every write that was acknowledged by a majority.
 */
#ifndef KV_CLI_BACKUP_COVER_H
#define KV_CLI_BACKUP_COVER_H

#include <kv/client.h>

#include "base/base.h"

/** The replicas of all partitions, by one map. */
struct backup_cover {
	uint32_t partitions;
	struct kv_location *rows;
	uint64_t epoch;
};

/** RET is released also after an error. */
enum kv_status backup_cover_take(struct kv_client *client, struct backup_cover *ret, struct kv_error *err);
void backup_cover_release(struct backup_cover *cover);

/**
 * How many partitions have no majority among the nodes that HAS tells of, by index. During a move, every write reaches a majority of
 * the old replicas, so those count. If the move ended between BEFORE and AFTER, only the replicas that stayed count, and they must be a
 * majority of both sets: one that left may have deleted its copy, and one that came may not have had it yet.
 */
uint32_t backup_cover_lacks(const struct backup_cover *before, const struct backup_cover *after,
			    bool (*has)(const void *arg, uint16_t node), const void *arg);

#endif

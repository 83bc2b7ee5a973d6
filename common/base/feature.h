/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Feature levels. During a rolling upgrade, old nodes must be able to read whatever new nodes send and store. So each new format or
 * message has a level, and is used only once `kvctl upgrade finalize` has raised the cluster's map to it. A released level never changes.
 */
#ifndef KV_BASE_FEATURE_H
#define KV_BASE_FEATURE_H

#include <stdint.h>

#define LEVEL_LOWEST  11 /* that of the release before this one, and the lowest at which a cluster runs */
#define LEVEL_ADOPTED 12 /* no earlier release runs; it brings nothing else */
#define LEVEL_HIGHEST 13 /* that of this release, at which a new cluster runs */

#define FEATURE_NEW_COMMANDS 13 /* the commands with COLL_LEVEL_13 may travel between nodes */
#define FEATURE_LOCK_JOURNAL                                                                                       \
	13 /* a lock is a promise in a journal, and the Redis port reuses its transaction records */
#define FEATURE_FIELD_EXPIRY 13 /* the fields of a hash can expire */
#define FEATURE_PLACED_KEYS  13 /* new pages and deletion lists are in the partition of the keys that they serve */

/** The level at which a map that was written at STORED runs. Every node applies the same rule, so they need no agreement. */
static inline uint64_t feature_level_raised(uint64_t stored)
{
	return stored < LEVEL_LOWEST ? LEVEL_ADOPTED : stored;
}

#endif

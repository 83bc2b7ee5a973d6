/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The committed deletion lists (replication/model/deletion_list.h) in the stores of a backup. A merge carries them out, so that a backup
 * from the middle of a large deletion has all of it. They are kept in memory.
 */
#ifndef KV_SERVER_BACKUP_DELETIONS_H
#define KV_SERVER_BACKUP_DELETIONS_H

#include "base/arena.h"
#include "base/hmap.h"
#include "server/backup/backup_merge.h"

/** Private. Zeroed, it is empty. */
struct backup_deletions {
	struct hmap keys;
	struct arena arena;
};

/** Fills D, which is empty, from the open SOURCES. It has to be released after an error too. */
enum kv_status backup_deletions_load(struct backup_deletions *d, const struct backup_source *sources, size_t count,
				     struct error *err);

/** True if a list deletes the value of KEY that has ORIGIN. */
bool backup_deletions_cover(const struct backup_deletions *d, uint32_t bucket, struct slice key,
			    struct version origin);

/** Fits CLEANUP. */
void backup_deletions_release(struct backup_deletions *d);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the parts of a backup in the directories that a user names, each of which is a part or a folder of parts.
 */
#ifndef KV_BACKUP_BACKUP_PARTS_H
#define KV_BACKUP_BACKUP_PARTS_H

#include "backup/backup_list.h"

/** Zero-initialised is empty. It owns the paths. */
struct backup_parts {
	char **paths;
	size_t count;
};

/**
 * Adds at least one path: the parts below PATH in the order of their names, or else PATH itself. A directory beside parts that holds none
 * is added too, so that an unfinished copy causes an error when it is read. Hidden directories and lost+found are skipped.
 */
void backup_parts_add(struct backup_parts *parts, const char *path);

/**
 * KV_REFUSED unless INFOS, which were read from PATHS, are parts of one backup by different nodes. Parts of different backups are of
 * different moments: together they are no state that the cluster ever had.
 */
enum kv_status backup_parts_match(char *const *paths, const struct backup_info *infos, size_t count,
				  struct error *err);

/** Fits CLEANUP. */
void backup_parts_release(struct backup_parts *parts);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the parts of a backup in the directories that a user names, each of which is a part or a folder of parts.
 */
#ifndef KV_BACKUP_BACKUP_PARTS_H
#define KV_BACKUP_BACKUP_PARTS_H

#include "base/base.h"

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

/** Fits CLEANUP. */
void backup_parts_release(struct backup_parts *parts);

#endif

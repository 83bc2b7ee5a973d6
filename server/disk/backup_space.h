/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The disk space that local backups hold.
 *
 * A backup is a directory of hard links to the store's table files. It takes no space at first. But a compaction of a shared file frees
 * nothing, so its output adds to the disk until the backup is removed.
 *
 * One thread measures; any may read the atomic fields. No call fails: a file that cannot be examined counts as empty.
 */
#ifndef KV_SERVER_DISK_BACKUP_SPACE_H
#define KV_SERVER_DISK_BACKUP_SPACE_H

#include <time.h>

#include "base/buf.h"

struct backup_space {
	_Atomic uint64_t count;       /* of backups */
	_Atomic uint64_t shared_size; /* of the store's files that have another link */
	_Atomic uint64_t own_size;    /* of the files that only backups hold */

	/* private */
	struct buf store_path, backups_path;
	struct timespec listed; /* modification time of the directory of backups when it was measured */
	uint64_t total_size;    /* of the files of all backups, each counted once */
};

/** Measures the store and the backups in DATA_DIR. Neither needs to exist. */
void backup_space_init(struct backup_space *b, const char *data_dir);

/** Accepts a zeroed struct. */
void backup_space_release(struct backup_space *b);

/** Measures again if a backup was created or removed. Otherwise it costs one system call. */
void backup_space_follow_backups(struct backup_space *b);

/** Notices the shared files that compactions have replaced. It visits each file of the store, unless none was shared. */
void backup_space_follow_store(struct backup_space *b);

#endif

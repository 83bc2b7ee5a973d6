/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A backup of one node as a directory: the files of its store as they were at a moment, and BACKUP, which lists them.
 *
 * Nothing but BACKUP tells a backup from a store that a node may run on, so BACKUP stays where the files go. Functions that read
 * files may take minutes.
 */
#ifndef KV_BACKUP_BACKUP_DIR_H
#define KV_BACKUP_BACKUP_DIR_H

#include "backup/backup_list.h"

#define BACKUP_FILE "BACKUP"

/** Told of every piece that was read: how many bytes. False ends the work with KV_CLOSED. */
struct backup_watch {
	bool (*read)(void *arg, size_t size);
	void *arg;
};

/**
 * Syncs and hashes all files in PATH and writes BACKUP there, durably, as the last thing. INFO's size and files are filled in. KV_IO with the
 * reason in ERR.
 */
enum kv_status backup_dir_seal(const char *path, struct backup_info *info, const struct backup_watch *watch,
			       struct error *err);

/** Reads BACKUP alone. KV_NOT_FOUND: there is none; KV_CORRUPT: it is damaged; KV_VERSION: of a later format; KV_IO. */
enum kv_status backup_dir_read(const char *path, struct backup_info *ret, struct error *err);

/**
 * Reads all files and compares them with BACKUP. KV_CORRUPT: ERR names the first that is missing, damaged, of another size, or there without being
 * listed.
 */
enum kv_status backup_dir_check(const char *path, const struct backup_watch *watch, struct error *err);

/**
 * KV_IDENTITY if PATH, where a node is to run, is a backup or has one in the place of its store: the node would have forgotten what it promised
 * since. ERR says what to do.
 */
enum kv_status backup_dir_refuse(const char *path, struct error *err);

#endif

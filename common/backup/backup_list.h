/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The text of BACKUP, the file that makes a directory a backup: whose it is, and its files with their sizes and hashes. Its format is in
 * docs/internals/storage-format.md.
 */
#ifndef KV_BACKUP_BACKUP_LIST_H
#define KV_BACKUP_BACKUP_LIST_H

#include "base/buf.h"
#include "base/status.h"
#include "base/types.h"

#define BACKUP_TEXT_MAX 65 /* of a name, with its NUL */

struct backup_info {
	char name[BACKUP_TEXT_MAX]; /* the same on all nodes */
	uint64_t began_ms;          /* since 1970: when it was asked for, the same on all nodes */
	struct uuid cluster, node;
	char node_name[BACKUP_TEXT_MAX];
	char version[BACKUP_TEXT_MAX]; /* of kvd */
	uint64_t map_epoch;
	uint64_t held;       /* nonzero: no transaction was decided between the checkpoints of the nodes */
	uint64_t unrepaired; /* nonzero: deletes.keep_pages was on, so large collections may lack pages */
	uint64_t size;       /* bytes of all files */
	uint32_t files;
	bool has_level_13; /* the store may have rows of that feature level, which release 0.11.0 would misread */
};

struct backup_file {
	char name[BACKUP_TEXT_MAX];
	uint64_t size, hash; /* XXH3 */
};

/** Letters, digits, '-', '_' and '.', which is not the first; 1 to 64 of them. Names of backups and of their files. */
MUST_USE bool backup_name_is_good(struct slice name);

/** Appends the text; FILES are INFO's many. */
void backup_list_write(const struct backup_info *info, const struct backup_file *files, struct buf *out);

/** Reads TEXT, which it changes. *ret_files are the caller's to free. KV_CORRUPT, KV_VERSION: of a later format. */
enum kv_status backup_list_read(struct buf *text, struct backup_info *ret, struct backup_file **ret_files);

#endif

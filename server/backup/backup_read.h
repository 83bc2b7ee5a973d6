/* SPDX-License-Identifier: Apache-2.0 */
/**
 * kvd --read-backup: writes what copied backups of one or more nodes hold, on standard output, as kvctl load reads it.
 */
#ifndef KV_SERVER_BACKUP_READ_H
#define KV_SERVER_BACKUP_READ_H

#include "base/base.h"

enum backup_output {
	BACKUP_VALUES,
	BACKUP_FENCES,  /* also fencing tokens, and a tombstone for each deleted key that has one */
	BACKUP_CATALOG, /* only buckets, roles and users; the other files are not checked */
	/* For kvctl backup restore: a line with a number of bytes, that many bytes with the cluster-wide settings and the catalog,
	 * then the rows of BACKUP_FENCES with expires_ms, which stays right while they wait to be read. A row with "damage"
	 * precedes what is left of a collection that lacks pages. A tombstone with expires_ms stands for an expired value. */
	BACKUP_ALL,
	BACKUP_COLLECTIONS, /* nothing: it only reports those collections, and does not check the files */
	BACKUP_RESTORABLE,  /* the same, and several parts that a restore would refuse count as damaged */
};

/**
 * Checks all files of the directories, which are parts of one backup or folders of them, then writes every value that they hold together. INCOMPLETE: also where no
 * majority of a partition's replicas is among them, or where transactions may be incomplete. Keys of dropped buckets are left out.
 * KEY_FILES (may be NULL) names the keys of encrypted parts, separated by commas.
 * PIECES (may be NULL) is a valid selection (backup/backup_pieces.h). Each row then has its "piece", and these ascend.
 * NO_EXPIRY: the values that lived when the backup began, without their expiry times. Of salvaged parts, all that are stored.
 * Returns the process's exit code: 10 if a file or a collection is damaged, 11 if it refuses.
 */
int backup_read_run(char *const *paths, size_t count, bool incomplete, enum backup_output output,
		    const char *key_files, const char *pieces, bool no_expiry);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * kvd --salvage: turns what is intact in a damaged data directory into a backup, offline.
 *
 * It is the last resort when a majority of replicas refuses to start. The result is a backup and not a repaired node, because a node
 * that may have lost acknowledged writes must never vote again. Restoring the salvaged backups of all nodes into a new cluster takes the
 * newest version of each key, so a write is lost only if every copy of it was damaged.
 *
 * The backup has rescued and held writes, the cluster-wide settings, which are part of the map, and the catalog as far as it is intact.
 *
 * The backup has no purge floors. With them a key that the damage took would count as deleted, and would hide the other nodes' copies.
 */
#ifndef KV_SERVER_SALVAGE_H
#define KV_SERVER_SALVAGE_H

/**
 * Reads DATA_DIR, which is not changed, and makes the directory BACKUP_DIR. Reports on standard output and standard error. Returns the
 * process's exit code: 0, 1 if no backup could be made, 11 if the node runs, BACKUP_DIR exists, the key is missing or wrong, or the store
 * has a format of a later release, whose rows would count as damaged.
 * KEY_FILES (may be NULL) names key files, separated by commas. With one, the backup is encrypted under the node's key.
 */
int salvage_run(const char *data_dir, const char *backup_dir, const char *key_files);

#endif

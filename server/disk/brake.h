/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Stops compactions before they use up the reserve beside a local backup.
 *
 * Compactions normally give back what they take. Those of files that a backup shares do not (backup_space.h), and ENOSPC stops the node.
 * reclaim.h starts none that could do so. But RocksDB starts its own, and a backup or clients' writes can spoil the plan of a running one.
 * So the brake polls the free space, more often as it nears the reserve, and pauses compactions while files are shared.
 *
 * On the thread of server_run. No call fails.
 */
#ifndef KV_SERVER_DISK_BRAKE_H
#define KV_SERVER_DISK_BRAKE_H

#include "server/disk/backup_space.h"
#include "server/disk/commit.h"
#include "server/disk/reclaim.h"

struct brake {
	struct backup_space backups; /* public */
	bool paused;                 /* read-only: RocksDB's own compactions are */
};

/** Before the store in DATA_DIR opens, which it must do as `paused` says: RocksDB would compact at once. */
void brake_init(struct brake *b, const char *data_dir, uint64_t configured_reserve);

/** Accepts a zeroed struct. */
void brake_release(struct brake *b);

/** Looks at the disk and acts. Returns how long the next call may wait. */
usec_t brake_look(struct brake *b, struct store *store, const struct commit *commit, struct reclaim *reclaim);

#endif

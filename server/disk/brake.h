/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Stops compactions before they use up the reserve beside a local backup.
 *
 * Compactions normally give back what they take. Those of files that a backup shares do not (backup_space.h), and ENOSPC stops the node.
 * reclaim.h starts none that could do so. But RocksDB starts its own, and a backup or clients' writes can spoil the plan of a running one.
 * So the brake polls the free space, more often as it nears the reserve, and pauses compactions while files are shared.
 *
 * Pausing and interrupting wait for the disk and for RocksDB's writers, so the brake has a thread of its own. The thread of server_run, which
 * must keep feeding systemd's watchdog, only measures the backups and wakes it. No call fails.
 */
#ifndef KV_SERVER_DISK_BRAKE_H
#define KV_SERVER_DISK_BRAKE_H

#include <pthread.h>
#include <semaphore.h>

#include "server/disk/backup_space.h"
#include "server/disk/commit.h"
#include "server/disk/reclaim.h"

struct brake {
	struct backup_space backups; /* public */
	bool paused;                 /* read-only until brake_start: RocksDB's own compactions are */

	/* private */
	struct store *store; /* NULL unless the thread runs */
	const struct commit *commit;
	struct reclaim *reclaim;
	pthread_t thread;
	sem_t wakes;
	_Atomic bool stopping;
};

/** Before the store in DATA_DIR opens, which it must do as `paused` says: RocksDB would compact at once. */
void brake_init(struct brake *b, const char *data_dir, uint64_t configured_reserve);

/** Accepts a zeroed struct. */
void brake_release(struct brake *b);

/** Starts the thread. The arguments live until brake_stop. */
void brake_start(struct brake *b, struct store *store, const struct commit *commit, struct reclaim *reclaim);

/** Has the thread look at once, because a backup or a compaction may have begun. Does not block. */
void brake_wake(struct brake *b);

/** Ends the thread, if it runs. */
void brake_stop(struct brake *b);

/** What the thread repeats: looks at the disk and acts. Returns how long the next call may wait. */
usec_t brake_look(struct brake *b, struct store *store, const struct commit *commit, struct reclaim *reclaim);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether this node could start again.
 *
 * A node runs on with what it has read at its start. A certificate that expires, a key file that is removed or a mistake in the
 * configuration therefore shows only at the next restart, often on all nodes. So this reads the files as a start would, whenever one has
 * changed. It does not read pipes, try the ports or verify the store.
 *
 * On the thread of server_run. A zeroed struct is ready, and must not move afterwards. No call fails.
 */
#ifndef KV_SERVER_SHARD_RESTART_CHECK_H
#define KV_SERVER_SHARD_RESTART_CHECK_H

#include "base/status.h"
#include "base/types.h"
#include "health/restart.h"
#include "server/sys/file_watch.h"

struct server;

struct restart_check {
	_Atomic enum restart_obstacle obstacle; /* any thread may read it; the rest is private */
	const char *paths[6];
	struct file_watch watch;
	usec_t read_us; /* when the files were last read; 0: never */
};

/** Updates `obstacle`, and logs a change with its details. A start would write REPLAY_SIZE bytes for the write-ahead log. */
void restart_check_look(struct restart_check *r, struct server *s, uint64_t replay_size, usec_t now_us);

#endif

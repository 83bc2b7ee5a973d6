/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether this node could start again.
 *
 * A node runs on with what it has read at its start. A certificate that expires, a key file that is removed or a mistake in the
 * configuration therefore shows only at the next restart, often on all nodes. So this has the files read as a start would
 * (start_files.h), on a thread of its own: the caller also feeds systemd's watchdog, and must not wait for a mount that hangs.
 *
 * On the thread of server_run. A zeroed struct is ready. No call fails.
 */
#ifndef KV_SERVER_SHARD_RESTART_CHECK_H
#define KV_SERVER_SHARD_RESTART_CHECK_H

#include <pthread.h>

#include "base/status.h"
#include "base/types.h"
#include "health/restart.h"

struct server;

struct restart_check {
	_Atomic enum restart_obstacle obstacle; /* any thread may read it; the rest is private */
	struct restart_reader *reader;
	pthread_t thread;
	usec_t asked_us; /* when the reader got its open question; 0: it has none */
};

/** Updates `obstacle`, and logs a change with its details. A start would write REPLAY_SIZE bytes for the write-ahead log. */
void restart_check_look(struct restart_check *r, struct server *s, uint64_t replay_size, usec_t now_us);

/** Ends the thread, or leaves it behind if it hangs. */
void restart_check_release(struct restart_check *r);

#endif

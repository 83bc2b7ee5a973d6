/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How many reads a core may have in flight for its watches and waits: as many as make FEED_READ_BYTES, going by the size of
 * recent replies.
 *
 * These reads bypass admission. If many large ones share the links between the nodes, all of them time out, and their retries keep
 * the links full. The estimate follows a larger reply at once and smaller ones slowly. A zeroed window expects small replies.
 */
#ifndef KV_REPLICATION_FEED_READ_WINDOW_H
#define KV_REPLICATION_FEED_READ_WINDOW_H

#include "base/base.h"
#include "proto/limits.h"
#include "replication/feed/feed_limits.h"

struct read_window {
	size_t reply_size; /* private */
};

static inline void read_window_note(struct read_window *w, size_t reply_size)
{
	w->reply_size = MAX(w->reply_size - w->reply_size / 8, reply_size);
}

/** From FEED_READS_MIN to MOST. */
static inline uint32_t read_window_limit(const struct read_window *w, uint32_t most)
{
	KV_ASSERT(most >= FEED_READS_MIN);
	size_t fitting = FEED_READ_BYTES / MAX(w->reply_size, (size_t)1);
	return (uint32_t)MIN(MAX(fitting, (size_t)FEED_READS_MIN), (size_t)most);
}

#endif

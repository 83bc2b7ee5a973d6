/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Compares a database of Redis with a bucket, and makes the bucket equal to it. Copying, following and the final check of
 * `load --follow` are all this one pass, over all keys or over some. It writes only what differs, so it can be repeated at any time.
 *
 * A replica can lose all its keys during a pass without closing the connection. So no key is deleted before a second connection has
 * confirmed that the server still has the data that it had before the pass. One thread.
 */
#ifndef KV_CLI_REDIS_REDIS_SYNC_H
#define KV_CLI_REDIS_REDIS_SYNC_H

#include "base/types.h"
#include "cli/data/row_writer.h"
#include "cli/redis/redis_source.h"

enum {
	REDIS_SYNC_BATCH_SIZE = 4 << 20, /* bytes of the rows that are compared at a time */
	/* A TTL travels as a duration, so a copy's expiry is off by the time that it took. */
	REDIS_SYNC_REWRITE_MS = 500,    /* a pass over all keys corrects a larger error */
	REDIS_SYNC_TOLERANCE_MS = 5000, /* a check reports a larger error */
	REDIS_SYNC_SHOWN_MAX = 20,      /* keys that a check names */
};

/** The caller sets the first seven fields, which are borrowed, and zeroes the rest. */
struct redis_sync {
	struct ctl *ctl;
	struct redis_source *source;
	struct kv_options options;
	struct row_writer *writer;   /* NULL: a check, which writes nothing and names the keys that differ */
	const struct redis_url *url; /* of the source */
	struct redis_link *witness;  /* the second connection, which is opened when needed */
	uint64_t run; /* redis_info.run, as last checked. The source's own copy changes during a pass */

	/* Read-only, summed over all passes. */
	uint64_t keys;      /* that the source has */
	uint64_t different; /* of those */
	uint64_t extra;     /* keys that only the bucket has */
	usec_t large_us;    /* spent on large collections that did not have to be loaded whole */
};

/**
 * A pass over KEYS, as in redis_source_begin. Failed writes are the writer's to report. KV_CLOSED: Ctrl-C. After any error, the source
 * must be opened again.
 */
enum kv_status redis_sync_run(struct redis_sync *s, uint32_t database, uint32_t bucket, json_t *keys,
			      struct error *err);

#endif

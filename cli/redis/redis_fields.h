/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Asks a Redis server when the fields of its hashes expire.
 *
 * No command returns a hash with those times, and HPEXPIRETIME needs the names. The connection that brings the names is busy with a
 * pipeline or a long reply, so this has one of its own, which it opens for the first hash. One thread.
 */
#ifndef KV_CLI_REDIS_REDIS_FIELDS_H
#define KV_CLI_REDIS_REDIS_FIELDS_H

#include "cli/redis/redis_link.h"

/** The caller sets the first field, which is borrowed, and zeroes the rest. */
struct redis_fields {
	const struct redis_url *url;
	bool is_unknown; /* read-only: the server has no such command, so no field expires */
	bool is_refused; /* read-only: the user may not run it */
	/* private */
	struct redis_link link;
	uint32_t database;
};

/**
 * Gives the fields of HASH, a plain value with all or some of those of KEY, their times. A field that is gone by now gets a time
 * in the past. HASH stays as it is if the server does not know or refuses the command. KV_IO.
 */
enum kv_status redis_fields_add_times(struct redis_fields *f, uint32_t database, struct slice key, struct buf *hash,
				      struct error *err);

void redis_fields_release(struct redis_fields *f);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The consumer groups of a Redis server's streams: reading them as the control items of collection/stream_control.h, and noticing their changes.
 *
 * A group that is read later than its stream could be past entries that the copy lacks. So one XINFO STREAM FULL reads both.
 * Its entries are taken one at a time, and its groups are held in memory. One owner.
 */
#ifndef KV_CLI_REDIS_REDIS_GROUPS_H
#define KV_CLI_REDIS_REDIS_GROUPS_H

#include "cli/ctl/ctl.h"
#include "cli/redis/redis_link.h"
#include "cli/text/json.h"
#include "collection/stream_control.h"

/** Zero-initialised at first, and good for many streams. The owner releases `controls`. */
struct redis_groups {
	struct stream_id last; /* of the stream */
	struct buf controls;
	struct coll_iter unread; /* of `controls`; there are none if the stream has no group */

	struct stream_control counters; /* private, and the next */
	int64_t length, elements_left;
};

/**
 * Asks for the stream KEY, and reads the reply up to the header of its array of entries, which the caller takes next. No other reply may
 * be outstanding. KV_NOT_FOUND: the key is gone. KV_UNSUPPORTED: Redis has refused, as version 5 does. KV_IO.
 */
enum kv_status redis_groups_begin(struct redis_groups *g, struct redis_link *link, struct slice key,
				  struct error *err);

/** Reads the rest of the reply, once the caller has taken the entries. KV_IO. */
enum kv_status redis_groups_end(struct redis_groups *g, struct redis_link *link, struct error *err);

/** Gives the LAST_PART of a stream its counters, if it has lost entries and has no control items. */
void redis_groups_complete(const struct redis_groups *g, struct buf *last_part);

/**
 * Client tracking does not report the commands on groups, nor XSETID. So a follower remembers the streams, and reads them again
 * whenever Redis has counted such a command. Zero-initialised, it is empty.
 */
struct redis_streams {
	json_t *all, *grouped; /* private, and the next: objects whose keys are the names */
	uint64_t calls_on_all, calls_on_grouped;
};

void redis_streams_add(struct redis_streams *s, struct slice key, bool has_groups);

/** Adds to KEYS, which are about to be read, the streams that may have changed. CALLS is as in redis_info. NULL means all keys. */
void redis_streams_suspect(struct redis_streams *s, json_t *calls, json_t *keys);

void redis_streams_release(struct redis_streams *s);

#endif

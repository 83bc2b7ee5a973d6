/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What WATCH adds to a request and its result. A watch is a sequence of long polls: each names a cursor, and is answered
 * with a page of events and the next cursor, or with an empty page when its time is up. WAIT is a long poll on one key.
 * docs/reference/protocol.md has the rules. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_WATCH_H
#define KV_PROTO_MSG_WATCH_H

#include "proto/msg_types.h"

enum {
	WATCH_CURSOR_SIZE_MAX = 8192,
	CONN_POLLS_MAX = 16384, /* parked on one connection; they do not count towards its window */
};

/**
 * WATCH also takes bucket, prefix, cursor, limit and range.keys_only. deadline_ms is how long it may be parked. With all_buckets
 * it has no prefix and lists nothing: WATCH_SYNCED then says that a scan may begin.
 */
struct msg_watch {
	uint64_t id;   /* random and not 0; the same in every poll of one watch */
	bool initial;  /* without a cursor: list the present state first */
	bool one_key;  /* the prefix is a whole key */
	uint64_t mark; /* with all_buckets: the number of the archive mark that is wanted; 0: none */
};

/** scan_item.event in a reply to WATCH. The event's version is in both `ver` and `org`. Numbers never change. */
enum watch_event {
	WATCH_PUT = 1,
	WATCH_DELETE = 2,
	WATCH_EXPIRE = 3,
	WATCH_RESYNC = 4, /* no key: history is lost, and the present state follows */
	WATCH_SYNCED = 5, /* no key: the end of the present state */
	/* No key. The version has the archive mark's beginning as hlc and its number as id, and expires_ms is its end.
	 * The value names the nodes that it lacks, separated by ", " and ended by a zero byte. */
	WATCH_MARK = 6,
};

/** False for the markers, also for those of later releases. */
static inline bool watch_event_has_key(uint32_t event) { return event >= WATCH_PUT && event <= WATCH_EXPIRE; }

#endif

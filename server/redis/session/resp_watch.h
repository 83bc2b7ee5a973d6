/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The watches (proto/msg_watch.h) behind keyspace notifications and client tracking. The subscriptions of a shard that have the same scope share
 * one, so a write costs one poll and one read, however many listen.
 *
 * A watch that is established covers every write that begins later, so a new member may take its position. Nobody waits for
 * another member: one that cannot take the next page goes on from the same cursor with a watch of its own. It keeps that watch,
 * because cursors cannot be compared. Grants and rate limits are each member's business.
 *
 * A watch is freed with its last member. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_WATCH_H
#define KV_SERVER_REDIS_WATCH_H

#include "server/redis/shared/resp_shared.h"

#define RESP_KEYSPACE "__keyspace@"
#define RESP_KEYEVENT "__keyevent@"

/** What a channel or a pattern needs to be watched. */
struct resp_scope {
	bool watched; /* otherwise the rest is zero, except for a wildcard */
	bool is_wildcard;
	uint32_t bucket;
	char database[16];   /* as channels name the bucket; empty: pages have no notices */
	struct slice prefix; /* a part of the subscription's name */
	bool one_key;
	bool initial; /* the present state is listed first */
};

/** A message that Redis would publish. */
struct resp_notice {
	struct slice channel, payload;
};

/** The outcome of a poll. It is borrowed for one event. */
struct resp_watch_page {
	const struct resp_notice *notices;
	uint32_t count;
	const struct scan_item *items; /* the events */
	uint32_t item_count;
	bool has_failed;    /* the poll has */
	bool is_behind;     /* and events may be a second late or more */
	bool checks_grants; /* they may have changed, so also members that get no message check theirs */
	const char *code;   /* NULL, or the start of the error with which the watch has ended */
	struct slice why;
};

/** The caller's; starts zeroed. */
struct resp_watcher {
	struct resp_watch *watch; /* read-only; NULL unless it is a member */
	struct ilink link;
};

struct resp_watch_events {
	/* False if M has to wait. It is asked after a page that was of use to M, and before each poll while M is alone. */
	bool (*may_poll)(struct resp_watcher *m);
	/* True if the page was of use to M. Otherwise M may leave, as it must if the watch has ended. No other member may. */
	bool (*page)(struct resp_watcher *m, const struct resp_watch_page *page);
};

/** The most memory that a member needs for its watch, without the cursor. */
size_t resp_watch_size(const struct resp_scope *scope);

/** A poll of the watch ID that continues from CURSOR, or establishes it if that is empty. It borrows from both. */
struct msg_request resp_watch_request(const struct resp_scope *scope, uint64_t id, struct slice cursor);

/** The cursor of a watch that a new member could join; empty if there is none. Valid until the next poll is answered. */
struct slice resp_watch_position(const struct resp_shard *shared, const struct resp_scope *scope);

/** M joins a watch of SCOPE. If there is none, it continues the watch ID from CURSOR. EVENTS is static, and the same for all. */
void resp_watch_join(struct resp_shard *shared, struct resp_watcher *m, const struct resp_scope *scope, uint64_t id,
		     struct slice cursor, const struct resp_watch_events *events);

/** M gets a new watch of SCOPE, which nobody else joins. EVENTS is static. */
void resp_watch_start(struct resp_shard *shared, struct resp_watcher *m, const struct resp_scope *scope,
		      const struct resp_watch_events *events);

/** M leaves, unless it is the last member and a poll is parked. Then this returns false, and M gets one more page. */
MUST_USE bool resp_watch_try_leave(struct resp_watcher *m);

/** M leaves at once. It need not be a member. */
void resp_watch_leave(struct resp_watcher *m);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What one watcher received, in the real time of a history: the input of check_watch.
 *
 * A log covers the whole life of a consumer, through failovers and restarts from a cursor. Each call takes the next order
 * number of the history, so calls are made in the order in which things happen, and under the history's lock if it has one.
 */
#ifndef KV_VERIFY_WATCH_LOG_H
#define KV_VERIFY_WATCH_LOG_H

#include "verify/history.h"

enum watch_log_type {
	WATCH_LOG_PUT,
	WATCH_LOG_DELETE, /* also an expiry */
	WATCH_LOG_RESYNC, /* the consumer forgets all keys; a listing of the present state begins */
	WATCH_LOG_SYNCED, /* a listing ends */
};

struct watch_log_event {
	enum watch_log_type type;
	uint32_t key;         /* PUT, DELETE */
	uint64_t content;     /* PUT: see verify/content.h */
	struct stamp version; /* a DELETE may have none */
	/* Set by the log. */
	uint64_t asked; /* order number: the event shows no state older than this */
	uint64_t at;    /* order number of its arrival */
	bool forgotten; /* the consumer restarted from an earlier cursor */
};

/* All fields are read-only. */
struct watch_log {
	uint32_t id; /* names the watcher in messages */
	bool initial;
	bool *covers; /* by key, below cover_count */
	uint32_t cover_count;
	struct watch_log_event *events;
	uint32_t count, capacity;
	uint64_t asked;       /* order number of the latest poll, or of the start */
	uint64_t established; /* order number, or HISTORY_NEVER */
	usec_t established_us;
	bool caught_up;
};

/** Starts the log of a watch that covers no key yet, before its first request. INITIAL: it starts with a listing. */
void watch_log_init(struct watch_log *log, struct history *h, uint32_t id, bool initial);
void watch_log_release(struct watch_log *log);

/** KEY is within the watched prefix. */
void watch_log_cover(struct watch_log *log, uint32_t key);

/** Optional: a poll is being sent, and its events must not show a state that was replaced before now. */
void watch_log_poll(struct watch_log *log, struct history *h);

/** The first poll has returned: every later change must be delivered. Later calls do nothing. */
void watch_log_establish(struct watch_log *log, struct history *h, usec_t now_us);

void watch_log_add(struct watch_log *log, struct history *h, struct watch_log_event event);

/** The consumer restarts from the cursor that it had when log->count was COUNT, and has lost all later events. */
void watch_log_rewind(struct watch_log *log, uint32_t count);

/** Writes have stopped, every key has had a closing strong read, and the watcher has since had time to receive everything. */
void watch_log_finish(struct watch_log *log);

/** Appends the events of KEY and those of listings as text, one a line. */
void watch_log_print(const struct watch_log *log, uint32_t key, struct buf *out);

static inline bool watch_log_covers(const struct watch_log *log, uint32_t key)
{
	return key < log->cover_count && log->covers[key];
}

static inline bool watch_log_event_has_key(const struct watch_log_event *e)
{
	return e->type == WATCH_LOG_PUT || e->type == WATCH_LOG_DELETE;
}

#endif

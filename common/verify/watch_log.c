/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/watch_log.h"

#include <inttypes.h>

void watch_log_init(struct watch_log *log, struct history *h, uint32_t id, bool initial)
{
	*log = (struct watch_log){.id = id, .initial = initial, .asked = ++h->order, .established = HISTORY_NEVER};
}

void watch_log_release(struct watch_log *log)
{
	free(log->covers);
	free(log->events);
	*log = (struct watch_log){0};
}

void watch_log_cover(struct watch_log *log, uint32_t key)
{
	if (key >= log->cover_count)
		log->covers = xrealloc(log->covers, ((size_t)key + 1) * sizeof(log->covers[0]));
	while (log->cover_count <= key)
		log->covers[log->cover_count++] = false;
	log->covers[key] = true;
}

void watch_log_poll(struct watch_log *log, struct history *h) { log->asked = ++h->order; }

void watch_log_establish(struct watch_log *log, struct history *h, usec_t now_us)
{
	if (log->established != HISTORY_NEVER)
		return;
	log->established = ++h->order;
	log->established_us = now_us;
}

void watch_log_add(struct watch_log *log, struct history *h, struct watch_log_event event)
{
	KV_ASSERT(!watch_log_event_has_key(&event) || event.key < h->key_count);
	if (log->count == log->capacity) {
		log->capacity = MAX(log->capacity * 2, 64u);
		log->events = xrealloc(log->events, log->capacity * sizeof(log->events[0]));
	}
	event.asked = log->asked;
	event.at = ++h->order;
	event.forgotten = false;
	log->events[log->count++] = event;
}

void watch_log_rewind(struct watch_log *log, uint32_t count)
{
	KV_ASSERT(count <= log->count);
	for (uint32_t i = count; i < log->count; i++)
		log->events[i].forgotten = true;
}

void watch_log_finish(struct watch_log *log) { log->caught_up = true; }

void watch_log_print(const struct watch_log *log, uint32_t key, struct buf *out)
{
	static const char *const names[] = {"put", "delete", "resync", "synced"};
	buf_printf(out, "watcher %u%s, established at %" PRIu64 ":\n", log->id, log->initial ? " (initial)" : "",
		   log->established);
	for (uint32_t i = 0; i < log->count; i++) {
		const struct watch_log_event *e = &log->events[i];
		if (watch_log_event_has_key(e) && e->key != key)
			continue;
		buf_printf(out, "  event %u [%" PRIu64 ", %" PRIu64 "] %s", i, e->asked, e->at, names[e->type]);
		if (e->type == WATCH_LOG_PUT)
			buf_printf(out, " value=%" PRIu64, e->content);
		if (watch_log_event_has_key(e))
			buf_printf(out, " ver=%" PRIx64 ".%" PRIx64, e->version.hi, e->version.lo);
		buf_append_str(out, e->forgotten ? " (lost in a restart)\n" : "\n");
	}
}

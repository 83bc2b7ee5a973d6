/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_slowlog.h"

#include "base/clock.h"
#include "base/klog.h"

#define LOG_INTERVAL_US (200 * USEC_PER_MSEC)

struct ring {
	pthread_mutex_t mutex;
	uint64_t count; /* since the last reset */
	struct entry {
		uint64_t id;
		struct buf reply;
	} entries[RESP_SLOWLOG_ENTRIES];
};

struct resp_slowlog {
	_Atomic uint64_t next_id;
	uint32_t ring_count;
	struct ring rings[];
};

struct resp_slowlog *resp_slowlog_new(uint32_t shard_count)
{
	struct resp_slowlog *log = xcalloc(1, sizeof *log + shard_count * sizeof *log->rings);
	log->ring_count = shard_count;
	for (uint32_t i = 0; i < shard_count; i++)
		pthread_mutex_init(&log->rings[i].mutex, NULL);
	return log;
}

void resp_slowlog_free(struct resp_slowlog *log)
{
	for (struct ring *ring = log->rings; ring != log->rings + log->ring_count; ring++) {
		for (uint32_t i = 0; i < RESP_SLOWLOG_ENTRIES; i++)
			buf_release(&ring->entries[i].reply);
		pthread_mutex_destroy(&ring->mutex);
	}
	free(log);
}

static uint32_t words_shown(const struct resp_call *call)
{
	int64_t key_count;
	if (call->command->flags & RESP_SCRIPT)
		return decimal_parse(call->argv[2], &key_count) && key_count > 0 ? 4 : 3;
	return resp_command_has_keys(call->command) || (call->command->flags & RESP_ALL_KEYS) ? 2 : 1;
}

static void put_words(const struct resp_call *call, struct buf *out)
{
	uint32_t shown = MIN(words_shown(call), call->argc);
	bool has_source = (call->command->flags & (RESP_SCRIPT | RESP_BY_SHA)) == RESP_SCRIPT;
	resp_reply_array(out, shown + (shown < call->argc));
	for (uint32_t i = 0; i < shown; i++) {
		struct slice word = i == 1 && has_source ? slice_str("(redacted)") : call->argv[i];
		resp_reply_bulk(out, slice_of(word.data, MIN(word.size, (size_t)RESP_SLOWLOG_WORD_MAX)));
	}
	if (shown == call->argc)
		return;
	char more[sizeof "... (4294967295 more arguments)"];
	snprintf(more, sizeof more, "... (%u more arguments)", call->argc - shown);
	resp_reply_text(out, more);
}

static void log_command(const struct resp_call *call, usec_t took_us)
{
	static struct log_limit limit;
	uint64_t suppressed;
	char client[CLIENT_LABEL_SIZE];
	if (!log_limit_pass(&limit, call->arrived_us + took_us, LOG_INTERVAL_US, &suppressed))
		return;
	clients_label(call->session->shard, call->session->id, client);
	log_warn("command.slow", L_STR("command", call->command->name), L_U64("took_us", took_us),
		 L_STR("client", client), L_U64("suppressed", suppressed));
}

void resp_slowlog_add(const struct resp_call *call, usec_t took_us)
{
	if (call->queued || (call->command->flags & (RESP_BLOCKS | RESP_GUEST)))
		return;
	const struct resp_session *s = call->session;
	struct resp_slowlog *log = s->shard->server->resp->slowlog;
	struct ring *ring = &log->rings[s->shard->index];
	pthread_mutex_lock(&ring->mutex);
	struct entry *e = &ring->entries[ring->count++ % RESP_SLOWLOG_ENTRIES];
	e->id = atomic_fetch_add(&log->next_id, 1);
	buf_clear(&e->reply);
	resp_reply_array(&e->reply, 6);
	resp_reply_integer(&e->reply, (int64_t)e->id);
	resp_reply_integer(&e->reply, (int64_t)(clock_wall_us() / USEC_PER_SEC));
	resp_reply_integer(&e->reply, (int64_t)took_us);
	put_words(call, &e->reply);
	resp_reply_text(&e->reply, s->conn->client->address);
	resp_reply_bulk(&e->reply, buf_slice(&s->conn->client->name));
	pthread_mutex_unlock(&ring->mutex);
	log_command(call, took_us);
}

/* IDs have no gaps, so an entry's distance from the newest is its place in the reply. */
size_t resp_slowlog_read(struct resp_slowlog *log, size_t count_max, struct buf *out)
{
	struct buf found[RESP_SLOWLOG_ENTRIES] = {0};
	uint64_t end = atomic_load(&log->next_id);
	size_t wanted = MIN(count_max, ARRAY_SIZE(found)), count = 0;
	for (struct ring *ring = log->rings; ring != log->rings + log->ring_count; ring++) {
		pthread_mutex_lock(&ring->mutex);
		for (uint32_t i = 0; i < RESP_SLOWLOG_ENTRIES && i < ring->count; i++) {
			const struct entry *e = &ring->entries[i];
			if (e->id < end && end - e->id <= wanted)
				buf_append_slice(&found[end - e->id - 1], buf_slice(&e->reply));
		}
		pthread_mutex_unlock(&ring->mutex);
	}
	for (size_t i = 0; i < wanted; i++) {
		count += found[i].size > 0;
		buf_append_slice(out, buf_slice(&found[i]));
		buf_release(&found[i]);
	}
	return count;
}

void resp_slowlog_reset(struct resp_slowlog *log)
{
	for (struct ring *ring = log->rings; ring != log->rings + log->ring_count; ring++) {
		pthread_mutex_lock(&ring->mutex);
		ring->count = 0;
		pthread_mutex_unlock(&ring->mutex);
	}
}

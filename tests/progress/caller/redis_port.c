/* SPDX-License-Identifier: Apache-2.0 */
/* Commands through the Redis ports of the two nodes after the troubled ones. No counter may count an INCR twice. */
#include <hiredis/adapters/libevent.h>
#include <stdio.h>

#include "tests/progress/caller/load.h"

enum {
	REDIS_PORT = 7301,
	CONNECTIONS = 32, /* a pool, so that a command seldom waits behind another */
};

struct counter {
	int64_t sent, acknowledged, highest;
};

static redisAsyncContext *connections[CONNECTIONS];
static struct counter *counters; /* by key */

/** A call fails with the last error among its replies. */
static void note_reply(redisAsyncContext *connection, void *data, void *arg)
{
	const redisReply *reply = data;
	struct call *call = arg;
	KV_ASSERT(reply);

	if (reply->type == REDIS_REPLY_ERROR) {
		call->error.status = KV_UNAVAILABLE;
		snprintf(call->error.message, sizeof call->error.message, "%s", reply->str);
	} else if (reply->type == REDIS_REPLY_INTEGER) {
		counters[call->key].acknowledged++;
		counters[call->key].highest = MAX(counters[call->key].highest, (int64_t)reply->integer);
	}

	/* Of an EXEC, or the values of an MGET. */
	for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
		if (reply->element[i]->type == REDIS_REPLY_ERROR)
			note_reply(connection, reply->element[i], call);
	}
}

static void on_last_reply(redisAsyncContext *connection, void *data, void *arg)
{
	struct call *call = arg;
	note_reply(connection, data, call);

	const struct kv_error error = call->error;
	call_ended(NULL, &error, &(struct kv_item){0}, call);
}

static redisAsyncContext *next_connection(void)
{
	static uint32_t turn;
	return connections[turn++ % CONNECTIONS];
}

/** COMMAND is words without a percent sign. */
static void send_command(redisAsyncContext *connection, redisCallbackFn *on_reply, struct call *call,
			 const char *command)
{
	int status = redisAsyncCommand(connection, on_reply, call, command);
	KV_ASSERT(status == REDIS_OK);
}

/** Appends the key that is DISTANCE after that of CALL, and then VALUE, which may be empty. */
static void append_key(struct buf *command, struct call *call, const char *prefix, uint32_t distance,
		       const char *value)
{
	struct kv_slice key = call_add_key(call, prefix, load_key_after(call->key, distance));
	buf_printf(command, " %.*s %s", (int)key.size, (const char *)key.data, value);
}

/** Sends the command NAME on COUNT keys, each followed by VALUE. */
static enum kv_status run(struct call *call, const char *name, const char *prefix, uint32_t count,
			  const char *value)
{
	CLEANUP(buf_release) struct buf command = BUF_INIT;
	buf_printf(&command, "%s", name);
	for (uint32_t i = 0; i < count; i++)
		append_key(&command, call, prefix, i, value);

	send_command(next_connection(), on_last_reply, call, buf_cstr(&command));
	return KV_OK;
}

static enum kv_status get(struct call *call, struct kv_client *client) { return run(call, "GET", "k", 1, ""); }

static enum kv_status set(struct call *call, struct kv_client *client) { return run(call, "SET", "k", 1, "value"); }

static enum kv_status mset(struct call *call, struct kv_client *client) { return run(call, "MSET", "k", 2, "a"); }

static enum kv_status wide_mset(struct call *call, struct kv_client *client)
{
	return run(call, "MSET", "k", load.width, "a");
}

static enum kv_status wide_mget(struct call *call, struct kv_client *client)
{
	return run(call, "MGET", "k", load.width, "");
}

static enum kv_status incr(struct call *call, struct kv_client *client)
{
	counters[call->key].sent++;
	return run(call, "INCR", "n", 1, "");
}

/** Sends a SET for each of `width` keys, without waiting. ON_LAST gets the last reply. */
static void send_sets(redisAsyncContext *connection, struct call *call, redisCallbackFn *on_last)
{
	CLEANUP(buf_release) struct buf command = BUF_INIT;
	for (uint32_t i = 0; i < load.width; i++) {
		buf_clear(&command);
		buf_printf(&command, "SET");
		append_key(&command, call, "k", i, "value");
		send_command(connection, i + 1 < load.width ? note_reply : on_last, call, buf_cstr(&command));
	}
}

static enum kv_status pipeline(struct call *call, struct kv_client *client)
{
	send_sets(next_connection(), call, on_last_reply);
	return KV_OK;
}

static enum kv_status block(struct call *call, struct kv_client *client)
{
	redisAsyncContext *connection = next_connection();
	send_command(connection, note_reply, call, "MULTI");
	send_sets(connection, call, note_reply);
	send_command(connection, on_last_reply, call, "EXEC");
	return KV_OK;
}

static void ended(struct call *call, const struct kv_item *item) {}

/** The first command creates the port's bucket. */
static void prepare(void)
{
	counters = xcalloc(load.key_count, sizeof *counters);
	for (uint32_t i = 0; i < CONNECTIONS; i++) {
		uint32_t node = (setup_number("victim") + setup_number("victims") + i % 2) % setup_number("nodes");
		connections[i] = redisAsyncConnect("127.0.0.1", (int)(REDIS_PORT + node));
		KV_ASSERT(connections[i] && connections[i]->err == 0);
		redisLibeventAttach(connections[i], load.base);
		redisAsyncCommand(connections[i], NULL, NULL, "MSET a%u 1 b%u 2", i, i);
	}
}

static bool judge(struct verdict *v)
{
	for (uint32_t key = 0; key < load.key_count; key++) {
		const struct counter *c = &counters[key];
		if (c->highest < c->acknowledged || c->highest > c->sent)
			return verdict_fail(v, "counter", key, "it has reached %d after %d to %d increments",
					    (int)c->highest, (int)c->acknowledged, (int)c->sent);
	}
	return true;
}

static const struct kind kinds[] = {
	{"GET", &redis_port, get},
	{"SET", &redis_port, set},
	{"MSET", &redis_port, mset},
	{"INCR", &redis_port, incr},
	{"WIDE_MSET", &redis_port, wide_mset},
	{"WIDE_MGET", &redis_port, wide_mget},
	{"PIPELINE", &redis_port, pipeline},
	{"MULTI", &redis_port, block},
	{NULL},
};

const struct family redis_port = {kinds, prepare, ended, NULL, judge};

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

static void on_reply(redisAsyncContext *connection, void *data, void *arg)
{
	const redisReply *reply = data;
	struct call *call = arg;
	struct kv_error error = {0};
	KV_ASSERT(reply);

	if (reply->type == REDIS_REPLY_ERROR) {
		error.status = KV_UNAVAILABLE;
		snprintf(error.message, sizeof error.message, "%s", reply->str);
	} else if (reply->type == REDIS_REPLY_INTEGER) {
		counters[call->key].acknowledged++;
		counters[call->key].highest = MAX(counters[call->key].highest, (int64_t)reply->integer);
	}
	call_ended(NULL, &error, &(struct kv_item){0}, call);
}

/** FORMAT takes the key and the one after it. */
static enum kv_status run(struct call *call, const char *format)
{
	static uint32_t turn;
	int status = redisAsyncCommand(connections[turn++ % CONNECTIONS], on_reply, call, format, call->key,
				       call->key + 1);
	KV_ASSERT(status == REDIS_OK);
	return KV_OK;
}

static enum kv_status get(struct call *call, struct kv_client *client) { return run(call, "GET k%u"); }

static enum kv_status set(struct call *call, struct kv_client *client) { return run(call, "SET k%u value"); }

static enum kv_status mset(struct call *call, struct kv_client *client) { return run(call, "MSET k%u a k%u b"); }

static enum kv_status incr(struct call *call, struct kv_client *client)
{
	counters[call->key].sent++;
	return run(call, "INCR n%u");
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
	{NULL},
};

const struct family redis_port = {kinds, prepare, ended, NULL, judge};

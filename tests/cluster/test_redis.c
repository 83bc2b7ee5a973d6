/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Histories recorded through the Redis port while nodes die and the network splits. Clients use hiredis, and move on to
 * the next node when theirs fails. A write without a reply is in doubt, and is not sent again.
 */
#include "tests/cluster/harness.h"

#include <hiredis/hiredis.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/rng.h"
#include "tests/cluster/cluster.h"
#include "tests/cluster/value.h"
#include "verify/check_linear.h"

enum { NODES = 3, CLIENTS = 6, KEYS = 6, COUNTERS = 2, TIMEOUT_MS = 500 };
enum { PROGRESS = 100, PROGRESS_MS = 30000, VISIT_COMMANDS = 100 };

struct client {
	struct run *run;
	pthread_t thread;
	struct rng rng;
	unsigned index, node;
	redisContext *link;  /* NULL: not connected */
	uint64_t seen[KEYS]; /* what it last read or wrote, for conditions */
};

/** The first COUNTERS keys are counters. The others hold values that name their write. */
struct run {
	int ports[NODES];
	bool only_increments;
	struct client clients[CLIENTS];
	atomic_bool stopping;
	_Atomic uint64_t writes, failures; /* acknowledged writes; commands without a definite reply */
	pthread_mutex_t lock;              /* of all below */
	struct history history;
	uint64_t values;
	char surprise[200]; /* an error that the port should never give */
};

/* ---- One command ---- */

static struct history_op draw(struct client *c)
{
	struct history_op op = {.client = c->index, .level = HISTORY_STRONG, .attempts = 1};
	uint64_t choice = rng_below(&c->rng, 8);
	op.key = (uint32_t)rng_below(&c->rng, c->run->only_increments ? 1 : KEYS);
	if (choice < 2 && !c->run->only_increments)
		return op; /* GET */
	if (op.key < COUNTERS) {
		op.kind = HISTORY_ADD;
		op.delta = c->run->only_increments ? 1 : (int64_t)rng_between(&c->rng, 1, 1000000);
		return op;
	}
	op.kind = choice < 6 ? HISTORY_PUT : HISTORY_DELETE;
	op.form = choice == 3 ? HISTORY_UPDATE : HISTORY_PLAIN; /* with GET */
	op.when.has_value = (choice == 5 || choice == 7) && c->seen[op.key] != CONTENT_NONE;
	op.when.value = op.when.has_value ? c->seen[op.key] : 0;
	op.when.has_version = choice == 4; /* NX */
	op.when.present = op.kind == HISTORY_DELETE && !op.when.has_value;
	return op;
}

static redisReply *ask(redisContext *link, const struct history_op *op)
{
	uint8_t value[VALUE_HEAD_SIZE], expected[VALUE_HEAD_SIZE];
	const size_t size = VALUE_HEAD_SIZE;
	value_write(op->value, op->key, VALUE_HEAD_SIZE, value);
	value_write(op->when.value, op->key, VALUE_HEAD_SIZE, expected);
	if (op->kind == HISTORY_GET)
		return redisCommand(link, "GET k%u", op->key);
	if (op->kind == HISTORY_ADD)
		return redisCommand(link, "INCRBY k%u %lld", op->key, (long long)op->delta);
	if (op->kind == HISTORY_DELETE)
		return op->when.has_value ? redisCommand(link, "DELIFEQ k%u %b", op->key, expected, size)
					  : redisCommand(link, "DEL k%u", op->key);
	if (op->when.has_value)
		return redisCommand(link, "SET k%u %b IFEQ %b", op->key, value, size, expected, size);
	if (op->when.has_version)
		return redisCommand(link, "SET k%u %b NX", op->key, value, size);
	return redisCommand(link, op->form == HISTORY_UPDATE ? "SET k%u %b GET" : "SET k%u %b", op->key, value,
			    size);
}

static bool has_code(const redisReply *reply, const char *code)
{
	return strncmp(reply->str, code, strlen(code)) == 0;
}

/** TRYAGAIN promises that the write was not applied, and the checker holds the port to that. */
static enum history_outcome take_error(struct run *run, const struct history_op *op, const redisReply *reply)
{
	run->failures++;
	if (reply && !has_code(reply, "TRYAGAIN") && !has_code(reply, "INDOUBT") && !has_code(reply, "REPLYLOST"))
		snprintf(run->surprise, sizeof run->surprise, "%s", reply->str);
	return op->kind == HISTORY_GET || (reply && has_code(reply, "TRYAGAIN")) ? HISTORY_REFUSED : HISTORY_DOUBT;
}

/** Under lock. */
static enum history_outcome take_reply(struct client *c, struct history_op *op, const redisReply *reply)
{
	if (!reply || reply->type == REDIS_REPLY_ERROR)
		return take_error(c->run, op, reply);
	bool nil = reply->type == REDIS_REPLY_NIL;
	uint64_t content = reply->type == REDIS_REPLY_STRING
				   ? value_content(&c->run->history, kv_slice_of(reply->str, reply->len), op->key)
				   : CONTENT_NONE;
	if (op->kind == HISTORY_GET) {
		op->value = c->seen[op->key] = content;
		return nil ? HISTORY_ABSENT : HISTORY_DONE;
	}
	if (op->kind == HISTORY_ADD) {
		op->has_result = true;
		op->result = reply->integer;
	} else if (op->form == HISTORY_UPDATE) {
		op->has_found = true;
		op->found = content;
	} else if (op->kind == HISTORY_PUT ? nil : reply->integer == 0) {
		return HISTORY_FAILED;
	}
	c->seen[op->key] = op->value;
	c->run->writes++;
	return HISTORY_DONE;
}

static void disconnect(struct client *c)
{
	redisFree(TAKE_PTR(c->link));
	c->node = (c->node + 1) % NODES;
}

static bool connect_to_node(struct client *c)
{
	const unsigned ms = harness_ms(TIMEOUT_MS);
	const struct timeval timeout = {.tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000L};
	if (c->link)
		return true;
	c->link = redisConnectWithTimeout("127.0.0.1", c->run->ports[c->node], timeout);
	if (c->link->err || redisSetTimeout(c->link, timeout) != REDIS_OK)
		disconnect(c);
	return c->link != NULL;
}

/** Carries out WISH and records it. True if it got a definite reply. */
static bool perform(struct client *c, struct history_op wish)
{
	struct run *run = c->run;
	if (!connect_to_node(c))
		return false;
	pthread_mutex_lock(&run->lock);
	struct history_op *op = history_invoke(&run->history, clock_mono_us());
	wish.index = op->index;
	wish.invoke = op->invoke;
	wish.invoke_us = op->invoke_us;
	wish.complete = op->complete;
	wish.complete_us = op->complete_us;
	wish.node = (uint16_t)c->node;
	wish.value = wish.kind == HISTORY_PUT ? ++run->values : 0;
	*op = wish;
	pthread_mutex_unlock(&run->lock);

	redisReply *reply = ask(c->link, &wish);

	pthread_mutex_lock(&run->lock);
	enum history_outcome outcome = take_reply(c, &run->history.ops[wish.index], reply);
	bool definite = outcome != HISTORY_REFUSED && outcome != HISTORY_DOUBT;
	history_complete(&run->history, wish.index, clock_mono_us(), outcome, definite ? KV_OK : KV_UNAVAILABLE);
	pthread_mutex_unlock(&run->lock);
	freeReplyObject(reply);
	if (!definite)
		disconnect(c);
	return definite;
}

/* ---- The load ---- */

static void *run_client(void *arg)
{
	struct client *c = arg;
	while (!c->run->stopping) {
		perform(c, draw(c));
		if (c->link && rng_below(&c->rng, VISIT_COMMANDS) == 0)
			disconnect(c); /* so that every node keeps having clients */
	}
	return NULL;
}

static void run_stop(struct run *run)
{
	if (atomic_exchange(&run->stopping, true))
		return;
	for (unsigned i = 0; i < CLIENTS; i++)
		pthread_join(run->clients[i].thread, NULL);
}

static void run_free(void *arg)
{
	struct run *run = arg;
	run_stop(run);
	for (unsigned i = 0; i < CLIENTS; i++)
		redisFree(run->clients[i].link);
	history_release(&run->history);
	pthread_mutex_destroy(&run->lock);
	free(run);
}

struct goal {
	const _Atomic uint64_t *counter;
	uint64_t value;
};

static bool is_reached(void *arg)
{
	const struct goal *goal = arg;
	return *goal->counter >= goal->value;
}

static void await_writes(struct run *run)
{
	struct goal goal = {&run->writes, run->writes + PROGRESS};
	harness_await(is_reached, &goal, PROGRESS_MS, "writes through the Redis port");
}

static struct run *run_start(struct cluster *c, bool only_increments)
{
	struct run *run = xcalloc(1, sizeof *run);
	run->only_increments = only_increments;
	for (unsigned i = 0; i < NODES; i++)
		run->ports[i] = process_redis_port(&c->nodes[i]);
	pthread_mutex_init(&run->lock, NULL);
	history_init(&run->history, KEYS, /* skew_us= */ 0);
	for (unsigned i = 0; i < CLIENTS; i++) {
		struct client *client = &run->clients[i];
		*client = (struct client){.run = run, .index = i, .node = i % NODES};
		rng_init(&client->rng, i + 1);
		assert_int_equal(pthread_create(&client->thread, NULL, run_client, client), 0);
	}
	harness_at_teardown(run_free, run);
	await_writes(run);
	return run;
}

static bool reads_every_key(void *arg)
{
	bool good = true;
	for (uint32_t key = 0; key < KEYS && good; key++)
		good = perform(arg, (struct history_op){.key = key, .level = HISTORY_STRONG, .attempts = 1});
	return good;
}

/** Stops the load and reads what it left, into clients[0].seen. */
static void run_finish(struct run *run)
{
	run_stop(run);
	harness_await(reads_every_key, &run->clients[0], PROGRESS_MS, "the closing reads");
	assert_string_equal(run->surprise, "");
	assert_true(run->failures > 0);
	print_message("# %u commands, %u without a definite reply\n", run->history.count, (unsigned)run->failures);
}

static void assert_linearizable(const struct history *h)
{
	struct verdict verdict = {0};
	uint32_t undecided = 0;
	if (!check_linear(h, &verdict, &undecided)) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		history_print(h, verdict.key, &text);
		fprintf(stderr, "key %u: %s\n%s\n", verdict.key, verdict.message, buf_cstr(&text));
	}
	assert_false(verdict.violated);
	assert_int_equal(undecided, 0);
}

/* ---- Faults ---- */

static void kill_and_restart(struct cluster *c, struct run *run, unsigned node)
{
	process_kill(&c->nodes[node]);
	await_writes(run);
	cluster_restart(c, node);
	cluster_await_together(c);
}

/** Redis clients still reach NODE. Its writes go on being retried after the network has healed. */
static void isolate_and_heal(struct cluster *c, struct run *run, unsigned node)
{
	static const struct proxy_weather cut = {.cut = true};
	for (unsigned i = 0; i < NODES; i++) {
		if (i != node) {
			proxy_set(c->net, i, node, &cut);
			proxy_set(c->net, node, i, &cut);
		}
	}
	struct goal goal = {&run->failures, run->failures + 1};
	harness_await(is_reached, &goal, PROGRESS_MS, "a client of the isolated node to give up");
	await_writes(run);
	proxy_heal(c->net);
	cluster_await_together(c);
	await_writes(run);
}

static void histories_under_kills_and_partitions_are_linearizable(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.partitions = 16, .proxied = true, .seed = 1});
	struct run *run = run_start(c, /* only_increments= */ false);
	for (unsigned round = 0; round < harness_rounds(1); round++) {
		isolate_and_heal(c, run, round % NODES);
		kill_and_restart(c, run, (round + 2) % NODES);
	}
	run_finish(run);
	assert_linearizable(&run->history);
}

static void every_acknowledged_increment_counts_once_when_a_node_is_killed(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.partitions = 16});
	struct run *run = run_start(c, /* only_increments= */ true);
	process_kill(&c->nodes[0]);
	await_writes(run);
	run_finish(run);
	int64_t total;
	assert_true(content_is_number(run->clients[0].seen[0], &total));
	assert_in_range(total, run->writes, run->writes + run->failures);
	CLEANUP(free_ptr) bool *returned = xcalloc((size_t)total + 1, sizeof *returned);
	for (uint32_t i = 0; i < run->history.count; i++) {
		const struct history_op *op = &run->history.ops[i];
		if (!op->has_result)
			continue;
		assert_in_range(op->result, 1, total);
		assert_false(returned[op->result]);
		returned[op->result] = true;
	}
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(histories_under_kills_and_partitions_are_linearizable),
		harness_test(every_acknowledged_increment_counts_once_when_a_node_is_killed),
	};
	signal(SIGPIPE, SIG_IGN);
	harness_begin(argc, argv);
	setenv("KVD_LISTEN_REDIS", "127.0.0.1:0", /* replace= */ 1);
	return harness_end(cmocka_run_group_tests_name("redis", tests, NULL, harness_teardown) == 0);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Transactions on Redis lists, sent as scripts, as MULTI and as single commands while nodes die and the network splits.
 * The history must be strictly serializable. A client moves on to the next node when its own fails, and sends nothing twice.
 */
#include "tests/cluster/harness.h"

#include <hiredis/hiredis.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

#include "base/rng.h"
#include "tests/cluster/cluster.h"
#include "verify/check_serial.h"

enum { NODES = 3, CLIENTS = 9, KEYS_IN_USE = 3, STEPS_MAX = 4, TIMEOUT_MS = 1000, WAIT_MS = 60000 };
enum { PROGRESS = 60, TXNS_PER_KEY = 100, VISIT_TXNS = 50, WORD_SIZE = 16, WORDS_MAX = 4 + 2 * STEPS_MAX };

/* ARGV has a key and an element for each step. The empty element reads. */
static const char script[] =
	"local results = {}; for i = 1, #ARGV, 2 do results[#results + 1] = ARGV[i + 1] == '' and "
	"redis.call('lrange', ARGV[i], 0, -1) or redis.call('rpush', ARGV[i], ARGV[i + 1]) end "
	"return results";

enum form { FORM_SCRIPT, FORM_UNDECLARED, FORM_MULTI, FORM_MULTI_WITH_SCRIPT, FORM_SINGLE, FORMS };

struct request {
	uint32_t txn, count;
	enum form form;
	char keys[STEPS_MAX][WORD_SIZE], elements[STEPS_MAX][WORD_SIZE];
};

struct client {
	struct run *run;
	pthread_t thread;
	struct rng rng;
	unsigned index, node;
	redisContext *link; /* NULL: not connected */
};

struct run {
	int ports[NODES];
	struct client clients[CLIENTS];
	atomic_bool stopping;
	_Atomic uint64_t committed, failures;
	pthread_mutex_t lock; /* of all below */
	struct serial_history history;
	uint32_t key_count;
	char surprise[200]; /* an error that the port should never give */
};

/* ---- One transaction ---- */

/** Under lock. */
static void add_step(struct run *run, struct request *r, enum serial_kind kind, uint32_t key)
{
	CLEANUP(buf_release) struct buf element = BUF_INIT;
	const struct serial_step *step = serial_add(&run->history, kind, key);
	if (kind == SERIAL_APPEND)
		serial_value(&run->history, step, &element);
	snprintf(r->keys[r->count], WORD_SIZE, "k%u", key);
	snprintf(r->elements[r->count++], WORD_SIZE, "%s", buf_cstr(&element));
	run->key_count = MAX(run->key_count, key + 1);
}

/** Under lock. The keys in use move on, so that the lists stay short. Half of all transactions have one key. */
static struct request draw(struct client *c)
{
	struct run *run = c->run;
	struct request r = {.txn = serial_invoke(&run->history, c->index),
			    .form = (enum form)rng_below(&c->rng, FORMS)};
	uint32_t count = r.form == FORM_SINGLE ? 1 : (uint32_t)rng_between(&c->rng, 1, STEPS_MAX), key = 0;
	bool has_one_key = rng_below(&c->rng, 2) == 0;
	for (uint32_t i = 0; i < count; i++) {
		if (i == 0 || !has_one_key)
			key = (uint32_t)(run->committed / TXNS_PER_KEY + rng_below(&c->rng, KEYS_IN_USE));
		add_step(run, &r, rng_below(&c->rng, 2) == 0 ? SERIAL_READ : SERIAL_APPEND, key);
	}
	return r;
}

static void append_script(redisContext *link, const struct request *r, uint32_t count)
{
	const char *words[WORDS_MAX] = {"EVAL", script, r->form == FORM_UNDECLARED ? "0" : "1", r->keys[0]};
	int argc = r->form == FORM_UNDECLARED ? 3 : 4;
	for (uint32_t i = 0; i < count; i++) {
		words[argc++] = r->keys[i];
		words[argc++] = r->elements[i];
	}
	redisAppendCommandArgv(link, argc, words, NULL);
}

/** Returns the last reply, or NULL. */
static redisReply *ask(redisContext *link, const struct request *r)
{
	bool is_multi = r->form == FORM_MULTI || r->form == FORM_MULTI_WITH_SCRIPT;
	uint32_t in_script = r->form <= FORM_UNDECLARED ? r->count : r->form == FORM_MULTI_WITH_SCRIPT;
	if (is_multi)
		redisAppendCommand(link, "MULTI");
	if (in_script > 0)
		append_script(link, r, in_script);
	for (uint32_t i = in_script; i < r->count; i++) {
		if (r->elements[i][0])
			redisAppendCommand(link, "RPUSH %s %s", r->keys[i], r->elements[i]);
		else
			redisAppendCommand(link, "LRANGE %s 0 -1", r->keys[i]);
	}
	if (is_multi)
		redisAppendCommand(link, "EXEC");
	void *reply = NULL;
	for (uint32_t left = is_multi ? r->count + 2 : 1; left > 0; left--) {
		freeReplyObject(TAKE_PTR(reply));
		if (redisGetReply(link, &reply) != REDIS_OK)
			return NULL;
	}
	return reply;
}

static bool has_code(const redisReply *reply, const char *code)
{
	return reply && strncmp(reply->str, code, strlen(code)) == 0;
}

/** Under lock. TRYAGAIN promises that nothing was applied, and the checker holds the port to that. */
static enum history_outcome take_reply(struct run *run, const struct request *r, const redisReply *reply)
{
	struct serial_history *h = &run->history;
	if (!reply || reply->type == REDIS_REPLY_ERROR) {
		bool refused = has_code(reply, "TRYAGAIN") || has_code(reply, "EXECABORT");
		if (reply && !refused && !has_code(reply, "INDOUBT") && !has_code(reply, "REPLYLOST"))
			snprintf(run->surprise, sizeof run->surprise, "%s", reply->str);
		run->failures++;
		return refused ? HISTORY_REFUSED : HISTORY_DOUBT;
	}
	for (uint32_t i = 0; i < r->count; i++) {
		CLEANUP(buf_release) struct buf list = BUF_INIT;
		const redisReply *result = r->form == FORM_SINGLE ? reply : reply->element[i];
		if (r->form == FORM_MULTI_WITH_SCRIPT && i == 0 && result->type == REDIS_REPLY_ARRAY)
			result = result->element[0];
		if (result->type != (r->elements[i][0] ? REDIS_REPLY_INTEGER : REDIS_REPLY_ARRAY))
			snprintf(run->surprise, sizeof run->surprise, "T%u: a reply of type %d", r->txn,
				 result->type);
		for (size_t k = 0; k < result->elements; k++)
			buf_append(&list, result->element[k]->str, result->element[k]->len);
		if (!r->elements[i][0])
			serial_saw(h, &h->steps[h->txns[r->txn].first + i], buf_slice(&list), (struct stamp){0, 0});
	}
	run->committed++;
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

/** True if R has committed. */
static bool perform(struct client *c, const struct request *r)
{
	redisReply *reply = ask(c->link, r);
	pthread_mutex_lock(&c->run->lock);
	enum history_outcome outcome = take_reply(c->run, r, reply);
	serial_complete(&c->run->history, r->txn, outcome);
	pthread_mutex_unlock(&c->run->lock);
	freeReplyObject(reply);
	if (outcome != HISTORY_DONE || rng_below(&c->rng, VISIT_TXNS) == 0)
		disconnect(c);
	return outcome == HISTORY_DONE;
}

/* ---- The load ---- */

static void *run_client(void *arg)
{
	struct client *c = arg;
	while (!c->run->stopping) {
		if (!connect_to_node(c))
			continue;
		pthread_mutex_lock(&c->run->lock);
		const struct request r = draw(c);
		pthread_mutex_unlock(&c->run->lock);
		perform(c, &r);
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
	serial_release(&run->history);
	pthread_mutex_destroy(&run->lock);
	free(run);
}

static struct run *run_start(struct cluster *c)
{
	struct run *run = xcalloc(1, sizeof *run);
	for (unsigned i = 0; i < NODES; i++)
		run->ports[i] = process_redis_port(&c->nodes[i]);
	pthread_mutex_init(&run->lock, NULL);
	serial_init(&run->history, /* account_count= */ 0);
	for (unsigned i = 0; i < CLIENTS; i++) {
		struct client *client = &run->clients[i];
		*client = (struct client){.run = run, .index = i, .node = i % NODES};
		rng_init(&client->rng, i + 1);
		assert_int_equal(pthread_create(&client->thread, NULL, run_client, client), 0);
	}
	harness_at_teardown(run_free, run);
	return run;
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

static void await_commits(struct run *run)
{
	struct goal goal = {&run->committed, run->committed + PROGRESS};
	harness_await(is_reached, &goal, WAIT_MS, "more commits");
}

static bool reads_every_key(void *arg)
{
	struct client *c = arg;
	for (uint32_t key = 0; key < c->run->key_count; key++) {
		if (!connect_to_node(c))
			return false;
		struct request r = {.txn = serial_invoke(&c->run->history, c->index), .form = FORM_SINGLE};
		add_step(c->run, &r, SERIAL_READ, key);
		if (!perform(c, &r))
			return false;
	}
	return true;
}

static void check_history(struct run *run)
{
	CLEANUP(buf_release) struct buf named = BUF_INIT;
	struct verdict v = {0};
	run_stop(run);
	harness_await(reads_every_key, &run->clients[0], WAIT_MS, "the closing reads");
	assert_string_equal(run->surprise, "");
	assert_true(run->failures > 0);
	print_message("# %u transactions, %u without a definite reply\n", run->history.txn_count,
		      (unsigned)run->failures);
	if (check_serial(&run->history, &v))
		return;
	serial_print_named(&run->history, &v, &named);
	fail_msg("%s\n%s", v.message, buf_cstr(&named));
}

/** A script that only reads one key has no write that would fail on a stale copy. Undeclared, it waits for no other. */
static void read_through(struct run *run, unsigned node)
{
	struct client c = {.run = run, .index = CLIENTS, .node = node};
	rng_init(&c.rng, 1);
	if (!connect_to_node(&c))
		return;
	pthread_mutex_lock(&run->lock);
	struct request r = {.txn = serial_invoke(&run->history, c.index), .form = FORM_UNDECLARED};
	add_step(run, &r, SERIAL_READ, (uint32_t)(run->committed / TXNS_PER_KEY + 1));
	pthread_mutex_unlock(&run->lock);
	perform(&c, &r);
	redisFree(c.link);
}

/** Clients still reach NODE, whose own copies become stale. */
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
	harness_await(is_reached, &goal, WAIT_MS, "a client to give up");
	await_commits(run);
	read_through(run, node);
	proxy_heal(c->net);
	cluster_await_together(c);
	await_commits(run);
}

static void scripts_and_lists_are_serializable_through_kills_and_partitions(void **state)
{
	struct cluster *c = cluster_new(
		&(struct cluster_options){.nodes = NODES, .shards = 2, .partitions = 16, .proxied = true});
	struct run *run = run_start(c);
	await_commits(run);
	for (unsigned round = 0; round < harness_rounds(1); round++) {
		isolate_and_heal(c, run, round % NODES);
		process_kill(&c->nodes[(round + 1) % NODES]);
		await_commits(run);
		cluster_restart(c, (round + 1) % NODES);
		cluster_await_together(c);
		await_commits(run);
	}
	check_history(run);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(scripts_and_lists_are_serializable_through_kills_and_partitions),
	};
	signal(SIGPIPE, SIG_IGN);
	harness_begin(argc, argv);
	setenv("KVD_LISTEN_REDIS", "127.0.0.1:0", /* replace= */ 1);
	return harness_end(cmocka_run_group_tests_name("scripts", tests, NULL, harness_teardown) == 0);
}

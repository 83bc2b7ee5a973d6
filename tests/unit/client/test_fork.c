/* SPDX-License-Identifier: Apache-2.0 */
/* A client that is used on both sides of fork(). The fake nodes run in the parent; a child reports by its exit code. */
#include "tests/support/test.h"

#include <event2/event.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/api/call.h"
#include "tests/support/fake_server.h"

enum { CHILDREN = 4, PATIENCE_SEC = 60 };

static struct fake_server *nodes;
static struct event_base *base; /* NULL: the client has its own thread */
static struct kv_client *client;
static atomic_uint done, ok;

static void on_done(struct kv_client *c, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	ok += error->status == KV_OK;
	done++;
}

static void wait_done(unsigned count)
{
	while (done < count) {
		if (base)
			event_base_loop(base, EVLOOP_ONCE);
		else
			sched_yield();
	}
}

static bool begin_put(kv_callback callback)
{
	return kv_put_async(client, NULL, kv_slice_str("k"), kv_slice_str("v"), callback, NULL, NULL) == KV_OK;
}

static bool put(void)
{
	if (!base)
		return kv_put(client, NULL, kv_slice_str("k"), kv_slice_str("v"), NULL, NULL) == KV_OK;
	unsigned done_before = done, ok_before = ok;
	if (!begin_put(on_done))
		return false;
	wait_done(done_before + 1);
	return ok == ok_before + 1;
}

static int open_client(void)
{
	struct kv_config *config = kv_config_new();
	nodes = fake_start(1);
	done = ok = 0;
	assert_int_equal(kv_config_set(config, "endpoints", fake_endpoints(nodes), NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "timeout_ms", "20000", NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "connect_timeout_ms", "20000", NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "level", "session", NULL), KV_OK);
	kv_config_set_event_base(config, base);
	assert_int_equal(kv_open(config, &client, NULL), KV_OK);
	kv_config_free(config);
	return put() ? 0 : -1;
}

static int with_thread(void **state)
{
	base = NULL;
	return open_client();
}

static int with_loop(void **state)
{
	base = event_base_new();
	return open_client();
}

static int close_client(void **state)
{
	kv_close(client, 0);
	if (base)
		event_base_free(base);
	fake_stop(nodes);
	return 0;
}

static pid_t start_child(bool (*work)(void))
{
	pid_t child = fake_fork(nodes);
	assert_true(child >= 0);
	if (child == 0) {
		alarm(PATIENCE_SEC);
		_exit(work() ? 0 : 1);
	}
	return child;
}

static bool succeeds(pid_t child)
{
	int status;
	return waitpid(child, &status, 0) == child && status == 0;
}

static bool only_close(void)
{
	kv_close(client, 1000);
	return true;
}

static bool put_and_close(void) { return put() && only_close(); }

static bool reinit_and_put(void) { return (!base || event_reinit(base) == 0) && put_and_close(); }

/** Frame IDs rise by 2 on one connection and begin again on a new one. */
static void assert_parent_keeps_its_connection(void)
{
	assert_true(put());
	struct fake_request first = fake_request(nodes, 0),
			    last = fake_request(nodes, fake_request_count(nodes) - 1);
	assert_true(last.frame_id > first.frame_id + 2);
	assert_true(last.rid.client == first.rid.client);
	assert_int_equal(last.attempt, 0);
}

static void children_write_under_ids_of_their_own(void **state)
{
	pid_t children[CHILDREN];
	for (int i = 0; i < CHILDREN; i++)
		children[i] = start_child(i % 2 ? put_and_close : reinit_and_put);
	for (int i = 0; i < CHILDREN; i++)
		assert_true(succeeds(children[i]));
	assert_int_equal(fake_request_count(nodes), 1 + CHILDREN);
	for (uint32_t i = 0; i <= CHILDREN; i++) {
		for (uint32_t k = 0; k < i; k++)
			assert_true(fake_request(nodes, i).rid.client != fake_request(nodes, k).rid.client);
	}
	assert_true(put());
	assert_parent_keeps_its_connection();
}

static void closing_in_a_child_leaves_the_parent_alone(void **state)
{
	assert_true(succeeds(start_child(only_close)));
	assert_true(put());
	assert_parent_keeps_its_connection();
}

static bool put_and_see_no_other_callback(void)
{
	unsigned expected = done + (base != NULL);
	return reinit_and_put() && done == expected;
}

static void requests_in_flight_stay_with_the_parent(void **state)
{
	unsigned before = done;
	fake_script(nodes, 0, (struct fake_step){.action = FAKE_HOLD, .count = 1});
	assert_true(begin_put(on_done));
	while (base && fake_request_count(nodes) < 2)
		event_base_loop(base, EVLOOP_NONBLOCK);
	assert_true(fake_wait_requests(nodes, 2));
	assert_true(begin_put(on_done)); /* in the caller's loop this one is not sent yet */
	assert_true(succeeds(start_child(put_and_see_no_other_callback)));
	fake_release(nodes);
	wait_done(before + 2);
	assert_int_equal(ok, done);
	assert_int_equal(fake_request_count(nodes), 4);
}

static bool fork_again(void) { return succeeds(start_child(put_and_close)) && put(); }

static bool fork_before_and_after_use(void)
{
	bool before_use = fork_again();
	return before_use && fork_again() && only_close();
}

static void grandchildren_work_too(void **state)
{
	assert_true(succeeds(start_child(fork_before_and_after_use)));
	assert_int_equal(fake_request_count(nodes), 5);
}

static _Atomic pid_t forked;

static void fork_when_done(struct kv_client *c, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	forked = fake_fork(nodes);
	if (forked == 0)
		alarm(PATIENCE_SEC);
	if (forked == 0 && !base)
		_exit(put_and_close() ? 0 : 1);
	on_done(c, error, item, arg);
}

static void a_callback_may_fork(void **state)
{
	unsigned before = done;
	assert_true(begin_put(fork_when_done));
	assert_true(begin_put(on_done));
	wait_done(before + 1);
	if (forked == 0)
		_exit(put_and_close() ? 0 : 1);
	wait_done(before + 2);
	assert_true(succeeds(forked));
	assert_int_equal(fake_request_count(nodes), 4);
}

static atomic_bool stop;

static void *take_locks_until_stopped(void *arg)
{
	uint8_t token[KV_SESSION_TOKEN_SIZE_MAX];
	while (!stop) {
		KV_ASSERT(kv_ping(client, NULL, 0, NULL, NULL) == KV_OK);
		for (int i = 0; i < 1000; i++)
			kv_session_export(client->engine.session, token);
	}
	return NULL;
}

static void a_fork_while_other_threads_are_busy_leaves_no_lock_held(void **state)
{
	pthread_t threads[2];
	for (size_t i = 0; i < ARRAY_SIZE(threads); i++)
		assert_int_equal(pthread_create(&threads[i], NULL, take_locks_until_stopped, NULL), 0);
	bool all = true;
	for (int i = 0; i < 30 && all; i++)
		all = succeeds(start_child(put_and_close));
	stop = true;
	for (size_t i = 0; i < ARRAY_SIZE(threads); i++)
		pthread_join(threads[i], NULL);
	assert_true(all);
}

#define thread_test(fn) {#fn " (own thread)", fn, with_thread, close_client, NULL}
#define both_tests(fn)                                                                                             \
	thread_test(fn), { #fn " (caller's loop)", fn, with_loop, close_client, NULL }

int main(void)
{
	static const struct CMUnitTest tests[] = {
		both_tests(children_write_under_ids_of_their_own),
		both_tests(closing_in_a_child_leaves_the_parent_alone),
		both_tests(requests_in_flight_stay_with_the_parent),
		both_tests(grandchildren_work_too),
		both_tests(a_callback_may_fork),
		thread_test(a_fork_while_other_threads_are_busy_leaves_no_lock_held),
	};
	/* The allocator of AddressSanitizer is not safe across a fork while other threads allocate. */
	if (ADDRESS_SANITIZED)
		cmocka_set_skip_filter("a_fork_while_other_threads_are_busy*");
	return test_run("fork", tests);
}

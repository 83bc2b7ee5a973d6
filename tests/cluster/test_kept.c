/* SPDX-License-Identifier: Apache-2.0 */
/*
 * No read and no failed condition erases an acknowledged eventual write. The writer is behind a delayed link, so its reading of
 * the cluster's clock is older than the ballots that a nearby client has just caused. Plain loopback hides that.
 */
#include "tests/cluster/harness.h"

#include <pthread.h>
#include <stdatomic.h>

#include "tests/cluster/judge.h"
#include "verify/check_kept.h"

enum {
	TIMEOUT_MS = 10000,
	FAR_MS = 150,     /* longer than the nearby client needs for a request, also on a busy machine */
	RESTART_MS = 500, /* and longer than restarted nodes need to be seen again */
	NEAR_MS = 2,
	LOAD_MS = 15,
	KEYS = 40,
	WRITES = 4, /* to each of these keys */
	PROGRESS = 150,
};

/* Responses take DELAY_MS to reach any client but the test's own. */
static struct cluster *cluster_with_delay(unsigned delay_ms)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.proxied = true});
	for (unsigned i = 0; i < c->count; i++)
		proxy_set(c->net, i, PROXY_CLIENTS, &(struct proxy_weather){.delay_ms = delay_ms});
	return c;
}

static void close_client(void *client) { kv_close(client, 0); }

/* A client that sends everything to ADDRESS. It is closed at teardown. */
static struct kv_client *client_of(const char *address)
{
	struct kv_config *config = kv_config_new();
	struct kv_client *client = NULL;
	struct kv_error err;
	char timeout[16];
	snprintf(timeout, sizeof timeout, "%u", harness_call_ms(TIMEOUT_MS));
	bool opened = kv_config_set(config, "endpoints", address, &err) == KV_OK &&
		      kv_config_set(config, "route", "endpoint", &err) == KV_OK &&
		      kv_config_set(config, "timeout_ms", timeout, &err) == KV_OK &&
		      kv_config_set(config, "connect_timeout_ms", timeout, &err) == KV_OK &&
		      kv_open(config, &client, &err) == KV_OK;
	kv_config_free(config);
	if (!opened)
		fail_msg("no client for %s: %s", address, err.message);
	harness_at_teardown(close_client, client);
	return client;
}

static struct kv_client *far_client(struct cluster *c) { return client_of(proxy_client_address(c->net, 0)); }
static struct kv_client *near_client(struct cluster *c) { return client_of(c->nodes[0].client); }

/* An eventual write that every replica acknowledges. VALUE NULL: a delete. */
static void write_all(struct kv_client *client, const char *key, const char *value)
{
	struct kv_options options = KV_OPTIONS_INIT;
	struct kv_error err;
	options.level = KV_LEVEL_EVENTUAL;
	options.acks = KV_ACKS_ALL;
	enum kv_status status = value ? kv_put(client, &options, kv_slice_str(key), kv_slice_str(value), NULL, &err)
				      : kv_del(client, &options, kv_slice_str(key), NULL, &err);
	if (status != KV_OK)
		fail_msg("writing %s: %s", key, err.message);
}

/* A compare-and-set on a version that no key has. Callable from any thread. */
static enum kv_status try_cas(struct kv_client *client, const char *key)
{
	static const struct kv_version never = {.hlc = 1, .id = 1};
	struct kv_options options = KV_OPTIONS_INIT;
	struct kv_error err;
	options.level = KV_LEVEL_STRONG;
	options.expected = &never;
	return kv_put(client, &options, kv_slice_str(key), kv_slice_str("never"), NULL, &err);
}

/* Whether a strong read finds VALUE, or no value if it is NULL. */
static bool reads(struct kv_client *client, const char *key, const char *value)
{
	struct kv_options options = KV_OPTIONS_INIT;
	struct kv_item item;
	struct kv_error err;
	options.level = KV_LEVEL_STRONG;
	enum kv_status status = kv_get(client, &options, kv_slice_str(key), &item, &err);
	if (status != KV_OK && status != KV_NOT_FOUND)
		fail_msg("reading %s: %s", key, err.message);
	bool same = status == KV_NOT_FOUND;
	if (value)
		same = status == KV_OK && item.value.size == strlen(value) &&
		       memcmp(item.value.data, value, item.value.size) == 0;
	kv_item_release(&item);
	return same;
}

/* The first write arrives below a promise, so the read needs a ballot. The second write arrives below that ballot. */
static void write_around_a_read(struct cluster *c, struct kv_client *writer, struct kv_client *reader,
				const char *last)
{
	write_all(writer, "key", "1");
	assert_true(reads(reader, "key", "1"));
	write_all(writer, "key", last);
	assert_true(reads(reader, "key", last));
	cluster_await_settled(c);
	for (unsigned i = 0; i < c->count; i++)
		assert_true(reads(client_of(c->nodes[i].client), "key", last));
}

static void write_after_a_failed_condition(const char *last)
{
	struct cluster *c = cluster_with_delay(FAR_MS);
	struct kv_client *writer = far_client(c), *reader = near_client(c);
	assert_true(reads(reader, "key", NULL));
	write_all(writer, "key", "0");
	assert_int_equal(try_cas(reader, "key"), KV_CONDITION_FAILED);
	write_around_a_read(c, writer, reader, last);
}

static void a_read_after_a_failed_condition_does_not_erase_a_put(void **state)
{
	write_after_a_failed_condition("2");
}

static void a_read_after_a_failed_condition_does_not_undo_a_delete(void **state)
{
	write_after_a_failed_condition(NULL);
}

/* A restarted node treats every ballot up to its durable clock limit as promised. */
static void a_read_after_two_restarts_does_not_erase_a_put(void **state)
{
	struct cluster *c = cluster_with_delay(RESTART_MS);
	struct kv_client *writer = far_client(c), *reader = near_client(c);
	write_all(writer, "key", "0");
	process_kill(&c->nodes[1]);
	process_kill(&c->nodes[2]);
	cluster_start(c, 1);
	cluster_start(c, 2);
	cluster_await_together(c);
	write_around_a_read(c, writer, reader, "2");
}

/* A thread that sends failing conditions to the key that is being written. */
struct contender {
	struct kv_client *client;
	pthread_t thread;
	atomic_uint key;
	atomic_uint failed, held;
	atomic_bool stop;
};

static void name_key(unsigned key, char text[16]) { snprintf(text, 16, "key-%u", key); }

static void *contend(void *arg)
{
	struct contender *t = arg;
	while (!t->stop) {
		char key[16];
		name_key(t->key, key);
		enum kv_status status = try_cas(t->client, key);
		t->failed += status == KV_CONDITION_FAILED;
		t->held += status == KV_OK;
	}
	return NULL;
}

static void contender_stop(void *arg)
{
	struct contender *t = arg;
	t->stop = true;
	pthread_join(t->thread, NULL);
}

static void failing_conditions_do_not_erase_the_last_write(void **state)
{
	static const char *const values[WRITES] = {"0", "1", "2", "last"};
	static struct contender contender; /* outlives a failed assertion */
	struct cluster *c = cluster_with_delay(NEAR_MS);
	struct kv_client *writer = far_client(c), *reader = near_client(c);
	char key[16];
	contender.client = near_client(c);
	assert_int_equal(pthread_create(&contender.thread, NULL, contend, &contender), 0);
	harness_at_teardown(contender_stop, &contender);
	for (unsigned i = 0; i < KEYS; i++) {
		contender.key = i;
		name_key(i, key);
		for (unsigned n = 0; n < WRITES; n++)
			write_all(writer, key, values[n]);
	}
	harness_end_now(contender_stop, &contender);
	assert_true(contender.failed > 0);
	assert_int_equal(contender.held, 0);
	unsigned lost = 0;
	for (unsigned i = 0; i < KEYS; i++) {
		name_key(i, key);
		lost += !reads(reader, key, values[WRITES - 1]);
	}
	assert_int_equal(lost, 0);
}

static void a_mixed_load_behind_delayed_links_keeps_every_write(void **state)
{
	struct cluster *c = cluster_with_delay(LOAD_MS);
	struct load *load = load_start(c, &(struct load_options){.prefix = "far",
								 .threads = 4,
								 .conditions_fail = true,
								 .busy_keys = 1,
								 .timeout_ms = harness_call_ms(TIMEOUT_MS),
								 .clocks_are_right = true});
	load_await_progress(load, /* strong: */ true, PROGRESS);
	judge(c, load);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(a_read_after_a_failed_condition_does_not_erase_a_put),
		harness_test(a_read_after_a_failed_condition_does_not_undo_a_delete),
		harness_test(a_read_after_two_restarts_does_not_erase_a_put),
		harness_test(failing_conditions_do_not_erase_the_last_write),
		harness_test(a_mixed_load_behind_delayed_links_keeps_every_write),
	};
	return harness_run(argc, argv, "kept", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* <kv/watch.h> against real nodes. */
#include "tests/cluster/harness.h"

#include <event2/event.h>
#include <kv/watch.h>
#include <pthread.h>
#include <stdatomic.h>

#include "tests/cluster/cluster.h"

enum { PATIENCE_MS = 30000, MANY = 600 /* more than two windows of a connection */ };

static struct cluster *cluster;

static int form(void **state)
{
	cluster = cluster_new(&(struct cluster_options){.shards = 2, .proxied = true});
	return 0;
}

/** A client whose watches start at node INDEX. */
static struct kv_client *open_at(unsigned index, struct event_base *base)
{
	struct kv_client *client = NULL;
	struct kv_config *config = kv_config_new();
	assert_int_equal(kv_config_set(config, "endpoints", cluster->nodes[index].client, NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "route", "endpoint", NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "timeout_ms", "30000", NULL), KV_OK);
	if (base)
		kv_config_set_event_base(config, base);
	assert_int_equal(kv_open(config, &client, NULL), KV_OK);
	kv_config_free(config);
	return client;
}

static struct kv_version put(struct kv_client *client, const char *key, const char *value)
{
	struct kv_options options = KV_OPTIONS_INIT;
	struct kv_item item;
	options.level = KV_LEVEL_STRONG;
	options.timeout_ms = harness_call_ms(1000); /* most of it may be spent on a frozen node */
	for (unsigned tries = 1;
	     kv_put(client, &options, kv_slice_str(key), kv_slice_str(value), &item, NULL) != KV_OK; tries++)
		assert_true(tries < PATIENCE_MS / 1000);
	struct kv_version version = item.version;
	kv_item_release(&item);
	return version;
}

static struct kv_watch_options options_for(const char *prefix)
{
	struct kv_watch_options options = KV_WATCH_OPTIONS_INIT;
	options.prefix = kv_slice_str(prefix);
	return options;
}

/** What the callbacks of some watches have seen. */
struct tally {
	atomic_uint established, puts, closed;
	unsigned expected;
	bool closes_itself; /* at the first put */
};

static void count(struct kv_watch *watch, const struct kv_error *error, const struct kv_event *event, void *arg)
{
	struct tally *t = arg;
	t->closed += !event && error->status == KV_CLOSED;
	t->established += event && event->type == KV_EVENT_PROGRESS;
	t->puts += event && event->type == KV_EVENT_PUT;
	if (event && event->type == KV_EVENT_PUT && t->closes_itself)
		kv_watch_close(watch);
}

static bool all_established(void *arg)
{
	return ((struct tally *)arg)->established >= ((struct tally *)arg)->expected;
}
static bool all_closed(void *arg) { return ((struct tally *)arg)->closed == ((struct tally *)arg)->expected; }

static struct kv_watch *start(struct kv_client *client, const char *prefix, struct tally *tally)
{
	struct kv_watch_options options = options_for(prefix);
	struct kv_watch *watch = NULL;
	options.progress = true;
	assert_int_equal(kv_watch_start(client, &options, count, tally, &watch, NULL), KV_OK);
	return watch;
}

static void parked_polls_leave_the_window_to_other_requests(void **state)
{
	static struct tally tally = {.expected = MANY, .closes_itself = true};
	struct kv_client *client = open_at(0, NULL);
	for (unsigned i = 0; i < MANY; i++)
		start(client, "many/", &tally);
	harness_await(all_established, &tally, PATIENCE_MS, "the watches to be established");
	struct kv_options briefly = KV_OPTIONS_INIT;
	briefly.timeout_ms = 8000; /* less than a poll is parked for */
	assert_int_equal(kv_put(client, &briefly, kv_slice_str("many/k"), kv_slice_str("v"), NULL, NULL), KV_OK);
	harness_await(all_closed, &tally, PATIENCE_MS, "every watch to get the put and close itself");
	assert_int_equal(tally.puts, MANY);
	kv_close(client, 0);
}

enum { CROWD = 200, LARGE = 512 << 10 /* together three times the output limit of a connection */ };

static void put_large(uint32_t bucket, const char *key)
{
	static const uint8_t value[LARGE];
	struct kv_options options = KV_OPTIONS_INIT;
	options.level = KV_LEVEL_STRONG;
	options.bucket = bucket;
	options.timeout_ms = PATIENCE_MS;
	assert_int_equal(
		kv_put(cluster->client, &options, kv_slice_str(key), kv_slice_of(value, LARGE), NULL, NULL), KV_OK);
}

static uint64_t overruns(void)
{
	uint64_t sum = 0;
	for (unsigned i = 0; i < cluster->count; i++)
		sum += cluster_counter_of(cluster, i, "connections_overrun");
	return sum;
}

struct crowd {
	struct tally tallies[CROWD];
	uint32_t bucket;
};

static bool crowd_is_established(void *arg)
{
	struct crowd *crowd = arg;
	unsigned done = 0;
	while (done < CROWD && crowd->tallies[done].established > 0)
		done++;
	return done == CROWD;
}

static bool crowd_has_a_put(void *arg)
{
	struct crowd *crowd = arg;
	unsigned done = 0;
	while (done < CROWD && crowd->tallies[done].puts > 0)
		done++;
	assert_int_equal(overruns(), 0);
	return done == CROWD;
}

/* The watches that were served have another page at once, and must not keep the others out. */
static bool crowd_has_a_put_while_writes_go_on(void *arg)
{
	put_large(((struct crowd *)arg)->bucket, "crowd/k");
	return crowd_has_a_put(arg);
}

static void watch_in_a_crowd(struct kv_client *client, uint32_t bucket, bool initial)
{
	static struct crowd crowd;
	struct kv_watch *watches[CROWD];
	struct kv_watch_options options = options_for("crowd/");
	crowd = (struct crowd){.bucket = bucket};
	options.bucket = bucket;
	options.initial = initial;
	options.progress = true;
	for (unsigned i = 0; i < CROWD; i++)
		assert_int_equal(kv_watch_start(client, &options, count, &crowd.tallies[i], &watches[i], NULL),
				 KV_OK);
	harness_await(crowd_is_established, &crowd, PATIENCE_MS, "the watches to be established");
	harness_await(initial ? crowd_has_a_put : crowd_has_a_put_while_writes_go_on, &crowd, 2 * PATIENCE_MS,
		      "every watch to get the value");
	for (unsigned i = 0; i < CROWD; i++)
		kv_watch_close(watches[i]);
}

/* Buckets 0 and 1 are watched on different shards, so the pages of one of them cross to the connection's shard. */
static void large_pages_of_many_watches_take_turns_on_a_connection(void **state)
{
	struct kv_client *client = open_at(0, NULL);
	for (uint32_t bucket = 0; bucket < 2; bucket++) {
		watch_in_a_crowd(client, bucket, /* initial= */ false);
		watch_in_a_crowd(client, bucket, /* initial= */ true);
	}
	kv_close(client, 0);
}

static void count_large(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
			void *arg)
{
	((struct tally *)arg)->puts += error->status == KV_OK && item->value.size == LARGE;
}

static bool waits_are_parked(void *arg) { return cluster_counter_of(cluster, 0, "waits") >= CROWD; }

static void large_values_of_many_waiting_gets_take_turns_on_a_connection(void **state)
{
	static struct crowd crowd;
	struct kv_client *client = open_at(0, NULL);
	for (unsigned i = 0; i < CROWD; i++)
		assert_int_equal(kv_get_newer_async(client, NULL, kv_slice_str("awaited"), (struct kv_version){0},
						    KV_WAIT_FOREVER, count_large, &crowd.tallies[i], NULL),
				 KV_OK);
	harness_await(waits_are_parked, NULL, PATIENCE_MS, "the gets to wait");
	put_large(0, "awaited");
	harness_await(crowd_has_a_put, &crowd, 2 * PATIENCE_MS, "every get to return the value");
	kv_close(client, 0);
}

static void *wait_forever(void *watch)
{
	static enum kv_status status;
	struct kv_event event;
	status = kv_watch_next(watch, KV_WAIT_FOREVER, &event, NULL);
	return &status;
}

static void note_status(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
			void *arg)
{
	*(atomic_int *)arg = (int)error->status;
}

static void cancelling_and_closing_end_a_watch_once(void **state)
{
	static struct tally tally = {.expected = 2};
	struct kv_client *client = open_at(1, NULL);
	struct kv_watch_options options = options_for("quiet/");
	struct kv_watch *blocking = NULL, *first = start(client, "quiet/", &tally),
			*last = start(client, "quiet/", &tally);
	struct kv_event event;
	assert_int_equal(kv_watch_open(client, &options, &blocking, NULL), KV_OK);
	assert_int_equal(kv_watch_next(blocking, 0, &event, NULL), KV_DEADLINE);
	assert_int_equal(kv_watch_next(first, 0, &event, NULL), KV_INVALID);
	pthread_t thread;
	void *status;
	assert_int_equal(pthread_create(&thread, NULL, wait_forever, blocking), 0);
	kv_watch_cancel(blocking);
	pthread_join(thread, &status);
	assert_int_equal(*(enum kv_status *)status, KV_CLOSED);
	kv_watch_close(blocking);

	harness_await(all_established, &tally, PATIENCE_MS, "the watches to be established");
	kv_watch_close(first);
	assert_int_equal(tally.closed, 1);
	static atomic_int waited;
	assert_int_equal(kv_get_newer_async(client, NULL, kv_slice_str("quiet/k"), (struct kv_version){0},
					    KV_WAIT_FOREVER, note_status, &waited, NULL),
			 KV_OK);
	kv_close(client, /* drain_ms= */ UINT32_MAX);
	assert_int_equal(tally.closed, 2);
	assert_int_equal(waited, KV_CLOSED);
	kv_watch_close(last);
}

struct follower {
	pthread_t thread;
	struct kv_watch *watch;
	uint32_t wait_ms;
	atomic_bool has_event;
	struct kv_error err;
};

static void *follow(void *arg)
{
	struct follower *f = arg;
	struct kv_event event;
	while (kv_watch_next(f->watch, f->wait_ms, &event, &f->err) == KV_OK || f->err.status == KV_DEADLINE)
		f->has_event |= f->err.status == KV_OK;
	return NULL;
}

static bool has_event(void *arg) { return ((struct follower *)arg)->has_event; }

/* Some threads wait throughout, others enter and leave kv_watch_next all the time, and the last begins after the close. */
static void closing_the_client_ends_the_watches_of_other_threads(void **state)
{
	struct follower followers[4] = {
		{.wait_ms = KV_WAIT_FOREVER}, {.wait_ms = 1}, {.wait_ms = 1}, {.wait_ms = 1}};
	struct follower *late = &followers[ARRAY_SIZE(followers) - 1];
	struct kv_client *client = open_at(0, NULL);
	struct kv_watch_options options = options_for("closing/");
	for (struct follower *f = followers; f <= late; f++)
		assert_int_equal(kv_watch_open(client, &options, &f->watch, NULL), KV_OK);
	put(cluster->client, "closing/k", "v");
	for (struct follower *f = followers; f < late; f++) {
		assert_int_equal(pthread_create(&f->thread, NULL, follow, f), 0);
		harness_await(has_event, f, PATIENCE_MS, "the thread to get the put");
	}
	kv_close(client, 0);
	assert_int_equal(pthread_create(&late->thread, NULL, follow, late), 0);
	for (struct follower *f = followers; f <= late; f++) {
		pthread_join(f->thread, NULL);
		assert_int_equal(f->err.status, KV_CLOSED);
		assert_non_null(strstr(f->err.message, "closed"));
		kv_watch_cancel(f->watch);
		kv_watch_close(f->watch);
	}
}

static void a_watch_runs_in_the_callers_event_loop(void **state)
{
	struct tally tally = {0};
	struct event_base *base = event_base_new();
	struct kv_client *client = open_at(2, base);
	struct kv_watch *watch = start(client, "loop/", &tally);
	while (tally.established == 0)
		assert_int_equal(event_base_loop(base, EVLOOP_ONCE), 0);
	put(cluster->client, "loop/k", "v");
	while (tally.puts == 0)
		assert_int_equal(event_base_loop(base, EVLOOP_ONCE), 0);
	kv_watch_close(watch);
	kv_close(client, 0);
	assert_int_equal(tally.closed, 1);
	event_base_free(base);
}

static void get_newer_tells_a_change_from_a_deletion_and_from_none(void **state)
{
	struct kv_client *client = cluster->client;
	struct kv_slice key = kv_slice_str("newer");
	struct kv_item item;
	struct kv_version first = put(client, "newer", "1"), second = put(client, "newer", "2");
	assert_int_equal(kv_get_newer(client, NULL, key, first, KV_WAIT_FOREVER, &item, NULL), KV_OK);
	assert_int_equal(kv_version_compare(item.version, second), 0);
	kv_item_release(&item);
	assert_int_equal(kv_get_newer(client, NULL, key, second, 150, &item, NULL), KV_DEADLINE);
	assert_int_equal(kv_del(client, NULL, key, NULL, NULL), KV_OK);
	assert_int_equal(kv_get_newer(client, NULL, key, second, PATIENCE_MS, &item, NULL), KV_NOT_FOUND);
	struct kv_version deletion = item.version;
	kv_item_release(&item);
	assert_true(kv_version_compare(deletion, second) > 0);
	assert_int_equal(kv_get_newer(client, NULL, key, deletion, 0, NULL, NULL), KV_DEADLINE);
	assert_int_equal(kv_get_newer(client, NULL, key, (struct kv_version){0}, 0, NULL, NULL), KV_DEADLINE);
}

/** Watches through node INDEX, lets FAULT strike it while a poll is parked, and expects the next write all the same. */
static void watch_through(unsigned index, void (*fault)(struct process *p))
{
	struct kv_client *client = open_at(index, NULL);
	struct kv_watch_options options = options_for("failover");
	struct kv_watch *watch = NULL;
	struct kv_event event;
	struct kv_cluster_info info;
	assert_int_equal(kv_cluster_info(client, &info, NULL), KV_OK);
	assert_int_equal(kv_watch_open(client, &options, &watch, NULL), KV_OK);
	while (kv_watch_next(watch, 0, &event, NULL) == KV_OK)
		continue;
	fault(&cluster->nodes[index]);
	struct kv_version written = put(cluster->client, "failover", "v"), seen = {0};
	while (kv_version_compare(seen, written) < 0) {
		assert_int_equal(kv_watch_next(watch, PATIENCE_MS, &event, NULL), KV_OK);
		assert_int_equal(event.type, KV_EVENT_PUT);
		assert_true(kv_version_compare(event.version, seen) >= 0);
		seen = event.version;
	}
	kv_watch_close(watch);
	kv_close(client, 0);
}

static void a_watch_leaves_a_frozen_node(void **state)
{
	watch_through(0, process_pause);
	process_resume(&cluster->nodes[0]);
}

static void cut_off(struct process *p)
{
	static const struct proxy_weather cut = {.cut = true};
	unsigned index = (unsigned)(p - cluster->nodes);
	for (unsigned other = 0; other < cluster->count; other++) {
		proxy_set(cluster->net, index, other, &cut);
		proxy_set(cluster->net, other, index, &cut);
	}
}

static void a_watch_leaves_a_node_that_is_cut_off_from_the_others(void **state)
{
	cluster_await_together(cluster);
	watch_through(0, cut_off);
	proxy_heal(cluster->net);
}

static void stop(struct process *p)
{
	process_terminate(p);
	assert_int_equal(process_wait(p, PATIENCE_MS), 0);
	assert_true(harness_file_has(p->log, "server.drained complete=yes")); /* it did not wait for polls */
}

static void a_watch_leaves_a_node_that_shuts_down(void **state)
{
	static struct tally tally = {.expected = 1};
	cluster_await_together(cluster);
	struct kv_client *client = open_at(1, NULL);
	struct kv_watch *idle = start(client, "idle/", &tally);
	harness_await(all_established, &tally, PATIENCE_MS, "the watch to be established");
	watch_through(1, stop);
	assert_int_equal(tally.closed, 0);
	kv_watch_close(idle);
	kv_close(client, 0);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(parked_polls_leave_the_window_to_other_requests),
		cmocka_unit_test(large_pages_of_many_watches_take_turns_on_a_connection),
		cmocka_unit_test(large_values_of_many_waiting_gets_take_turns_on_a_connection),
		cmocka_unit_test(cancelling_and_closing_end_a_watch_once),
		cmocka_unit_test(closing_the_client_ends_the_watches_of_other_threads),
		cmocka_unit_test(a_watch_runs_in_the_callers_event_loop),
		cmocka_unit_test(get_newer_tells_a_change_from_a_deletion_and_from_none),
		cmocka_unit_test(a_watch_leaves_a_frozen_node),
		cmocka_unit_test(a_watch_leaves_a_node_that_is_cut_off_from_the_others),
		cmocka_unit_test(a_watch_leaves_a_node_that_shuts_down),
	};
	return harness_run_shared(argc, argv, "watch", tests, form);
}

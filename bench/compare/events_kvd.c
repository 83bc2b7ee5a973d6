/* SPDX-License-Identifier: Apache-2.0 */
/* kvd, through the library. Both arrivals are timed in callbacks, so neither includes waking the main thread. */
#include <kv/watch.h>
#include <semaphore.h>
#include <stdio.h>

#include "base/clock.h"
#include "bench/compare/events.h"

enum { AT_ONCE = 64 }; /* puts in flight while watches are set up */

static struct kv_client *writer, *watcher;
static sem_t arrived;
static struct arrival arrival;
static _Atomic uint64_t awaited; /* the hash of the key whose event is due */

static struct kv_client *open_client(const char *address, const char *route)
{
	struct kv_error err;
	struct kv_client *client = NULL;
	struct kv_config *config = kv_config_new();
	const char *const settings[][2] = {
		{"endpoints", address}, {"route", route}, {"level", "strong"}, {"timeout_ms", "30000"}};
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
		if (kv_config_set(config, settings[i][0], settings[i][1], &err) != KV_OK)
			events_die(err.message);
	}
	if (kv_open(config, &client, &err) != KV_OK)
		events_die(err.message);
	kv_config_free(config);
	return client;
}

static void open_both(const char *address)
{
	sem_init(&arrived, 0, 0);
	writer = open_client(address, "replica");
	watcher = open_client(address, "endpoint");
}

static void await(unsigned count)
{
	while (count > 0)
		count -= sem_wait(&arrived) == 0;
}

/** The first event says that the watch is established. */
static void start_watch(uint32_t bucket, const char *prefix, kv_watch_callback callback, void *arg)
{
	struct kv_watch_options options = KV_WATCH_OPTIONS_INIT;
	struct kv_watch *watch;
	struct kv_error err;
	options.bucket = bucket;
	options.prefix = kv_slice_str(prefix);
	options.progress = true;
	if (kv_watch_start(watcher, &options, callback, arg, &watch, &err) != KV_OK)
		events_die(err.message);
}

static void on_ack(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	arrival.ack_us = clock_mono_us();
	if (error->status != KV_OK)
		events_die(error->message);
	sem_post(&arrived);
}

static void start_put(uint32_t bucket, const char *key, struct slice value)
{
	struct kv_options options = KV_OPTIONS_INIT;
	struct kv_error err;
	options.bucket = bucket;
	if (kv_put_async(writer, &options, kv_slice_str(key), kv_slice_of(value.data, value.size), on_ack, NULL,
			 &err) != KV_OK)
		events_die(err.message);
}

static void on_event(struct kv_watch *watch, const struct kv_error *error, const struct kv_event *event, void *arg)
{
	static bool established;
	if (!event)
		events_die(error->message);
	if (established && (event->type != KV_EVENT_PUT || kv_hash(event->key) != awaited))
		return;
	arrival.event_us = clock_mono_us();
	established = true;
	awaited = 0;
	sem_post(&arrived);
}

void events_kvd_open(const char *address)
{
	open_both(address);
	start_watch(0, EVENTS_PREFIX, on_event, NULL);
	await(1);
}

struct arrival events_kvd_put(const char *key, struct slice value)
{
	awaited = kv_hash(kv_slice_str(key));
	start_put(0, key, value);
	await(2);
	return arrival;
}

/** ARG counts two steps: the watch is established, and it has had its put. */
static void on_held(struct kv_watch *watch, const struct kv_error *error, const struct kv_event *event, void *arg)
{
	uint8_t *steps = arg;
	if (!event)
		events_die(error->message);
	if (*steps == 0 || (*steps == 1 && event->type == KV_EVENT_PUT)) {
		++*steps;
		sem_post(&arrived);
	}
}

void events_kvd_hold(const char *address, uint32_t bucket, unsigned count)
{
	static uint8_t *steps;
	char key[64];
	steps = xcalloc(count, 1);
	open_both(address);
	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof key, "held/%u/", i);
		start_watch(bucket, key, on_held, &steps[i]);
	}
	await(count);
	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof key, "held/%u/key", i);
		start_put(bucket, key, slice_str("value"));
		await(i < AT_ONCE ? 0 : 2);
	}
	await(2 * MIN(count, (unsigned)AT_ONCE));
}

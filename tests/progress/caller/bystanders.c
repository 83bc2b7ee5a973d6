/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/progress/caller/bystanders.h"

#include <kv/recipes.h>
#include <unistd.h>

#include "tests/progress/caller/load.h"

#define TIMED_PREFIX "b"

enum {
	TIMED_PERIOD_MS = 250,
	LEASE_TIMEOUTS = 3, /* a lease lasts for so many of the timed calls' timeouts */
	LOOK_US = 50000,
	MEASURED_CALLS = 8,
};

static struct event *timed_timer;
static uint32_t timed_count;
static bool is_watching, is_holding, must_stop;
static uint32_t holder_count;

static bool is_wanted(const char *name) { return strstr(setup_text("beside"), name) != NULL; }

/* ---- Increments ---- */

static enum kv_status add_timed(struct call *call, struct kv_client *client)
{
	const struct kv_options options = {sizeof options, .timeout_ms = setup_number("beside_timeout_ms")};
	call->timeout_ms = options.timeout_ms;
	return kv_add_async(client, &options, call_key(call, TIMED_PREFIX), 1, call_ended, call, &call->error);
}

static enum kv_status add_measured(struct call *call, struct kv_client *client)
{
	return kv_add_async(client, NULL, call_key(call, "m"), 1, call_ended, call, &call->error);
}

static void ended(struct call *call, const struct kv_item *item) {}

static const struct family family = {.ended = ended};
static const struct kind timed = {"timed", &family, add_timed};
static const struct kind before = {"before", &family, add_measured}, after = {"after", &family, add_measured};

static void send_timed(evutil_socket_t fd, short what, void *arg) { load_submit(&timed, 0, timed_count++); }

void bystanders_measure(bool is_after)
{
	for (uint32_t i = 0; i < MEASURED_CALLS; i++) {
		for (uint32_t client = 0; client < load.client_count; client++)
			load_submit(is_after ? &after : &before, client, client * MEASURED_CALLS + i);
		load_await_calls();
	}
}

/* ---- The watch ---- */

static void on_event(struct kv_watch *watch, const struct kv_error *error, const struct kv_event *event, void *arg)
{
	is_watching = true;
	if (!event)
		load_note("watch_ended", slice_str(error->message));
	else if (event->type == KV_EVENT_PUT)
		load_note("event", slice_of((const char *)event->key.data + 1, event->key.size - 1));
}

static void start_watch(void)
{
	const struct kv_watch_options options = {sizeof options, .prefix = kv_slice_str(TIMED_PREFIX),
						 .progress = true};
	struct kv_watch *watch;
	enum kv_status status = kv_watch_start(load.clients[0], &options, on_event, NULL, &watch, NULL);
	KV_ASSERT(status == KV_OK);

	while (!is_watching)
		load_run_for(LOOK_US);
}

/* ---- Leases ---- */

/** Holds the lock or the leadership ARG until it is lost or the load has ended. */
static enum kv_status hold(struct kv_client *client, void *arg, struct kv_error *error)
{
	const struct kv_lock_options options = {sizeof options, .ttl_ms = (uint64_t)LEASE_TIMEOUTS *
									  setup_number("beside_timeout_ms")};
	const struct kv_slice key = kv_slice_str(arg);
	struct kv_lock *lock;
	enum kv_status status =
		strcmp(arg, "lock") == 0
			? kv_lock_acquire(client, &options, key, KV_WAIT_FOREVER, &lock, error)
			: kv_elect_campaign(client, &options, key, key, KV_WAIT_FOREVER, &lock, error);
	if (status != KV_OK)
		return status;

	is_holding = true;
	load_note("acquired", slice_str(arg));
	while (!must_stop && kv_lock_remaining_ms(lock) > 0)
		usleep(LOOK_US);

	if (kv_lock_remaining_ms(lock) == 0)
		load_note("lost", slice_str(arg));
	(void)kv_lock_release(lock, NULL);
	return KV_OK;
}

static void on_held(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	if (error->status != KV_OK)
		load_note("lost", slice_str(error->message));
	holder_count--;
}

static void start_holder(char *name)
{
	enum kv_status status = kv_work_async(load.clients[0], hold, on_held, name, NULL);
	KV_ASSERT(status == KV_OK);
	holder_count++;
}

/* ---- All of them ---- */

void bystanders_prepare(void)
{
	static char lock[] = "lock";
	if (is_wanted("watch"))
		start_watch();

	if (is_wanted(lock))
		start_holder(lock);
	while (holder_count > 0 && !is_holding)
		load_run_for(LOOK_US);
}

void bystanders_start(void)
{
	static char election[] = "election";
	if (is_wanted(election))
		start_holder(election);

	if (is_wanted("timed"))
		timed_timer = load_repeat_every(TIMED_PERIOD_MS, send_timed, NULL);
}

void bystanders_stop(void)
{
	if (timed_timer)
		event_del(timed_timer);
	load_await_calls();

	must_stop = true;
	while (holder_count > 0)
		load_run_for(LOOK_US);
}

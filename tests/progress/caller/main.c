/* SPDX-License-Identifier: Apache-2.0 */
/* Forms the cluster, sends the requests and writes the report. See load.h. */
#include <inttypes.h>
#include <kv/admin.h>
#include <kv/catalog.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "tests/progress/caller/bystanders.h"
#include "tests/progress/caller/load.h"

/* Scenarios without regions also run on the library of an earlier release. */
#pragma weak kv_region_set_replicas

enum {
	CLIENT_PORT = 7001,
	PEER_PORT = 7101,
	NODE_COUNT_MAX = 9,
	REGION_REPLICAS_MAX = 3,
	MIX_MAX = 64,
	SETUP_MS = 20000,
	REPEATS_MAX = 600,
	REPEAT_PAUSE_US = 100000,
	SETTLE_US = 2000000, /* in which the nodes measure their distances */
	WARM_UP_GETS = 24,
};

struct load load;

static const struct family *const families[] = {&registers, &transactions, &collections, &conditions, &redis_port};
static const struct kind *mix[MIX_MAX];
static size_t mix_count;

static char **arguments;
static FILE *report;
static usec_t began_us;
static uint32_t submitted, open_count;
static uint32_t mix_open_count; /* without the calls of bystanders */

const char *load_text(const char *name)
{
	size_t size = strlen(name);
	for (char **word = arguments; *word; word++) {
		if (strncmp(*word, name, size) == 0 && (*word)[size] == '=')
			return *word + size + 1;
	}
	KV_UNREACHABLE("every field of a scenario is an argument");
}

uint32_t load_number(const char *name) { return (uint32_t)strtoul(load_text(name), NULL, 10); }

static void need(enum kv_status status, const struct kv_error *error)
{
	if (status == KV_OK)
		return;
	fprintf(stderr, "%s: %s\n", kv_status_name(status), error->message);
	_exit(EXIT_FAILURE);
}

bool load_repeats(enum kv_status status, const struct kv_error *error)
{
	static uint32_t repeats;
	if (status == KV_OK || status == KV_NOT_FOUND) {
		repeats = 0;
		return false;
	}

	if (++repeats == REPEATS_MAX)
		need(status, error);
	usleep(REPEAT_PAUSE_US);
	return true;
}

/* ---- Requests ---- */

struct kv_slice call_key(struct call *call, const char *prefix)
{
	snprintf(call->key_text, sizeof call->key_text, "%s%u", prefix, call->key);
	return kv_slice_str(call->key_text);
}

enum history_outcome call_outcome(const struct call *call)
{
	switch (call->error.status) {
	case KV_OK:
		return HISTORY_DONE;
	case KV_NOT_FOUND:
		return HISTORY_ABSENT;
	case KV_CONDITION_FAILED:
		return HISTORY_FAILED;
	default:
		return call->error.in_doubt ? HISTORY_DOUBT : HISTORY_REFUSED;
	}
}

/** -1 before the load. */
static int64_t time_of(usec_t us) { return began_us == 0 ? -1 : (int64_t)(us - began_us); }

void load_note(const char *what, struct slice text)
{
	fprintf(report, "note\t%s\t%" PRId64 "\t%.*s\n", what, time_of(clock_mono_us()), (int)text.size,
		(const char *)text.data);
}

static bool is_in_mix(const struct family *family)
{
	for (size_t i = 0; i < mix_count; i++) {
		if (mix[i]->family == family)
			return true;
	}
	return false;
}

static void finish(struct call *call, const char *outcome)
{
	fprintf(report, "request\t%s\t%u\t%u\t%" PRId64 "\t%" PRIu64 "\t%u\t%s\t%s\t%s\n", call->kind->name,
		call->client, call->key, time_of(call->start_us), call->took_us, call->timeout_ms,
		kv_status_name(call->error.status), outcome, call->error.message);

	open_count--;
	if (is_in_mix(call->kind->family))
		mix_open_count--;
	free(call);
}

static void on_outcome(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
		       void *arg)
{
	struct call *call = arg;
	enum kv_write_outcome outcome = kv_item_outcome(item);
	bool is_settled = outcome == KV_WRITE_COMMITTED || outcome == KV_WRITE_NOT_APPLIED;
	if (is_settled && call->kind->family->settled)
		call->kind->family->settled(call, item);

	if (error->status != KV_OK)
		snprintf(call->error.message, sizeof call->error.message, "kv_outcome: %.200s", error->message);
	finish(call, kv_write_outcome_name(outcome));
}

void call_ended(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	struct call *call = arg;
	call->error = *error;
	call->took_us = clock_mono_us() - call->start_us;
	call->kind->family->ended(call, item);

	if (kv_item_is_lost(item) && error->status != KV_CONDITION_FAILED)
		finish(call, "reply_lost");
	else if (!error->in_doubt)
		finish(call, "certain");
	else if (call->is_weak)
		finish(call, "weak");
	else if (kv_outcome_async(client, NULL, kv_slice_str(call->key_text), &error->write, on_outcome, call,
				  NULL) != KV_OK)
		finish(call, "unknown");
}

void load_submit(const struct kind *kind, uint32_t client, uint32_t key)
{
	struct call *call = xmalloc(sizeof *call);
	*call = (struct call){.kind = kind, .client = client, .key = key, .start_us = clock_mono_us()};
	open_count++;
	if (is_in_mix(kind->family)) {
		call->timeout_ms = load.plain.timeout_ms;
		mix_open_count++;
	}

	if (kind->submit(call, load.clients[client]) == KV_OK)
		return;

	kind->family->ended(call, &(struct kv_item){0});
	finish(call, "not_accepted");
}

static uint32_t draw_timeout_ms(void)
{
	uint32_t timed_pct = load_number("timed_pct");
	bool is_timed = timed_pct == 100 || rng_below(&load.rng, 100) < timed_pct;
	return is_timed ? load_number("timeout_ms") : 0;
}

static void send_burst(evutil_socket_t fd, short what, void *arg)
{
	uint32_t hot_count = load_number("hot_keys");
	static uint32_t periods;
	bool is_lone = load_number("alternates") && periods++ % 2 == 1;
	for (uint32_t left = is_lone ? 1 : load_number("burst"); left > 0 && submitted < load.count; left--) {
		bool is_hot = hot_count > 0 && rng_below(&load.rng, 2) == 0;
		uint32_t key = (uint32_t)rng_below(&load.rng, is_hot ? hot_count : load.key_count);
		load.plain.timeout_ms = load.locking.timeout_ms = draw_timeout_ms();
		load_submit(mix[rng_below(&load.rng, mix_count)], submitted++ % load.client_count, key);
	}
}

static void on_ignored(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
		       void *arg)
{
}

static void send_neighbours_value(evutil_socket_t fd, short what, void *client)
{
	struct call call = {.key = submitted};
	size_t size = load_number("neighbour_size");
	CLEANUP(free_ptr) void *value = xcalloc(1, size);
	need(kv_put_async(client, &load.plain, call_key(&call, "large"), kv_slice_of(value, size), on_ignored, NULL,
			  &call.error),
	     &call.error);
}

/* ---- The setup ---- */

static void on_log(enum kv_log_level level, const char *event, const char *message, void *arg)
{
	fprintf(stderr, "%" PRIu64 " %s: %s\n", clock_mono_us() - began_us, event, message);
}

/** BASE and ZONE may be NULL. */
static struct kv_client *open_client(struct event_base *base, const char *zone)
{
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	for (uint32_t i = 0; i < load_number("nodes"); i++)
		buf_printf(&endpoints, "%s127.0.0.1:%u", i > 0 ? "," : "", CLIENT_PORT + i);
	buf_append(&endpoints, "", 1);

	struct kv_error error;
	struct kv_config *config = kv_config_new();
	need(kv_config_set(config, "endpoints", (const char *)endpoints.data, &error), &error);
	kv_config_set_log(config, on_log, NULL);
	if (zone)
		need(kv_config_set(config, "zone", zone, &error), &error);
	if (*load_text("layout"))
		need(kv_config_set(config, "region", "r0", &error), &error);
	if (base && load_number("forwards"))
		need(kv_config_set(config, "route", "endpoint", &error), &error);
	if (base && !load_number("hedges"))
		need(kv_config_set(config, "hedge_ms", "0", &error), &error);
	if (base)
		kv_config_set_event_base(config, base);

	struct kv_client *client;
	need(kv_open(config, &client, &error), &error);
	kv_config_free(config);
	return client;
}

static void form_cluster(void)
{
	char texts[NODE_COUNT_MAX][KEY_TEXT_SIZE];
	const char *peers[NODE_COUNT_MAX];
	struct kv_cluster_spec spec = {sizeof spec, .partitions = 16, .name = "progress", .peer_addresses = peers,
				       .address_count = load_number("nodes")};
	KV_ASSERT(spec.address_count <= NODE_COUNT_MAX);
	for (uint32_t i = 0; i < spec.address_count; i++) {
		snprintf(texts[i], sizeof texts[i], "127.0.0.1:%u", PEER_PORT + i);
		peers[i] = texts[i];
	}

	char names[NODE_COUNT_MAX][KEY_TEXT_SIZE];
	struct kv_region_spec regions[NODE_COUNT_MAX];
	for (const char *at = load_text("layout"); *at; at += 1 + (at[1] == '+')) {
		size_t i = spec.region_count++;
		snprintf(names[i], sizeof names[i], "r%zu", i);
		regions[i] = (struct kv_region_spec){names[i],
						     MIN((uint32_t)(*at - '0'), (uint32_t)REGION_REPLICAS_MAX)};
		spec.regions = regions;
	}

	struct kv_error error;
	need(kv_cluster_init(load.blocking, NULL, &spec, SETUP_MS, &error), &error);
}

/** Commits the number of replicas that FIELD gives the scenario's resized region, if it has one. */
static void resize_region(const char *field)
{
	if (load_number("replicas_before") == load_number("replicas_after"))
		return;

	char name[KEY_TEXT_SIZE];
	snprintf(name, sizeof name, "r%u", load_number("resized"));
	struct kv_error error;
	need(kv_region_set_replicas(load.blocking, name, load_number(field), SETUP_MS, &error), &error);

	/* Nothing is staged if the region has that number already. */
	enum kv_status status = kv_changes_commit(load.blocking, /* epoch= */ 0, SETUP_MS, &error);
	need(status == KV_INVALID ? KV_OK : status, &error);
}

/** Returns when no partition moves or waits to. False if that takes too long. */
static bool await_moves(void)
{
	for (uint32_t i = 0; i < REPEATS_MAX; i++) {
		struct kv_moves *moves;
		struct kv_error error;
		usleep(REPEAT_PAUSE_US);
		if (kv_moves_get(load.blocking, NULL, SETUP_MS, &moves, &error) != KV_OK)
			continue;

		bool have_ended = moves->count == 0 && moves->waiting == 0;
		kv_moves_free(moves);
		if (have_ended)
			return true;
	}
	return false;
}

static struct kv_options create_bucket(const char *name, bool strong_writes)
{
	const struct kv_bucket_policy policy = {offsetof(struct kv_bucket_policy, replies),
						.quota_bytes = load_number("quota"),
						.rate = load_number("rate_limit"), .strong_writes = strong_writes};
	struct kv_options options = {sizeof options, .level = KV_LEVEL_STRONG};
	struct kv_error error;
	while (load_repeats(kv_bucket_create(load.blocking, name, &policy, SETUP_MS, &options.bucket, &error),
			    &error))
		continue;
	return options;
}

void load_run_for(usec_t us)
{
	event_base_loopexit(load.base,
			    &(struct timeval){(time_t)(us / USEC_PER_SEC), (suseconds_t)(us % USEC_PER_SEC)});
	event_base_dispatch(load.base);
}

static void open_clients(void)
{
	static const char *const zones[] = {"z0", "z1", "z2"};
	for (uint32_t i = 0; i < load.client_count; i++) {
		load.clients[i] =
			open_client(load.base, load_number("zoned") ? zones[i % ARRAY_SIZE(zones)] : NULL);

		for (struct call call = {0}; load_number("warm") && call.key < WARM_UP_GETS; call.key++)
			need(kv_get_async(load.clients[i], NULL, call_key(&call, "none"), on_ignored, NULL,
					  &call.error),
			     &call.error);
	}
	load_run_for(USEC_PER_SEC);
}

static const struct kind *kind_named(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
		for (const struct kind *kind = families[i]->kinds; kind->name; kind++) {
			if (slice_equal(name, slice_str(kind->name)))
				return kind;
		}
	}
	KV_UNREACHABLE("a mix has only known kinds");
}

static void read_mix(void)
{
	for (const char *at = load_text("mix"); *at; at += strspn(at, ",")) {
		size_t size = strcspn(at, ",");
		KV_ASSERT(mix_count < MIX_MAX);
		mix[mix_count++] = kind_named(slice_of(at, size));
		at += size;
	}
}

static void set_up(void)
{
	rng_init(&load.rng, load_number("seed"));
	load.client_count = load_number("clients");
	load.key_count = load_number("keys");
	load.value_size = load_number("size");
	load.count = load_number("requests");
	KV_ASSERT(load.client_count > 0 && load.client_count <= CLIENTS_MAX);
	read_mix();

	load.base = event_base_new();
	load.blocking = open_client(NULL, NULL);
	form_cluster();
	load.plain = create_bucket("plain", /* strong_writes= */ false);
	load.locking = create_bucket("locking", /* strong_writes= */ true);
	resize_region("replicas_before");
	usleep(SETTLE_US);
	if (*load_text("layout") && !await_moves())
		fputs("violation\tmoves: they did not end before the load\n", report);

	for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
		if (is_in_mix(families[i]))
			families[i]->prepare();
	}
	open_clients();
}

/* ---- The run ---- */

struct event *load_repeat_every(uint32_t ms, event_callback_fn action, void *arg)
{
	struct event *timer = event_new(load.base, -1, EV_PERSIST, action, arg);
	event_add(timer, &(struct timeval){ms / 1000, ms % 1000 * 1000L});
	action(-1, 0, arg);
	return timer;
}

void load_await_calls(void)
{
	while (open_count > 0)
		event_base_loop(load.base, EVLOOP_ONCE);
}

static void run_load(void)
{
	puts("begins");
	fflush(stdout);
	began_us = clock_mono_us();

	load_repeat_every(load_number("period_ms"), send_burst, NULL);
	if (load_number("neighbour_size") > 0)
		load_repeat_every(1000, send_neighbours_value, open_client(load.base, NULL));
	bystanders_start();

	while (submitted < load.count || mix_open_count > 0)
		event_base_loop(load.base, EVLOOP_ONCE);
	load.plain.timeout_ms = load.locking.timeout_ms = 0;
	bystanders_stop();
}

/** Lets `calm_ms` pass after the load and the faults. */
static void await_calm(void)
{
	usec_t now_us = clock_mono_us(), healed_us = began_us + load_number("healed_ms") * USEC_PER_MSEC;
	load_run_for(MAX(now_us, healed_us) - now_us + load_number("calm_ms") * USEC_PER_MSEC);
}

int main(int argc, char **argv)
{
	arguments = argv;
	report = fopen("report", "we");
	KV_ASSERT(report);

	set_up();
	bool compares_speed = load_number("calm_ms") > 0;
	if (compares_speed && load_number("warm"))
		bystanders_measure(/* is_after= */ false);

	bystanders_prepare();
	resize_region("replicas_after");
	run_load();

	if (*load_text("layout") && !await_moves())
		fputs("violation\tmoves: they did not end after the faults\n", report);

	if (compares_speed) {
		await_calm();
		bystanders_measure(/* is_after= */ true);
	}

	for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
		struct verdict v = {0};
		if (is_in_mix(families[i]) && !families[i]->judge(&v))
			fprintf(report, "violation\t%s, key %u: %s\n", v.check, v.key, v.message);
	}
	_exit(fclose(report) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}

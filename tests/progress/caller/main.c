/* SPDX-License-Identifier: Apache-2.0 */
/* Forms the cluster, sends the requests and writes the report. See load.h. */
#include <inttypes.h>
#include <kv/admin.h>
#include <kv/catalog.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/mutant.h"
#include "tests/progress/caller/bystanders.h"
#include "tests/progress/caller/load.h"

enum {
	MIX_MAX = 64,
	WARM_UP_GETS = 24,
};

struct load load;

static const struct family *const families[] = {&registers,  &transactions, &collections,
						&conditions, &redis_port,   &recipes};
static const struct kind *mix[MIX_MAX];
static size_t mix_count;

static FILE *report;
static uint32_t submitted, open_count;
static uint32_t mix_open_count; /* without the calls of bystanders */

/* ---- Requests ---- */

struct kv_slice call_key(struct call *call, const char *prefix)
{
	return keys_name(prefix, call->key, call->key_text);
}

struct kv_slice call_add_key(struct call *call, const char *prefix, uint32_t number)
{
	static char text[KEY_TEXT_SIZE];
	struct kv_slice key = keys_name(prefix, number, text);
	keys_list(&call->keys, key);
	return key;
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
static int64_t time_of(usec_t us) { return setup_ended_us() == 0 ? -1 : (int64_t)(us - setup_ended_us()); }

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
	if (call->keys.size == 0)
		keys_list(&call->keys, kv_slice_str(call->key_text));

	fprintf(report, "request\t%s\t%u\t%u\t%" PRId64 "\t%" PRIu64 "\t%" PRId64 "\t%u\t%s\t%s\t%s\t%s\n",
		call->kind->name, call->client, call->key, time_of(call->start_us), call->took_us,
		time_of(clock_mono_us()), call->timeout_ms, kv_status_name(call->error.status), outcome,
		buf_cstr(&call->keys), call->error.message);

	open_count--;
	if (is_in_mix(call->kind->family))
		mix_open_count--;
	buf_release(&call->keys);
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
	uint32_t timed_pct = setup_number("timed_pct");
	bool is_timed = timed_pct == 100 || rng_below(&load.rng, 100) < timed_pct;
	return is_timed ? setup_number("timeout_ms") : 0;
}

static void send_burst(evutil_socket_t fd, short what, void *arg)
{
	uint32_t hot_count = setup_number("hot_keys");
	static uint32_t periods;
	bool is_lone = setup_number("alternates") && periods++ % 2 == 1;
	for (uint32_t left = is_lone ? 1 : setup_number("burst"); left > 0 && submitted < load.count; left--) {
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
	size_t size = setup_number("neighbour_size");
	CLEANUP(free_ptr) void *value = xcalloc(1, size);
	setup_need(kv_put_async(client, &load.plain, call_key(&call, "large"), kv_slice_of(value, size), on_ignored,
				NULL, &call.error),
		   &call.error);
}

/* ---- The setup ---- */

/** BASE and ZONE may be NULL. */
static struct kv_client *open_client(struct event_base *base, const char *zone)
{
	struct kv_config *config = setup_config(zone);
	if (base && setup_number("forwards"))
		setup_set(config, "route", "endpoint");
	if (base && !setup_number("hedges"))
		setup_set(config, "hedge_ms", "0");
	if (base)
		kv_config_set_event_base(config, base);

	return setup_open(config);
}

/** Commits the number of replicas that FIELD gives the scenario's resized region, if it has one. */
static void resize_region(const char *field)
{
	if (setup_number("replicas_before") == setup_number("replicas_after"))
		return;

	char name[KEY_TEXT_SIZE];
	snprintf(name, sizeof name, "r%u", setup_number("resized"));
	struct kv_error error;
	setup_need(kv_region_set_replicas(load.blocking, name, setup_number(field), SETUP_MS, &error), &error);

	/* Nothing is staged if the region has that number already. */
	enum kv_status status = kv_changes_commit(load.blocking, /* epoch= */ 0, SETUP_MS, &error);
	setup_need(status == KV_INVALID ? KV_OK : status, &error);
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
						.quota_bytes = setup_number("quota"),
						.rate = setup_number("rate_limit"), .strong_writes = strong_writes};
	struct kv_options options = {sizeof options, .level = KV_LEVEL_STRONG};
	struct kv_error error;
	while (setup_repeats(kv_bucket_create(load.blocking, name, &policy, SETUP_MS, &options.bucket, &error),
			     &error))
		continue;
	return options;
}

void load_await_transactions(void)
{
	struct kv_error error;
	struct kv_txn *txn = kv_txn_new();
	kv_txn_del(txn, load.locking.bucket, kv_slice_str("none"));
	while (setup_repeats(kv_txn_commit(load.blocking, NULL, txn, NULL, &error), &error))
		continue;
	kv_txn_free(txn);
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
	const struct kv_options eventual = {sizeof eventual, .level = KV_LEVEL_EVENTUAL};
	for (uint32_t i = 0; i < load.client_count; i++) {
		load.clients[i] =
			open_client(load.base, setup_number("zoned") ? zones[i % ARRAY_SIZE(zones)] : NULL);

		for (struct call call = {0}; setup_number("warm") && call.key < WARM_UP_GETS; call.key++)
			setup_need(kv_get_async(load.clients[i], &eventual, call_key(&call, "none"), on_ignored,
						NULL, &call.error),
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
	for (const char *at = setup_text("mix"); *at; at += strspn(at, ",")) {
		size_t size = strcspn(at, ",");
		KV_ASSERT(mix_count < MIX_MAX);
		mix[mix_count++] = kind_named(slice_of(at, size));
		at += size;
	}
}

/** In a build with seeded bugs, this program is linked statically, and so shares their switch with the library. */
static void switch_mutant_on(void)
{
	enum mutant mutant = mutant_find(setup_text("mutant"));
	if (mutant == MUTANT_COUNT || !mutant_switch(mutant))
		setup_need(KV_INVALID,
			   &(struct kv_error){.message = "this build has no such seeded bug; see -Dmutants"});
}

static void set_up(void)
{
	switch_mutant_on();
	rng_init(&load.rng, setup_number("seed"));
	load.client_count = setup_number("clients");
	load.key_count = setup_number("keys");
	load.value_size = setup_number("size");
	load.width = MIN(setup_number("width"), load.key_count);
	load.count = setup_number("requests");
	KV_ASSERT(load.client_count > 0 && load.client_count <= CLIENTS_MAX);
	read_mix();

	load.base = event_base_new();
	load.blocking = open_client(NULL, NULL);
	setup_form_cluster(load.blocking);
	load.plain = create_bucket("plain", /* strong_writes= */ false);
	load.locking = create_bucket("locking", /* strong_writes= */ true);
	keys_init(load.blocking);
	resize_region("replicas_before");
	usleep(SETTLE_US);
	if (*setup_text("layout") && !await_moves())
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
	setup_end();

	load_repeat_every(setup_number("period_ms"), send_burst, NULL);
	if (setup_number("neighbour_size") > 0)
		load_repeat_every(1000, send_neighbours_value, open_client(load.base, NULL));
	bystanders_start();

	while (submitted < load.count || mix_open_count > 0)
		event_base_loop(load.base, EVLOOP_ONCE);
	load.plain.timeout_ms = load.locking.timeout_ms = 0;
	bystanders_stop();

	/* The nodes that were down for good return, so that the final reads cover all keys. */
	puts("ends");
	fflush(stdout);
}

static bool has_hints(uint32_t node)
{
	char name[KEY_TEXT_SIZE];
	snprintf(name, sizeof name, "n%u", node);
	struct kv_node_status *status;
	struct kv_error error;
	setup_need(kv_status_get(load.blocking, name, SETUP_MS, &status, &error), &error);

	bool has = false;
	for (size_t i = 0; i < status->peer_count; i++)
		has |= status->peers[i].hints_pending > 0;
	kv_node_status_free(status);
	return has;
}

/** Lets `calm_ms` pass after the load and the faults. Hints are a part of the load, so they get as much time again. */
static void await_calm(void)
{
	usec_t now_us = clock_mono_us(), healed_us = setup_ended_us() + setup_number("healed_ms") * USEC_PER_MSEC;
	usec_t calm_us = setup_number("calm_ms") * USEC_PER_MSEC;
	load_run_for(MAX(now_us, healed_us) - now_us + calm_us);

	usec_t until_us = clock_mono_us() + calm_us;
	for (uint32_t node = 0; node < setup_number("nodes"); node++) {
		while (clock_mono_us() < until_us && has_hints(node))
			load_run_for(REPEAT_PAUSE_US);
	}
}

int main(int argc, char **argv)
{
	setup_init(argv);
	report = fopen("report", "we");
	KV_ASSERT(report);

	set_up();
	bool compares_speed = setup_number("calm_ms") > 0;
	if (compares_speed && setup_number("warm"))
		bystanders_measure(/* is_after= */ false);

	bystanders_prepare();
	resize_region("replicas_after");
	run_load();

	if (*setup_text("layout") && !await_moves())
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

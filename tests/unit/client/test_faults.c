/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Randomized fault injection: new clients with random settings meet random faults while the clock jumps ahead. Every request must
 * complete exactly once. A seed decides the steps, but not how the threads interleave.
 * KV_FAULT_FIRST and KV_FAULT_SEEDS choose the seeds.
 */
#include "tests/support/test.h"

#include <event2/event.h>
#include <kv/admin.h>
#include <kv/watch.h>
#include <time.h>

#include "client/api/call.h"
#include "tests/support/fake_server.h"

enum {
	SEEDS = 300,
	STEPS_MAX = 150,
	BURST_MAX = 8,
	SCRIPTS_MAX = 16, /* what a fake node takes */
	SCRIPT_REQUESTS_MAX = 4,
	JUMP_BITS = 11, /* a jump is shorter than 2^this ms */
	ENDING_SECONDS = 60,
};

static _Atomic int64_t skipped_ms;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __real_clock_gettime(clockid_t clock, struct timespec *ret),
	__wrap_clock_gettime(clockid_t clock, struct timespec *ret);

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret)
{
	int result = __real_clock_gettime(clock, ret);
	int64_t ns = ret->tv_nsec + (clock == CLOCK_REALTIME ? 0 : skipped_ms * 1000000);
	ret->tv_sec += ns / 1000000000;
	ret->tv_nsec = ns % 1000000000;
	return result;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

struct trial_call {
	atomic_uint completions;
	const char *target;
};

struct trial {
	struct rng rng;
	uint32_t nodes, scripts;
	struct fake_server *own, *other;
	struct event_base *base; /* NULL: the client has its own thread */
	struct kv_client *client;
	struct trial_call calls[STEPS_MAX * BURST_MAX];
	uint32_t call_count;
};

static atomic_uint succeeded, failed;

static uint32_t below(struct trial *t, size_t bound) { return (uint32_t)rng_below(&t->rng, bound); }

static void open_client(struct trial *t)
{
	static const struct {
		const char *name, *values[2];
	} settings[] = {
		{"timeout_ms", {"300", "20000"}}, {"connect_timeout_ms", {"20", "20000"}},
		{"max_inflight", {"2", "8"}},     {"retry_attempts", {"2", "5"}},
		{"hedge_ms", {"0", "1"}},         {"route", {"endpoint", "replica"}},
		{"zone", {"z", "elsewhere"}},     {"cluster", {"fake", ""}},
		{"level", {"strong", "session"}}, {"ordered", {"false", "true"}},
	};
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	struct kv_config *config = kv_config_new();
	if (below(t, 4) == 0)
		buf_printf(&endpoints, "%s,", fake_endpoints(t->other));
	for (uint32_t node = below(t, t->nodes); node > 0; node--)
		buf_printf(&endpoints, "%s,", fake_address(t->own, node));
	buf_append_str(&endpoints, fake_address(t->own, 0));
	assert_int_equal(kv_config_set(config, "endpoints", buf_cstr(&endpoints), NULL), KV_OK);
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
		if (below(t, 2))
			assert_int_equal(
				kv_config_set(config, settings[i].name, settings[i].values[below(t, 2)], NULL),
				KV_OK);
	}
	if (below(t, 4) == 0) {
		assert_int_equal(kv_config_set(config, "user", "app", NULL), KV_OK);
		assert_int_equal(kv_config_set(config, "password", "secret", NULL), KV_OK);
	}
	t->base = below(t, 2) ? event_base_new() : NULL;
	kv_config_set_event_base(config, t->base);
	assert_int_equal(kv_open(config, &t->client, NULL), KV_OK);
	kv_config_free(config);
}

static void on_done(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	struct trial_call *call = arg;
	call->completions++;
	succeeded += error->status == KV_OK;
	failed += status_class(error->status) != STATUS_DONE;
}

static enum kv_status ping(struct kv_client *client, void *arg, struct kv_error *err)
{
	const struct trial_call *call = arg;
	return kv_ping(client, call->target, 0, NULL, err);
}

static enum kv_status begin_call(struct trial *t, struct trial_call *call)
{
	static const char keys[] = "abcd";
	static const struct kv_version version = {1, 1};
	struct kv_slice key = kv_slice_of(&keys[below(t, strlen(keys))], 1), value = kv_slice_str("1");
	switch (below(t, 10)) {
	case 0:
		call->target = below(t, 2) ? fake_address(t->own, below(t, t->nodes)) : "n1";
		return kv_work_async(t->client, ping, on_done, call, NULL);
	case 1:
		return kv_put_async(t->client, NULL, key, value, on_done, call, NULL);
	case 2:
		return kv_add_async(t->client, NULL, key, 1, on_done, call, NULL);
	case 3:
		return kv_cas_async(t->client, NULL, key, &version, value, on_done, call, NULL);
	case 4:
		return kv_get_newer_async(t->client, NULL, key, version, below(t, 5000), on_done, call, NULL);
	default:
		return kv_get_async(t->client, NULL, key, on_done, call, NULL);
	}
}

static void begin_appends(struct trial *t, uint32_t count)
{
	while (count-- > 0) {
		struct trial_call *call = &t->calls[t->call_count++];
		assert_int_equal(
			kv_append_async(t->client, NULL, kv_slice_str("a"), kv_slice_str(""), on_done, call, NULL),
			KV_OK);
	}
}

static void add_script(struct trial *t, uint32_t node)
{
	static const enum kv_status refusals[] = {KV_OVERLOADED, KV_UNAVAILABLE, KV_NOT_READY,
						  KV_CLOSED,     KV_STALE,       KV_CLOCK,
						  KV_CONFLICT,   KV_IN_DOUBT,    KV_THROTTLED};
	struct fake_step step = {.count = 1 + below(t, SCRIPT_REQUESTS_MAX)};
	step.action = below(t, 2) ? FAKE_STATUS : below(t, FAKE_BAD_HASH + 1);
	step.status = refusals[below(t, ARRAY_SIZE(refusals))];
	step.in_doubt = below(t, 2);
	step.retry_after_ms = below(t, 2) * 100;
	if (t->scripts++ < SCRIPTS_MAX)
		fake_script(t->own, node, step);
}

static void inject_fault(struct trial *t)
{
	static void (*const of_node[])(struct fake_server *,
				       uint32_t) = {fake_freeze,      fake_freeze, fake_goaway, fake_refuse,
						    fake_hold_logins, fake_kill,   fake_heal,   fake_heal};
	static void (*const of_all[])(struct fake_server *) = {fake_change_map, fake_forget_connections,
							       fake_release};
	uint32_t node = below(t, t->nodes), kind = below(t, 10);
	if (kind < 4)
		of_node[below(t, ARRAY_SIZE(of_node))](t->own, node);
	else if (kind < 6)
		of_all[below(t, ARRAY_SIZE(of_all))](t->own);
	else if (kind < 7)
		fake_lead(t->own, node, below(t, t->nodes));
	else
		add_script(t, node);
}

/** Gives the client and the nodes a chance to run. No check depends on how far they get. */
static void take_turn(struct trial *t)
{
	if (t->base)
		event_base_loop(t->base, EVLOOP_NONBLOCK | EVLOOP_ONCE);
	assert_true(fake_wait_round(t->own));
}

static void jump_ahead(struct trial *t)
{
	skipped_ms += below(t, (size_t)2 << below(t, JUMP_BITS));
	client_loop_set_timer(&t->client->engine.links.loop, 0);
	take_turn(t);
}

static void take_steps(struct trial *t)
{
	uint32_t formed_at = below(t, 2) ? 0 : below(t, STEPS_MAX / 4), count = below(t, STEPS_MAX);
	for (uint32_t step = 0; step < count; step++) {
		uint32_t kind = below(t, 10);
		if (step == formed_at)
			fake_change_map(t->own);
		if (kind == 0 && below(t, 2))
			begin_appends(t, 1 + below(t, BURST_MAX));
		else if (kind < 4)
			assert_int_equal(begin_call(t, &t->calls[t->call_count++]), KV_OK);
		else if (kind < 5)
			inject_fault(t);
		else if (kind < 7)
			jump_ahead(t);
		else
			take_turn(t);
	}
}

static bool all_completed_once(const struct trial *t)
{
	bool all = true;
	for (uint32_t i = 0; i < t->call_count; i++)
		all &= t->calls[i].completions == 1;
	return all;
}

static bool run_trial(uint64_t seed)
{
	struct trial t = {.other = fake_start(1)};
	rng_init(&t.rng, seed);
	fake_become_other(t.other);
	t.nodes = FAKE_NODES_MAX - below(&t, 3);
	t.own = fake_start_empty(t.nodes);
	open_client(&t);
	take_steps(&t);
	bool closes_early = below(&t, 4) == 0;
	for (time_t end = time(NULL) + ENDING_SECONDS;
	     !closes_early && !all_completed_once(&t) && time(NULL) < end;)
		jump_ahead(&t);
	bool none_hung = closes_early || all_completed_once(&t);
	kv_close(t.client, 0);
	if (t.base)
		event_base_free(t.base);
	fake_stop(t.own);
	fake_stop(t.other);
	return none_hung && all_completed_once(&t);
}

static unsigned long setting(const char *variable, unsigned long otherwise)
{
	const char *text = getenv(variable);
	return text ? strtoul(text, NULL, 10) : otherwise;
}

static void every_request_completes_once_under_random_faults(void **state)
{
	unsigned long first = setting("KV_FAULT_FIRST", 1), count = setting("KV_FAULT_SEEDS", SEEDS);
	for (unsigned long seed = first; seed < first + count; seed++) {
		print_error("# seed %lu\n", seed); /* a crash would not name it */
		assert_true(run_trial(seed));
	}
	assert_true(count < SEEDS || (succeeded > 0 && failed > 0));
}

static void a_line_that_keeps_moving_does_not_time_out(void **state)
{
	enum { COUNT = 100, WRITE_MS = 200 };
	struct trial t = {.own = fake_start(1), .base = event_base_new()};
	struct kv_config *config = kv_config_new();
	assert_int_equal(kv_config_set(config, "endpoints", fake_endpoints(t.own), NULL), KV_OK);
	kv_config_set_event_base(config, t.base);
	assert_int_equal(kv_open(config, &t.client, NULL), KV_OK);
	kv_config_free(config);

	succeeded = 0;
	fake_script(t.own, 0, (struct fake_step){.action = FAKE_HOLD, .count = COUNT});
	begin_appends(&t, COUNT);
	for (uint32_t released = 0; !all_completed_once(&t); take_turn(&t)) {
		if (fake_request_count(t.own) == released)
			continue;
		released++;
		skipped_ms += WRITE_MS;
		client_loop_set_timer(&t.client->engine.links.loop, 0);
		fake_release(t.own);
	}
	assert_int_equal(succeeded, COUNT);

	kv_close(t.client, 0);
	event_base_free(t.base);
	fake_stop(t.own);
}

static void skip_time(struct trial *t, int64_t ms)
{
	skipped_ms += ms;
	client_loop_set_timer(&t->client->engine.links.loop, 0);
	take_turn(t);
}

static void await_requests(struct trial *t, uint32_t count)
{
	while (fake_request_count(t->own) < count && !all_completed_once(t))
		take_turn(t);
}

static void a_chained_write_gets_no_further_try_from_a_later_deadline(void **state)
{
	enum { COUNT = 2, FIRST_WRITE_MS = 500, STEP_MS = 10 };
	struct trial t = {.own = fake_start(3), .base = event_base_new()};
	struct kv_config *config = kv_config_new();
	assert_int_equal(kv_config_set(config, "endpoints", fake_endpoints(t.own), NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "retry_attempts", "1", NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "max_inflight", "1", NULL), KV_OK);
	kv_config_set_event_base(config, t.base);
	assert_int_equal(kv_open(config, &t.client, NULL), KV_OK);
	kv_config_free(config);

	/* Chains need the map. */
	while (!t.client->engine.route.map) {
		t.call_count = 0;
		t.calls[0].completions = 0;
		begin_appends(&t, 1);
		await_requests(&t, UINT32_MAX);
	}

	uint32_t before = fake_request_count(t.own);
	for (uint32_t node = 0; node < 3; node++)
		fake_script(t.own, node, (struct fake_step){.action = FAKE_HOLD, .count = COUNT});
	begin_appends(&t, COUNT);
	await_requests(&t, before + 1);
	skip_time(&t, FIRST_WRITE_MS);
	fake_release(t.own);
	await_requests(&t, before + COUNT);

	while (!all_completed_once(&t))
		skip_time(&t, STEP_MS);
	for (uint32_t i = before; i < fake_request_count(t.own); i++)
		assert_int_equal(fake_request(t.own, i).attempt, 0);

	kv_close(t.client, 0);
	event_base_free(t.base);
	fake_stop(t.own);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_request_completes_once_under_random_faults),
		cmocka_unit_test(a_line_that_keeps_moving_does_not_time_out),
		cmocka_unit_test(a_chained_write_gets_no_further_try_from_a_later_deadline),
	};
	return test_run("client_faults", tests);
}

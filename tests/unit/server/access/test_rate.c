/* SPDX-License-Identifier: Apache-2.0 */
/* Rate limits in a simulated cluster: random arrivals, and reports that are late or lost. */
#include "tests/support/test.h"

#include "base/rng.h"
#include "server/access/rate.h"

enum { NODES = 9, STEP_US = 1000, FLIGHTS_MAX = 4096, ID = 7 };

struct flight {
	usec_t due_us;
	uint32_t to;
	struct rate_use use;
};

struct world {
	uint32_t nodes, rate;
	double load[NODES];   /* requests a second, as a multiple of the rate */
	uint32_t more[NODES]; /* each request counts as 1 + more */
	usec_t delay_us;
	uint32_t loss_ppm;
	uint32_t deaf; /* bit mask of nodes whose incoming reports wait */
	struct rng rng;
	usec_t now_us, report_us[NODES];
	struct rates rates[NODES];
	struct flight flights[FLIGHTS_MAX];
	size_t flight_count;
	uint64_t offered[NODES], admitted[NODES]; /* in the last run */
};

static struct world *world_new(uint32_t nodes, uint32_t rate, uint64_t seed)
{
	struct world *w = xcalloc(1, sizeof *w);
	w->nodes = nodes;
	w->rate = rate;
	rng_init(&w->rng, seed);
	for (uint32_t i = 0; i < nodes; i++) {
		w->rates[i].peers = nodes - 1;
		w->report_us[i] = rng_below(&w->rng, RATE_REPORT_US);
	}
	return w;
}

static void world_free(struct world *w)
{
	for (uint32_t i = 0; i < w->nodes; i++)
		rates_release(&w->rates[i]);
	free(w);
}

static usec_t ask_more(struct rates *r, uint32_t rate, uint32_t more, usec_t now_us)
{
	size_t which;
	return rates_admit(r, &(struct rate_limit){.id = ID, .rate = rate, .more = more}, 1, now_us, &which);
}

static usec_t ask(struct rates *r, uint32_t rate, usec_t now_us) { return ask_more(r, rate, 0, now_us); }

static void report(struct world *w, uint32_t from)
{
	size_t count;
	CLEANUP(free_ptr) struct rate_use *uses = rates_report(&w->rates[from], w->now_us, &count);
	for (uint32_t to = 0; to < w->nodes && count > 0; to++) {
		if (to == from || rng_chance(&w->rng, w->loss_ppm))
			continue;
		KV_ASSERT(w->flight_count < FLIGHTS_MAX);
		w->flights[w->flight_count++] = (struct flight){w->now_us + w->delay_us, to, uses[0]};
	}
	w->report_us[from] = w->now_us + RATE_REPORT_US + rng_below(&w->rng, RATE_REPORT_US / 10);
}

static void deliver(struct world *w)
{
	size_t kept = 0;
	for (size_t i = 0; i < w->flight_count; i++) {
		const struct flight *f = &w->flights[i];
		if (f->due_us <= w->now_us && !(w->deaf >> f->to & 1))
			rates_hear(&w->rates[f->to], &f->use, w->now_us);
		else
			w->flights[kept++] = *f;
	}
	w->flight_count = kept;
}

/** Returns the admitted rate in percent of the limit. */
static uint64_t run(struct world *w, uint32_t seconds)
{
	uint64_t total = 0;
	memset(w->offered, 0, sizeof w->offered);
	memset(w->admitted, 0, sizeof w->admitted);
	for (usec_t end_us = w->now_us + seconds * USEC_PER_SEC; w->now_us < end_us; w->now_us += STEP_US) {
		deliver(w);
		for (uint32_t i = 0; i < w->nodes; i++) {
			uint64_t ppm = (uint64_t)(w->load[i] * w->rate * STEP_US);
			uint64_t count = ppm / USEC_PER_SEC + rng_chance(&w->rng, (uint32_t)(ppm % USEC_PER_SEC));
			for (w->offered[i] += count; count > 0; count--) {
				if (ask_more(&w->rates[i], w->rate, w->more[i], w->now_us) == 0)
					w->admitted[i] += 1 + w->more[i];
			}
			if (w->now_us >= w->report_us[i])
				report(w, i);
		}
	}
	for (uint32_t i = 0; i < w->nodes; i++)
		total += w->admitted[i];
	return total * 100 / seconds / w->rate;
}

static void load(struct world *w, uint32_t busy, double multiple)
{
	for (uint32_t i = 0; i < w->nodes; i++)
		w->load[i] = i < busy ? multiple / busy : 0;
}

static void the_limit_holds_through_one_node_or_all(void **state)
{
	static const uint32_t sizes[] = {1, 2, 3, NODES}, rates[] = {1, 20, 500};
	for (uint32_t i = 0; i < ARRAY_SIZE(sizes) * ARRAY_SIZE(rates) * 4; i++) {
		struct world *w = world_new(sizes[i / 4 % 4], rates[i / 16], i);
		w->delay_us = i & 2 ? 50 * USEC_PER_MSEC : 0;
		load(w, i & 1 ? w->nodes : 1, 10);
		run(w, 2);
		assert_in_range(run(w, w->rate == 1 ? 100 : 10), 90, 110);
		world_free(w);
	}
}

static void every_step_of_a_transaction_is_paid_for(void **state)
{
	static const uint32_t sizes[][3] = {{100, 100, 100}, {1000, 300, 300}, {10, 1, 1}, {30, 100, 1}};
	for (uint32_t i = 0; i < ARRAY_SIZE(sizes) * 4; i++) {
		struct world *w = world_new(i & 1 ? 3 : 1, 20, i);
		w->delay_us = i & 2 ? 50 * USEC_PER_MSEC : 0;
		for (uint32_t node = 0; node < w->nodes; node++)
			w->more[node] = sizes[i / 4][node] - 1;
		load(w, w->nodes, 5);
		assert_in_range(run(w, sizes[i / 4][0]), 85, 115);
		world_free(w);
	}
}

static void a_debt_is_repaid_in_full_unless_the_limit_changes(void **state)
{
	struct rates r = {0};
	assert_int_equal(ask_more(&r, 1, TXN_STEPS_MAX - 1, 0), 0);
	assert_in_range(ask(&r, 1, USEC_PER_SEC) / USEC_PER_SEC, TXN_STEPS_MAX - 3, TXN_STEPS_MAX);
	assert_in_range(ask(&r, 2, USEC_PER_SEC), 1, 2 * USEC_PER_SEC);
	rates_release(&r);
}

static void the_first_burst_is_not_multiplied_by_the_nodes(void **state)
{
	for (uint32_t busy = 1; busy <= 3; busy++) {
		struct world *w = world_new(3, 1000, busy);
		load(w, busy, 10);
		assert_in_range(run(w, 3), 100, 120);
		world_free(w);
	}
}

static void load_below_the_limit_is_never_refused(void **state)
{
	for (uint32_t busy = 1; busy <= 3; busy++) {
		struct world *w = world_new(3, 500, busy);
		load(w, busy, 0.8);
		run(w, 10);
		assert_memory_equal(w->admitted, w->offered, sizeof w->offered);
		world_free(w);
	}
}

static void the_limit_follows_load_that_moves_between_nodes(void **state)
{
	struct world *w = world_new(3, 500, 1);
	load(w, 1, 10);
	run(w, 1);
	for (uint32_t i = 1; i < 10; i++) {
		memset(w->load, 0, sizeof w->load);
		w->load[i % 3] = 10;
		assert_in_range(run(w, 1), 80, 120);
	}
	world_free(w);
}

static void lost_reports_starve_no_node(void **state)
{
	struct world *w = world_new(3, 500, 1);
	load(w, 3, 10);
	w->loss_ppm = 100000;
	assert_in_range(run(w, 30), 90, 120);
	for (uint32_t i = 0; i < 3; i++)
		assert_in_range(w->admitted[i], 30 * 500 / 5, 30 * 500 / 2);
	world_free(w);
}

static void a_node_that_was_stalled_gets_its_share_again(void **state)
{
	struct world *w = world_new(3, 500, 1);
	load(w, 2, 10);
	w->deaf = 1u << 2;
	run(w, 20);
	w->deaf = 0;
	load(w, 3, 10);
	run(w, 3);
	assert_in_range(run(w, 5), 90, 110);
	assert_in_range(w->admitted[2], 5 * 500 / 5, 5 * 500 / 2);
	world_free(w);
}

static void a_request_succeeds_after_the_retry_time_and_no_sooner(void **state)
{
	struct rates r = {0};
	usec_t wait_us;
	while ((wait_us = ask(&r, 3, 0)) == 0)
		continue;
	assert_in_range(wait_us, 1, USEC_PER_SEC / 3 + 1);
	assert_int_equal(ask(&r, 3, wait_us - 1), 1);
	assert_int_equal(ask(&r, 3, wait_us), 0);
	rates_release(&r);
}

static void a_refused_request_is_charged_to_neither_limit(void **state)
{
	struct rates r = {0};
	const struct rate_limit both[] = {{.id = ID, .rate = 10}, {.id = ID + 1, .rate = 1}};
	size_t which = 0;
	assert_int_equal(rates_admit(&r, both, 2, 0, &which), 0);
	for (int i = 0; i < 100; i++)
		assert_true(rates_admit(&r, both, 2, 0, &which) > 0);
	assert_int_equal(which, 1);
	assert_int_equal(ask(&r, 10, 0), 0);
	rates_release(&r);
}

static void a_changed_rate_applies_at_once_and_an_idle_limit_is_forgotten(void **state)
{
	struct world *w = world_new(3, 2000, 1);
	load(w, 3, 3);
	run(w, 1);
	w->rate = 100;
	assert_in_range(run(w, 5), 80, 120);
	load(w, 0, 0);
	run(w, 2);
	assert_int_equal(w->flight_count, 0);
	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(w->rates[i].buckets.count, 0);
	world_free(w);
}

static void extreme_reports_do_not_overflow(void **state)
{
	struct rates r = {.peers = NODES_MAX - 1};
	rates_hear(&r, &(struct rate_use){ID, UINT32_MAX, UINT32_MAX, INT64_MIN}, 0);
	rates_hear(&r, &(struct rate_use){ID, UINT32_MAX, UINT32_MAX, INT64_MAX}, 0);
	assert_int_equal(ask(&r, UINT32_MAX, UINT64_MAX / 2), 0);
	rates_release(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_limit_holds_through_one_node_or_all),
		cmocka_unit_test(every_step_of_a_transaction_is_paid_for),
		cmocka_unit_test(a_debt_is_repaid_in_full_unless_the_limit_changes),
		cmocka_unit_test(the_first_burst_is_not_multiplied_by_the_nodes),
		cmocka_unit_test(load_below_the_limit_is_never_refused),
		cmocka_unit_test(the_limit_follows_load_that_moves_between_nodes),
		cmocka_unit_test(lost_reports_starve_no_node),
		cmocka_unit_test(a_node_that_was_stalled_gets_its_share_again),
		cmocka_unit_test(a_request_succeeds_after_the_retry_time_and_no_sooner),
		cmocka_unit_test(a_refused_request_is_charged_to_neither_limit),
		cmocka_unit_test(a_changed_rate_applies_at_once_and_an_idle_limit_is_forgotten),
		cmocka_unit_test(extreme_reports_do_not_overflow),
	};
	return test_run("rate", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/rng.h"
#include "client/link/snitch.h"

#define MS USEC_PER_MSEC

enum { NODES = 3 };

/** A simulated node. It stands still for the first STALL_MS of every 200, and a lost packet costs 200 ms. */
struct node {
	uint32_t delay_ms, distance_ms, jitter_ms, stall_ms, loss_pct;
	usec_t pinged_us, pong_us; /* pong_us 0: no PING is under way */
	struct snitch snitch;
	uint32_t changes, slow_ms;
};

struct client {
	struct node nodes[NODES];
	struct snitch_survey survey;
	struct rng rng;
	usec_t now_us, round_us;
	uint32_t pings;
	bool idle, unsuspecting;
};

static struct client client_of(struct node a, struct node b, struct node c)
{
	struct client client = {.nodes = {a, b, c}, .now_us = USEC_PER_SEC, .round_us = USEC_NEVER};
	rng_init(&client.rng, 1);
	return client;
}

static usec_t response_us(struct client *c, const struct node *n)
{
	usec_t phase_ms = c->now_us / MS % 200, ms = n->delay_ms + n->distance_ms;
	ms += n->stall_ms - MIN(phase_ms, (usec_t)n->stall_ms);
	ms += rng_below(&c->rng, n->jitter_ms + 1);
	ms += rng_below(&c->rng, 100) < n->loss_pct ? 200 : 0;
	return c->now_us + ms * MS + 200;
}

static void run_round(struct client *c)
{
	struct snitch *all[NODES];
	bool was_slow[NODES];
	for (size_t i = 0; i < NODES; i++) {
		struct node *n = &c->nodes[i];
		all[i] = &n->snitch;
		was_slow[i] = n->snitch.grade != SNITCH_FINE;
		if (n->pong_us != 0)
			continue;
		n->pinged_us = c->now_us;
		n->pong_us = response_us(c, n);
		c->pings++;
	}
	c->round_us = snitch_survey_step(&c->survey, NODES, snitch_judge(all, NODES, c->now_us), c->now_us);
	for (size_t i = 0; i < NODES; i++) {
		c->nodes[i].changes += was_slow[i] != (all[i]->grade != SNITCH_FINE);
		if (!snitch_survey_runs(&c->survey))
			snitch_forget(all[i]);
	}
}

/** An operation completes every millisecond. */
static void run_ms(struct client *c, uint32_t ms)
{
	for (; ms > 0; ms--, c->now_us += MS) {
		for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
			n->slow_ms += n->snitch.grade != SNITCH_FINE;
			if (n->pong_us == 0 || n->pong_us > c->now_us)
				continue;
			snitch_add(&n->snitch, n->pong_us - n->pinged_us, n->distance_ms * MS);
			n->pong_us = 0;
		}
		usec_t due_us = c->idle ? USEC_NEVER : snitch_survey_feed(&c->survey, !c->unsuspecting, c->now_us);
		c->round_us = MIN(c->round_us, due_us);
		if (c->now_us >= c->round_us)
			run_round(c);
	}
}

static const struct node fine;

static void a_slow_node_is_avoided_until_it_recovers(void **state)
{
	const struct node faults[] = {{.stall_ms = 180}, {.delay_ms = 30}, {.loss_pct = 15}};
	for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
		struct client c = client_of(fine, fine, faults[i]);
		struct node *n = &c.nodes[2];
		run_ms(&c, 60000);
		assert_in_range(n->slow_ms, 57000, 60000);
		assert_in_range(n->changes, 1, 3);
		assert_int_equal(n->snitch.grade, SNITCH_VERY_SLOW);
		n->stall_ms = n->delay_ms = n->loss_pct = 0;
		run_ms(&c, 4000);
		assert_int_equal(n->snitch.grade, SNITCH_FINE);
		assert_int_equal(c.nodes[0].changes + c.nodes[1].changes, 0);
	}
}

static void a_small_difference_does_not_move_a_hot_key(void **state)
{
	struct client c = client_of(fine, fine, (struct node){.delay_ms = 7});
	run_ms(&c, 10000);
	assert_int_equal(c.nodes[2].snitch.grade, SNITCH_SLOW);
}

/* TCP repairs most losses on a busy connection within tens of milliseconds, which hardly shows in the mean. */
static void a_few_long_delays_move_a_hot_key(void **state)
{
	struct snitch a = {0}, b = {0}, lossy = {0};
	for (int i = 0; i < SNITCH_SAMPLES; i++) {
		snitch_add(&a, 200, /* distance_us= */ 0);
		snitch_add(&b, 200, /* distance_us= */ 0);
		snitch_add(&lossy, i % 8 == 0 ? 50 * MS : 200, /* distance_us= */ 0);
	}

	assert_true(snitch_judge((struct snitch *[]){&a, &b, &lossy}, NODES, USEC_PER_SEC));
	assert_int_equal(lossy.grade, SNITCH_VERY_SLOW);
}

static void zones_regions_and_a_busy_machine_are_not_slow(void **state)
{
	const struct node busy = {.jitter_ms = 40}, far = {.distance_ms = 80, .jitter_ms = 15};
	struct client clients[] = {client_of(fine, fine, (struct node){.delay_ms = 3}), client_of(fine, fine, far),
				   client_of(busy, busy, busy), client_of(fine, busy, busy)};
	for (struct client *c = clients; c < clients + ARRAY_SIZE(clients); c++) {
		run_ms(c, 120000);
		assert_int_equal(c->nodes[0].changes + c->nodes[1].changes + c->nodes[2].changes, 0);
		assert_in_range(c->pings, 1, 120 * 32);
	}
}

static void one_pause_is_not_slowness(void **state)
{
	struct client c = client_of(fine, fine, (struct node){.delay_ms = 500});
	run_ms(&c, 100);
	c.nodes[2].delay_ms = 0;
	run_ms(&c, 5000);
	assert_int_equal(c.nodes[2].changes, 0);
}

static void a_node_that_is_slow_only_under_load_is_tried_ever_more_rarely(void **state)
{
	struct client c = client_of(fine, fine, fine);
	struct node *n = &c.nodes[2];
	for (uint32_t ms = 0; ms < 300000; ms++) {
		n->delay_ms = n->snitch.grade == SNITCH_FINE ? 50 : 0;
		run_ms(&c, 1);
	}
	assert_in_range(n->changes, 3, 20);
	assert_in_range(n->slow_ms, 295000, 300000);
}

static void healthy_and_idle_clients_send_nothing(void **state)
{
	assert_false(snitch_suspects(3 * MS, 100));
	assert_false(snitch_suspects(90 * MS, 50 * MS));
	assert_false(snitch_suspects(8 * MS, 0));
	assert_true(snitch_suspects(8 * MS, 1 * MS));
	assert_true(snitch_suspects(20 * MS, 0));
	struct client c = client_of(fine, fine, (struct node){.stall_ms = 180});
	c.unsuspecting = true;
	run_ms(&c, 10000);
	assert_int_equal(c.pings, 0);
	c.unsuspecting = false;
	run_ms(&c, 2000);
	c.idle = true;
	run_ms(&c, 1000);
	c.pings = 0;
	run_ms(&c, 10000);
	assert_int_equal(c.pings, 0);
}

static void an_overloaded_cluster_is_spared_the_pings(void **state)
{
	struct client c = client_of(fine, fine, fine);
	c.survey.overloaded = 2;
	run_ms(&c, 10000);
	assert_in_range(c.pings, 3, 9);
	struct snitch_survey alone = {.overloaded = 1}; /* its other connections are still being made */
	snitch_survey_step(&alone, 1, /* any_slow= */ false, snitch_survey_feed(&alone, /* suspected= */ true, MS));
	assert_true(snitch_survey_runs(&alone));
}

static void a_slow_node_is_found_if_overloaded_and_cleared_if_the_others_are(void **state)
{
	struct client c = client_of(fine, fine, (struct node){.delay_ms = 50});
	c.survey.overloaded = 1;
	run_ms(&c, 2000);
	assert_int_equal(c.nodes[2].snitch.grade, SNITCH_VERY_SLOW);
	c.survey.overloaded = 2;
	c.nodes[2].delay_ms = 0;
	run_ms(&c, 5000);
	assert_int_equal(c.nodes[2].snitch.grade, SNITCH_FINE);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slow_node_is_avoided_until_it_recovers),
		cmocka_unit_test(a_small_difference_does_not_move_a_hot_key),
		cmocka_unit_test(a_few_long_delays_move_a_hot_key),
		cmocka_unit_test(zones_regions_and_a_busy_machine_are_not_slow),
		cmocka_unit_test(one_pause_is_not_slowness),
		cmocka_unit_test(a_node_that_is_slow_only_under_load_is_tried_ever_more_rarely),
		cmocka_unit_test(healthy_and_idle_clients_send_nothing),
		cmocka_unit_test(an_overloaded_cluster_is_spared_the_pings),
		cmocka_unit_test(a_slow_node_is_found_if_overloaded_and_cleared_if_the_others_are),
	};
	return test_run("snitch", tests);
}

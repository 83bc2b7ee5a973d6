/* SPDX-License-Identifier: Apache-2.0 */
/* One flow of equal items over a link with a rate, a queue and a delay. */
#include "tests/support/test.h"

#include "replication/core/core.h"
#include "replication/peers/window.h"

enum { NEARBY = 1000, SIZE = 1000, TRIP_MS = 80, RUN_MS = 3000 };

struct flow {
	struct node_core *core;
	struct window window;
	uint64_t in_flight, queued;
	uint64_t on_wire[TRIP_MS]; /* by the millisecond in which they are answered */
	uint64_t done_lately;      /* in the last second */
};

static void flow_init(struct flow *f)
{
	*f = (struct flow){.core = xcalloc(1, sizeof *f->core)};
	f->core->config.ops_max = OPS_MAX;
}

static uint64_t allowed(const struct flow *f)
{
	return MIN(window_count(f->core, &f->window, NEARBY),
		   window_size(f->core, &f->window, (uint64_t)NEARBY * SIZE) / SIZE);
}

/** Keeps the window full on a link that carries PER_MS items, and reports each with TRIP_US. */
static void flow_run(struct flow *f, uint64_t per_ms, usec_t trip_us)
{
	f->done_lately = 0;
	for (uint32_t ms = 0; ms < RUN_MS; ms++) {
		uint64_t *slot = &f->on_wire[f->core->now.mono_us / USEC_PER_MSEC % TRIP_MS];
		for (uint64_t i = 0; i < *slot; i++)
			window_note(f->core, &f->window, trip_us, SIZE);
		f->in_flight -= *slot;
		f->done_lately += ms >= RUN_MS - 1000 ? *slot : 0;

		uint64_t more = allowed(f) - MIN(allowed(f), f->in_flight);
		f->in_flight += more;
		f->queued += more;
		*slot = MIN(f->queued, per_ms);
		f->queued -= *slot;
		f->core->now.mono_us += USEC_PER_MSEC;
	}
}

static void a_long_link_is_filled_and_queues_one_round_trip_at_most(void **state)
{
	struct flow f;
	flow_init(&f);
	flow_run(&f, 50, TRIP_MS * USEC_PER_MSEC);
	assert_int_equal(f.done_lately, 50 * 1000);
	assert_in_range(f.queued, 0, 50 * (TRIP_MS + 1));
	free(f.core);
}

static void a_link_that_becomes_thin_gets_the_nearby_window(void **state)
{
	struct flow f;
	flow_init(&f);
	flow_run(&f, 50, TRIP_MS * USEC_PER_MSEC);
	flow_run(&f, 5, TRIP_MS * USEC_PER_MSEC);
	assert_int_equal(f.in_flight, NEARBY);
	free(f.core);
}

static void without_a_distance_nothing_grows(void **state)
{
	struct flow f;
	flow_init(&f);
	flow_run(&f, 50, /* trip_us= */ 0);
	assert_int_equal(allowed(&f), NEARBY);
	free(f.core);
}

static void growth_is_bounded_and_ends_with_a_busy_shard_or_a_pause(void **state)
{
	struct flow f;
	flow_init(&f);
	flow_run(&f, 1000, TRIP_MS * USEC_PER_MSEC);
	assert_int_equal(window_size(f.core, &f.window, 1), WINDOW_SIZE_MAX);
	assert_int_equal(window_count(f.core, &f.window, 1), WINDOW_SIZE_MAX / WINDOW_ITEM_SIZE);

	f.core->op_count = OPS_MAX;
	assert_int_equal(allowed(&f), NEARBY);

	f.core->op_count = 0;
	f.core->now.mono_us += USEC_PER_SEC;
	assert_int_equal(allowed(&f), NEARBY);
	free(f.core);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_long_link_is_filled_and_queues_one_round_trip_at_most),
		cmocka_unit_test(a_link_that_becomes_thin_gets_the_nearby_window),
		cmocka_unit_test(without_a_distance_nothing_grows),
		cmocka_unit_test(growth_is_bounded_and_ends_with_a_busy_shard_or_a_pause),
	};
	return test_run("window", tests);
}

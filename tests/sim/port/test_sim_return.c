/* SPDX-License-Identifier: Apache-2.0 */
/* Requests at level available during a plain outage, in which one side serves alone, and in the moments after it. */
#include "tests/sim/port/outage.h"

#include "replication/core/core.h"

#define LINK_LAG_US (800 * USEC_PER_MSEC) /* until a link that has backed off tries again */

enum { SEEDS = 3, HOUR_MS = 3600000 };

static struct txn_step get(const char *key) { return (struct txn_step){STEP_READ, .key = slice_str(key)}; }

static bool others_are_ready(const struct sim *sim)
{
	return sim_node_is_ready(&sim->nodes[1]) && sim_node_is_ready(&sim->nodes[2]);
}

static void serve_alone(struct world *w)
{
	settle(w, 1);
	ASK(w, 0, del("session"));
	ASK(w, 0, set("cart", "a", 0));
	CHECK(w, counts(w).held_writes == 2, "nothing is held");
}

/** Nodes 1 and 2 have a quorum, and hear of node 0 a little later. */
static void expect_no_overtaking(struct world *w)
{
	const struct client *reader = start(w, 1, 1, /* available= */ true, STEPS(get("session")));
	start(w, 2, 2, /* available= */ true, STEPS(append("cart", "b", /* if_present= */ true)));
	start(w, 3, 1, /* available= */ true,
	      STEPS(append("cart", "b", /* if_present= */ true), set("other", "v", 0)));
	pass(w, LINK_LAG_US);
	cut(w, 0);
	await(w);
	CHECK(w, reader->outcome != REFUSED && reader->passed == 0, "an ended session is read");

	pass(w, NOTICED_US);
	expect(w, 1, "cart", "abb");
}

static void restart_the_others(struct world *w)
{
	STRONG(w, 0, set("session", "ada", HOUR_MS));
	sim_node_crash(&w->sim.nodes[1]);
	sim_node_crash(&w->sim.nodes[2]);
	serve_alone(w);

	sim_node_start(&w->sim.nodes[1]);
	sim_node_start(&w->sim.nodes[2]);
	CHECK(w, sim_until(&w->sim, others_are_ready, PATIENCE_US), "the nodes do not start");
	expect_no_overtaking(w);
}

static void pause_the_others(struct world *w)
{
	STRONG(w, 0, set("session", "ada", HOUR_MS));
	usec_t until_us = w->sim.now_us + 2 * NOTICED_US;
	w->sim.nodes[1].paused_until_us = w->sim.nodes[2].paused_until_us = until_us;
	serve_alone(w);

	pass(w, until_us - w->sim.now_us);
	expect_no_overtaking(w);
}

static void restart_beside_a_silent_node(struct world *w)
{
	settle(w, 1);
	sim_node_crash(&w->sim.nodes[1]);
	pass(w, NOTICED_US);
	sim_node_start(&w->sim.nodes[1]);
	CHECK(w, sim_until(&w->sim, others_are_ready, PATIENCE_US), "the node does not start");

	usec_t began_us = w->sim.now_us;
	CHECK(w, STRONG(w, 1, set("k", "v", 0)) == BY_QUORUM && w->sim.now_us < began_us + PING_INTERVAL_US,
	      "a strong write waits");
	CHECK(w, ASK(w, 1, get("k")) == BY_QUORUM && w->sim.now_us < began_us + NOTICED_US, "the doubt lasts");
}

static void read_on_the_last_of_five(struct world *w)
{
	uint32_t refused = 0;
	settle(w, 0x1E);
	for (char key[] = "a"; key[0] <= 'z'; key[0]++) {
		usec_t began_us = w->sim.now_us;
		refused += ASK(w, 0, get(key)) == REFUSED;
		CHECK(w, w->sim.now_us < began_us + PING_INTERVAL_US, "the get of %s waits", key);
	}
	CHECK(w, refused > 0 && refused < 26, "%u gets are refused", refused);
}

static void check(void (*tell)(struct world *w), uint32_t nodes)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++)
		assert_false(fails(tell, seed, nodes));
}

static void a_restarted_node_overtakes_no_held_write(void **state) { check(restart_the_others, 3); }

static void a_node_that_was_paused_overtakes_no_held_write(void **state) { check(pause_the_others, 3); }

static void a_silent_node_delays_only_the_level_available_and_not_for_long(void **state)
{
	check(restart_beside_a_silent_node, 3);
}

static void a_get_without_a_replica_is_refused_at_once(void **state) { check(read_on_the_last_of_five, 5); }

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_restarted_node_overtakes_no_held_write),
		cmocka_unit_test(a_node_that_was_paused_overtakes_no_held_write),
		cmocka_unit_test(a_silent_node_delays_only_the_level_available_and_not_for_long),
		cmocka_unit_test(a_get_without_a_replica_is_refused_at_once),
	};
	return test_run("sim_return", tests);
}

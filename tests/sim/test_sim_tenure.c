/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A cluster replaces a thousand nodes while clients work, so every index is reused several times. The node that was replaced first
 * then returns with its disk. Runs with changing membership reuse indexes under faults (fresh_indexes in run/options.h).
 */
#include "tests/support/test.h"

#include "replication/model/tenure.h"
#include "replication/peers/detector.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/sim.h"

#define CHANGE_US (60 * USEC_PER_SEC)

/* The first machine stays, and the second keeps the first node that is replaced. */
enum { MEMBERS = 4, MACHINES = MEMBERS + 2, STAYS = 0, RETURNS = 1 };

static bool is_answered(const struct sim *sim) { return !sim->admin.busy; }

static void ask(struct sim *sim, struct msg_change change)
{
	admin_ask(sim, &sim->nodes[STAYS], change);
	assert_true(sim_until(sim, is_answered, CHANGE_US));
	if (sim->admin.refusals > 0)
		fail_msg("%s", sim->admin.said);
}

static struct sim_node *find_spare(const struct sim *sim)
{
	for (uint32_t i = RETURNS + 1; i < MACHINES; i++) {
		if (sim->nodes[i].up && sim_node_is_spare(&sim->nodes[i]))
			return &sim->nodes[i].sim->nodes[i];
	}
	return NULL;
}

static bool has_spare(const struct sim *sim) { return find_spare(sim) != NULL; }

static bool is_believed_down(const struct sim *sim, node_id node)
{
	return detector_state(sim->nodes[STAYS].cores[0].core, node) == PEER_DOWN;
}

/** OLD is down. */
static void replace(struct sim *sim, node_id old)
{
	assert_true(sim_until(sim, has_spare, CHANGE_US));
	for (usec_t end_us = sim->now_us + CHANGE_US; !is_believed_down(sim, old);)
		assert_true(sim_step(sim, end_us));
	ask(sim,
	    (struct msg_change){.kind = NODE_ADD, .node = old, .address = slice_str(find_spare(sim)->address)});
	ask(sim, (struct msg_change){.kind = CHANGE_COMMIT, .node = NODE_NONE});
	while (!admin_is_done(sim) && !sim->verdict.violated)
		sim_until(sim, NULL, 100 * USEC_PER_MSEC);
	assert_string_equal(sim->verdict.message, "");
}

static void choose_options(uint32_t replacements, struct sim_options *o)
{
	sim_options_draw(2, MEMBERS, o);
	for (uint32_t i = 0; i < SIM_CLASS_COUNT; i++)
		(void)sim_options_take_out(o, (enum sim_class)i);
	o->membership = true;
	o->spare_count = MACHINES - MEMBERS;
	o->node_count = MACHINES;
	o->partitions = PARTITIONS_MIN;
	o->replicas = 3;
	o->core_count = 1;
	o->zone_count = 0;
	o->tick_us = 50 * USEC_PER_MSEC;
	o->reborn_max_us = 100 * USEC_PER_MSEC;
	o->gc_grace_ms = 8000; /* a key may end as a tombstone, whose purge the last check awaits */
	o->gc_interval_us = 2 * USEC_PER_SEC;
	o->strong_pct = 100;
	o->client_count = 2;
	o->op_count = replacements;
	o->think_us = 4 * USEC_PER_SEC;
}

/** Its machine may be back under a new identity before this is asked. */
static bool has_left(const struct sim *sim)
{
	return sim->nodes[RETURNS].left || sim->nodes[RETURNS].life > sim->nodes[STAYS].life;
}

static void a_thousand_nodes_are_replaced_and_the_first_one_cannot_return(void **state)
{
	uint32_t count = (uint32_t)batch_number("KV_SIM_REPLACEMENTS", 1000);
	struct sim *sim = xcalloc(1, sizeof *sim);
	struct sim_options options;
	choose_options(count, &options);
	sim_init(sim, &options);
	assert_true(sim_start(sim));
	workload_start(sim);

	sim_node_crash(&sim->nodes[RETURNS]);
	replace(sim, RETURNS);
	for (uint32_t done = 1, turn = 0; done < count; turn++) {
		struct sim_node *n = &sim->nodes[RETURNS + 1 + turn % (MACHINES - RETURNS - 1)];
		if (!sim_node_is_member(n))
			continue;
		node_id index = maps_find(&sim->maps, &n->uuid)->index;
		sim_node_lose_disk(n);
		replace(sim, index);
		done++;
	}
	const struct map_desc *map = &sim->maps.newest->desc;
	assert_int_equal(map->node_count, NODES_MAX);
	assert_int_equal(tenure_newest(map), MEMBERS + count - NODES_MAX);
	assert_true(maps_is_succeeded(&sim->maps, &sim->nodes[RETURNS].uuid));

	assert_false(has_left(sim));
	sim_node_start(&sim->nodes[RETURNS]);
	assert_true(sim_until(sim, has_left, CHANGE_US));
	assert_true(sim_until(sim, workload_is_done, count * options.think_us));
	sim_finish(sim);
	assert_string_equal(sim->verdict.message, "");
	sim_release(sim);
	free(sim);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_thousand_nodes_are_replaced_and_the_first_one_cannot_return),
	};
	return test_run("sim_tenure", tests);
}

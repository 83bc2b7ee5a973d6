/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Initial nodes form a cluster and join it by themselves, while they crash, lose their disks and are cut off. The checker of the maps
 * reports a second cluster as another map of the same epoch. KV_SIM_FIRST and KV_SIM_SEEDS choose other seeds.
 */
#include "tests/support/test.h"

#include "replication/cluster/founding.h"
#include "replication/core/core.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/sim.h"
#include "tests/support/host.h"

enum { SEEDS_DEFAULT = 60, FAULTS = 12, FORMING_STEPS = 60 };

#define SETTLE_US (300 * USEC_PER_SEC)
#define WATCH_US  (20 * USEC_PER_SEC)

/** LISTED initial nodes and one further machine, none of them started. */
static struct sim *world_new(uint64_t seed, uint32_t listed)
{
	struct sim_options o;
	sim_options_draw(seed, listed, &o);
	sim_options_take_out(&o, SIM_CLASS_buggify);
	sim_options_take_out(&o, SIM_CLASS_limits);
	o.founds = true;
	o.replicas = 3;
	o.spare_count = 1;
	o.node_count = listed + 1;
	struct sim *sim = xcalloc(1, sizeof *sim);
	sim_init(sim, &o);
	return sim;
}

static void world_free(struct sim *sim)
{
	if (sim->verdict.violated) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		maps_print(&sim->maps, &text);
		for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++)
			buf_printf(&text, "%s: up=%d epoch=%llu state=%d\n", n->name, n->up,
				   (unsigned long long)n->epoch, sim_node_state(n));
		maps_print_moves(sim, &text);
		fprintf(stderr, "seed %llu: %s\n%s\n", (unsigned long long)sim->options.seed, sim->verdict.message,
			buf_cstr(&text));
	}
	assert_false(sim->verdict.violated);
	sim_release(sim);
	free(sim);
}

static uint32_t listed_count(const struct sim *sim) { return sim->options.node_count - 1; }

static bool has_map(const struct sim_node *n)
{
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(0);
	struct map_desc map;
	return disk_get_map(n->store, &arena, &map);
}

static uint32_t map_holders(const struct sim *sim)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < sim->options.node_count; i++)
		count += has_map(&sim->nodes[i]);
	return count;
}

/** A cluster of which no disk knows has ended, and the next one is no second one. */
static void forget_if_gone(struct sim *sim)
{
	if (map_holders(sim) == 0)
		maps_release(&sim->maps);
}

static void crash(struct sim_node *n)
{
	if (n->up)
		sim_node_crash(n);
	forget_if_gone(n->sim);
}

/** As a pod does, the machine keeps its name and address. */
static void wipe(struct sim_node *n)
{
	char name[sizeof n->name], address[sizeof n->address];
	memcpy(name, n->name, sizeof name);
	memcpy(address, n->address, sizeof address);
	crash(n);
	n->lost = true;
	sim_node_renew(n);
	memcpy(n->name, name, sizeof name);
	memcpy(n->address, address, sizeof address);
	forget_if_gone(n->sim);
}

static void start_listed(struct sim *sim)
{
	for (uint32_t i = 0; i < listed_count(sim); i++) {
		if (!sim->nodes[i].up && !sim->nodes[i].left)
			sim_node_start(&sim->nodes[i]);
	}
}

static void cut_off(struct sim *sim, uint32_t node)
{
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		if (i == node)
			continue;
		net_cut(&sim->net, node, i, /* cut= */ true);
		net_cut(&sim->net, i, node, /* cut= */ true);
	}
}

static bool is_forming(const struct sim *sim) { return sim->nodes[0].up && sim->nodes[0].cores[0].core->form; }

/** Looks after every event, because sim_until could miss the few milliseconds. */
static bool reaches_forming(struct sim *sim, usec_t us)
{
	for (usec_t end_us = sim->now_us + us; !is_forming(sim) && sim_step(sim, end_us);)
		;
	return is_forming(sim);
}

static bool first_has_map(const struct sim *sim) { return sim->nodes[0].epoch > 0; }

/** Every machine that runs is a full member, and no dead one is left. */
static bool is_whole(const struct sim *sim)
{
	uint32_t running = 0;
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		const struct sim_node *n = &sim->nodes[i];
		if (n->up && (sim_node_state(n) != NODE_NORMAL || !sim_node_is_ready(n)))
			return false;
		running += n->up;
	}
	return maps_live(&sim->maps) == running && maps_are_settled(&sim->maps);
}

static void await(struct sim *sim, bool (*condition)(const struct sim *sim))
{
	if (!sim_until(sim, condition, SETTLE_US) && !sim->verdict.violated)
		verdict_fail(&sim->verdict, "founding", UINT32_MAX, "the nodes do not become one cluster");
}

static struct sim *formed(uint64_t seed, uint32_t listed)
{
	struct sim *sim = world_new(seed, listed);
	net_heal(&sim->net);
	start_listed(sim);
	await(sim, is_whole);
	return sim;
}

static void nothing_is_formed_without_every_initial_node(void **state)
{
	struct sim *sim = world_new(1, 3);
	sim_node_start(&sim->nodes[0]);
	sim_node_start(&sim->nodes[1]);
	sim_node_start(&sim->nodes[3]);
	sim_until(sim, NULL, WATCH_US);
	assert_int_equal(map_holders(sim), 0);
	net_heal(&sim->net);
	start_listed(sim);
	await(sim, is_whole);
	assert_int_equal(map_holders(sim), 4);
	world_free(sim);
}

static void a_wiped_first_node_replaces_its_predecessor(void **state)
{
	struct sim *sim = formed(2, 3);
	const struct uuid before = sim->nodes[0].uuid;
	wipe(&sim->nodes[0]);
	start_listed(sim);
	await(sim, is_whole);
	assert_int_equal(maps_find(&sim->maps, &before)->state, NODE_REMOVED);
	world_free(sim);
}

static void two_wiped_nodes_form_nothing_while_the_third_is_cut_off(void **state)
{
	struct sim *sim = formed(3, 3);
	cut_off(sim, 2);
	wipe(&sim->nodes[0]);
	wipe(&sim->nodes[1]);
	start_listed(sim);
	sim_until(sim, NULL, WATCH_US);
	assert_int_equal(map_holders(sim), 1);
	net_heal(&sim->net);
	sim_until(sim, NULL, WATCH_US);
	assert_int_equal(map_holders(sim), 1); /* the quorum is lost, which only an operator may accept */
	world_free(sim);
}

static void a_first_node_that_crashes_with_the_only_map_finishes_later(void **state)
{
	struct sim *sim = world_new(4, 3);
	net_heal(&sim->net);
	start_listed(sim);
	await(sim, first_has_map);
	for (uint32_t i = 0; i < 3; i++)
		crash(&sim->nodes[i]);
	sim_until(sim, NULL, WATCH_US);
	assert_int_equal(map_holders(sim), 1);
	start_listed(sim);
	await(sim, is_whole);
	world_free(sim);
}

static void a_node_that_is_wiped_during_the_forming_makes_it_begin_again(void **state)
{
	struct sim *sim = world_new(6, 3);
	net_heal(&sim->net);
	start_listed(sim);
	assert_true(reaches_forming(sim, SETTLE_US));
	wipe(&sim->nodes[2]);
	start_listed(sim);
	await(sim, is_whole);
	assert_true(batch_hit("founding_met_another"));
	assert_int_equal(sim->maps.newest->desc.node_count, 3);
	world_free(sim);
}

static void a_later_member_keeps_wiped_initial_nodes_from_forming(void **state)
{
	struct sim *sim = formed(5, 3);
	sim_node_start(&sim->nodes[3]);
	await(sim, is_whole);
	for (uint32_t i = 0; i < 3; i++)
		wipe(&sim->nodes[i]);
	start_listed(sim);
	sim_until(sim, NULL, WATCH_US);
	assert_int_equal(map_holders(sim), 1);
	crash(&sim->nodes[3]); /* as for a recovery */
	sim_until(sim, NULL, WATCH_US);
	for (uint32_t i = 0; i < 3; i++)
		crash(&sim->nodes[i]);
	wipe(&sim->nodes[0]);
	start_listed(sim);
	sim_until(sim, NULL, WATCH_US);
	assert_int_equal(map_holders(sim), 1);
	world_free(sim);
}

static void strike(struct sim *sim)
{
	struct rng *rng = &sim->fault_rng;
	struct sim_node *n = &sim->nodes[rng_chance(rng, 300000) ? 0 : rng_below(rng, listed_count(sim))];
	uint64_t kind = rng_below(rng, 8);
	if (kind < 2)
		crash(n);
	else if (kind < 5 || n->left)
		wipe(n);
	else if (kind < 6)
		cut_off(sim, n->index);
	else
		net_heal(&sim->net);
	if (rng_chance(rng, 800000))
		start_listed(sim);
}

/** Identities that the newest map counts on, and that no machine has. */
static uint32_t dead_members(const struct sim *sim)
{
	uint32_t dead = 0;
	for (node_id id = 0; sim->maps.newest && id < sim->maps.newest->desc.node_count; id++) {
		bool alive = false;
		for (uint32_t i = 0; i < sim->options.node_count; i++)
			alive |= uuid_equal(&sim->nodes[i].uuid, &sim->maps.newest->desc.nodes[id].uuid);
		dead += !alive && maps_needs(&sim->maps, id);
	}
	return dead;
}

/** Nobody can tell that its last member is gone, so it takes an operator to form the next. */
static bool remembers_a_lost_cluster(const struct sim *sim)
{
	bool heard = false;
	for (uint32_t i = 0; i < listed_count(sim); i++)
		heard |= sim->nodes[i].up && sim->nodes[i].cores[0].core->founding->heard;
	return heard && map_holders(sim) == 0;
}

/** True if the cluster was left with a quorum, and has become whole. */
static bool run_seed(uint64_t seed)
{
	struct sim *sim = world_new(seed, seed % 3 == 0 ? 5 : 3);
	struct rng *rng = &sim->fault_rng;
	start_listed(sim);
	for (uint64_t left = rng_between(rng, 1, FAULTS); left > 0 && !sim->verdict.violated; left--) {
		bool aims = !is_forming(sim) && reaches_forming(sim, rng_below(rng, 8 * USEC_PER_SEC));
		for (uint64_t steps = aims ? rng_below(rng, FORMING_STEPS) : 1; steps > 0; steps--)
			sim_step(sim, sim->now_us + USEC_PER_SEC);
		strike(sim);
	}
	net_heal(&sim->net);
	start_listed(sim);
	sim_until(sim, NULL, WATCH_US / 2);
	bool recovers = dead_members(sim) <= 1 && !remembers_a_lost_cluster(sim);
	if (recovers)
		await(sim, is_whole);
	world_free(sim);
	return recovers;
}

static void no_order_of_faults_forms_a_second_cluster(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_SEEDS", SEEDS_DEFAULT);
	uint64_t recovered = 0;
	for (uint64_t seed = first; seed < first + count; seed++)
		recovered += run_seed(seed);
	if (count < SEEDS_DEFAULT)
		return;
	assert_true(recovered > count / 3);
	assert_true(batch_hit("founding_refused"));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_is_formed_without_every_initial_node),
		cmocka_unit_test(a_wiped_first_node_replaces_its_predecessor),
		cmocka_unit_test(two_wiped_nodes_form_nothing_while_the_third_is_cut_off),
		cmocka_unit_test(a_first_node_that_crashes_with_the_only_map_finishes_later),
		cmocka_unit_test(a_node_that_is_wiped_during_the_forming_makes_it_begin_again),
		cmocka_unit_test(a_later_member_keeps_wiped_initial_nodes_from_forming),
		cmocka_unit_test(no_order_of_faults_forms_a_second_cluster),
	};
	return test_run("sim_founding", tests);
}

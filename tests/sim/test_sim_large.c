/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A cluster of 100 nodes: it idles, takes one more node and raises its replication factor, while clients work. Prints what
 * the nodes send each other, for docs/reference/limits.md, and bounds how that grows. KV_SIM_LARGE_NODES chooses another size.
 */
#include "tests/support/test.h"

#include <inttypes.h>

#include "proto/codec.h"
#include "replication/peers/peers_limits.h"
#include "tests/sim/node/wire.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/sim.h"

#define IDLE_US   (2 * USEC_PER_SEC) /* also the time between two rounds of repair */
#define CHANGE_US (120 * USEC_PER_SEC)

enum traffic_kind { HEARTBEATS, MAPS, REPAIR, REPORTS, OTHER, TRAFFIC_KINDS };

struct traffic {
	uint64_t messages[TRAFFIC_KINDS], bytes[TRAFFIC_KINDS];
	usec_t since_us;
	uint64_t epoch;
	struct buf frame;
};

static enum traffic_kind kind_of(const struct msg *m)
{
	switch (m->opcode) {
	case OP_HEARTBEAT:
		return HEARTBEATS;
	case OP_MAP_PUSH:
	case OP_MAP_PULL:
		return m->map.map ? MAPS : OTHER;
	case OP_TREE_ROOTS:
		return REPAIR;
	case OP_MOVE_REPORT:
		return REPORTS;
	default:
		return OTHER;
	}
}

static bool count_frame(struct sim *sim, struct sim_event *event)
{
	struct traffic *t = sim->on_event_arg;
	if (event->kind != SIM_FRAME || event->from >= sim->options.node_count)
		return false;
	const struct msg *m = sim_message(sim, event);
	enum traffic_kind kind = kind_of(m);
	t->messages[kind]++;
	if (kind != OTHER) {
		buf_clear(&t->frame);
		host_encode(m, &t->frame);
		t->bytes[kind] += t->frame.size;
	}
	return false;
}

static void count_anew(struct sim *sim, struct traffic *t)
{
	*t = (struct traffic){.since_us = sim->now_us, .epoch = sim->maps.newest->desc.epoch, .frame = t->frame};
}

static void print_traffic(const struct sim *sim, const struct traffic *t, const char *phase)
{
	static const char *const names[] = {"heartbeats", "maps", "repair", "reports"};
	printf("# %s: %" PRIu64 " ms, %" PRIu64 " epochs", phase, (sim->now_us - t->since_us) / USEC_PER_MSEC,
	       sim->maps.newest->desc.epoch - t->epoch);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		printf("; %s %" PRIu64 " (%" PRIu64 " B)", names[i], t->messages[i], t->bytes[i]);
	printf("\n");
	fflush(stdout);
}

static bool is_answered(const struct sim *sim) { return !sim->admin.busy; }

static void ask(struct sim *sim, struct msg_change change)
{
	admin_ask(sim, &sim->nodes[0], change);
	assert_true(sim_until(sim, is_answered, CHANGE_US));
	assert_int_equal(sim->admin.refusals, 0);
}

/* Commits, and waits until every partition is where it belongs. No node may get a map more than about once. */
static void commit(struct sim *sim, struct traffic *t, const char *phase)
{
	count_anew(sim, t);
	ask(sim, (struct msg_change){.kind = CHANGE_COMMIT, .node = NODE_NONE});
	while (!admin_is_done(sim) && !sim->verdict.violated && sim->now_us < t->since_us + CHANGE_US)
		sim_until(sim, NULL, 100 * USEC_PER_MSEC);
	print_traffic(sim, t, phase);
	assert_string_equal(sim->verdict.message, "");
	assert_true(admin_is_done(sim));
	assert_in_range(t->messages[MAPS], 1,
			2 * (sim->maps.newest->desc.epoch - t->epoch) * sim->options.node_count);
}

static void choose_options(uint32_t nodes, struct sim_options *o)
{
	sim_options_draw(2, nodes, o);
	for (uint32_t i = 0; i < SIM_CLASS_COUNT; i++)
		(void)sim_options_take_out(o, (enum sim_class)i);
	o->membership = true;
	o->spare_count = 1;
	o->node_count = nodes + o->spare_count;
	o->partitions = PARTITIONS_DEFAULT;
	o->replicas = 3;
	o->core_count = 1;
	o->codec = false;
	o->key_count = SIM_KEYS_MAX;
	o->op_count = 100;
	o->think_us = 50 * USEC_PER_MSEC;
	o->exchange_interval_us = IDLE_US;
	o->gc_grace_ms = 1000;
	o->gc_interval_us = USEC_PER_SEC;
}

static void a_hundred_nodes_idle_grow_and_raise_their_replication_factor(void **state)
{
	uint32_t nodes = (uint32_t)batch_number("KV_SIM_LARGE_NODES", SANITIZED ? 20 : SIM_FIRST_MAX);
	struct sim *sim = xcalloc(1, sizeof *sim);
	struct traffic t = {0};
	struct sim_options options;
	assert_in_range(nodes, 5, SIM_FIRST_MAX);
	choose_options(nodes, &options);
	sim_init(sim, &options);
	sim->on_event = count_frame;
	sim->on_event_arg = &t;
	assert_true(sim_start(sim));
	assert_int_equal(codec_map_encode(&sim->maps.newest->desc, &t.frame), KV_OK);
	printf("# %u nodes, %u partitions, map of %zu B\n", nodes, options.partitions, t.frame.size);

	sim_until(sim, NULL, USEC_PER_SEC);
	count_anew(sim, &t);
	sim_until(sim, NULL, IDLE_US);
	print_traffic(sim, &t, "idle");
	uint64_t pairs = (uint64_t)nodes * (nodes - 1);
	assert_in_range(t.messages[HEARTBEATS], pairs, 2 * pairs * (IDLE_US / PING_INTERVAL_US + 1));
	assert_in_range(t.messages[REPAIR], 1, 4 * pairs);
	assert_int_equal(t.messages[MAPS], 0);

	workload_start(sim);
	ask(sim, (struct msg_change){
			 .kind = NODE_ADD, .node = NODE_NONE, .address = slice_str(sim->nodes[nodes].address)});
	commit(sim, &t, "one more node");
	ask(sim, (struct msg_change){.kind = CHANGE_REPLICAS, .node = NODE_NONE, .replicas = 5});
	commit(sim, &t, "five replicas");
	assert_int_equal(map_row_size(&sim->maps.newest->desc, 0), 5);

	sim->on_event = NULL;
	assert_true(sim_until(sim, workload_is_done, CHANGE_US));
	sim_finish(sim);
	assert_string_equal(sim->verdict.message, "");
	buf_release(&t.frame);
	sim_release(sim);
	free(sim);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_hundred_nodes_idle_grow_and_raise_their_replication_factor),
	};
	return test_run("sim_large", tests);
}

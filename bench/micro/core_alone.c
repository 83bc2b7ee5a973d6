/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kvd's rules alone: the core of a cluster of one node, without sockets, threads and disk. Puts and gets keys at random that are all in
 * memory, and tells what that took:
 *
 *     core_alone KEYS VALUE_SIZE OPERATIONS
 */
#include <stdio.h>
#include <time.h>

#include "base/feature.h"
#include "base/rng.h"
#include "replication/node_core.h"
#include "replication/replica/ahead.h"

#define CACHE_BYTES ((size_t)3 << 30) /* for records that stay in memory */

enum {
	KEY_SIZE = 16,
	GROUP = 16,      /* puts that become durable together */
	REQUEST_US = 60, /* passes from one to the next: what is remembered of overwritten copies grows with it */
	PARTITIONS = 1024,
	READS_MAX = 4096,
};

struct alone {
	struct node_core *core;
	struct actions actions;
	struct moment now;
	uint64_t written;                      /* the newest write that was begun */
	uint64_t reads[READS_MAX], read_count; /* and scans: of tables that are empty */
	bool is_scan[READS_MAX];
	uint64_t answered, reads_done;
	bool full; /* all keys are there: from now on scans are not answered, which would say that they are not */
};

static void die(const char *what)
{
	fprintf(stderr, "core_alone: %s\n", what);
	exit(1);
}

static void carry_out(struct alone *a)
{
	for (size_t i = 0; i < a->actions.count; i++) {
		const struct action *action = &a->actions.items[i];
		if (action->kind == ACT_WRITE) {
			a->written = action->write.token;
		} else if (action->kind == ACT_READ || (action->kind == ACT_SCAN && !a->full)) {
			if (a->read_count == READS_MAX)
				die("too many reads at once");
			a->is_scan[a->read_count] = action->kind == ACT_SCAN;
			a->reads[a->read_count++] =
				action->kind == ACT_READ ? action->read.token : action->scan.token;
		} else if (action->kind == ACT_REPLY) {
			if (action->reply.msg->result.status != KV_OK)
				die("a request failed");
			a->answered++;
		}
	}
	actions_reset(&a->actions);
}

static void step(struct alone *a, struct node_event event)
{
	event.now = a->now;
	node_core_step(a->core, &event, &a->actions);
	carry_out(a);
}

/** The disk answers: nothing is there yet, and all that was written is durable. */
static void settle(struct alone *a)
{
	while (a->read_count > 0) {
		uint64_t token = a->reads[--a->read_count];
		a->reads_done++;
		if (a->is_scan[a->read_count])
			step(a, (struct node_event){.kind = EV_SCAN_DONE, .scan = {.token = token, .done = true}});
		else
			step(a, (struct node_event){.kind = EV_READ_DONE, .read.token = token});
	}
	if (a->written > 0) {
		uint64_t token = a->written;
		a->written = 0;
		step(a, (struct node_event){.kind = EV_WRITE_DONE, .write.token = token});
	}
}

static void pass(struct alone *a, usec_t us)
{
	a->now.mono_us += us;
	a->now.wall_us += us;
	if (a->now.mono_us >= node_core_deadline_us(a->core))
		step(a, (struct node_event){.kind = EV_TICK});
}

static void start(struct alone *a)
{
	static uint64_t epochs[PARTITIONS];
	static node_id rows[PARTITIONS];
	struct map_node node = {.state = NODE_NORMAL,
				.name = slice_str("alone"),
				.peer_address = slice_str("alone:1"),
				.client_address = slice_str("alone:2"),
				.weight = 1,
				.uuid.bytes = {1}};
	for (size_t i = 0; i < PARTITIONS; i++)
		epochs[i] = 1;
	struct map_desc map = {.name = slice_str("alone"),
			       .cluster.bytes = {1},
			       .epoch = 1,
			       .partitions = PARTITIONS,
			       .feature_level = LEVEL_HIGHEST,
			       .replicas = 1,
			       .node_count = 1,
			       .nodes = &node,
			       .rows = rows,
			       .config_epochs = epochs,
			       .voter_count = 1};
	struct core_config config = {.seed = 1,
				     .features = (1u << LEVEL_HIGHEST) - 1,
				     .shard_count = 1,
				     .node = node.uuid,
				     .incarnation = 1,
				     .boot_nonce = 1,
				     .name = node.name,
				     .peer_address = node.peer_address,
				     .client_address = node.client_address,
				     .map = &map,
				     .record_cache_bytes = CACHE_BYTES};
	a->now = (struct moment){.mono_us = USEC_PER_SEC, .wall_us = 1700000000 * USEC_PER_SEC};
	a->core = node_core_new(&config);
	node_core_start(a->core, a->now, &a->actions);
	carry_out(a);
	for (int i = 0; i < 1000 && !node_core_is_ready(a->core); i++) {
		settle(a);
		pass(a, 10 * USEC_PER_MSEC);
	}
	if (!node_core_is_ready(a->core))
		die("the core does not get ready");
}

static void ask(struct alone *a, uint16_t opcode, uint64_t key, struct slice value)
{
	char name[KEY_SIZE + 8];
	snprintf(name, sizeof name, "bench/%010llu", (unsigned long long)key);
	struct msg msg = {.opcode = opcode,
			  .id = 1,
			  .request = {.key = slice_of(name, KEY_SIZE), .value = value, .level = LEVEL_STRONG}};
	ahead_many(a->core, &(struct msg_glance){.key = msg.request.key, .opcode = opcode}, 1);
	step(a, (struct node_event){.kind = EV_REQUEST,
				    .request = {.client = 1, .msg = &msg, .arrived_us = a->now.mono_us}});
}

static double cpu_ns(void)
{
	struct timespec t;
	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (double)t.tv_sec * 1e9 + (double)t.tv_nsec;
}

/** Nanoseconds of CPU that each of COUNT requests takes, for keys at random below KEYS. */
static double measure(struct alone *a, struct rng *rng, uint16_t opcode, uint64_t keys, uint64_t count,
		      struct slice value)
{
	double begin_ns = cpu_ns();
	for (uint64_t i = 0; i < count; i++) {
		ask(a, opcode, rng_below(rng, keys), value);
		if (i % GROUP == 0)
			settle(a);
		pass(a, REQUEST_US);
	}
	settle(a);
	return (cpu_ns() - begin_ns) / (double)count;
}

int main(int argc, char **argv)
{
	if (argc != 4)
		die("usage: core_alone KEYS VALUE_SIZE OPERATIONS");
	uint64_t keys = strtoull(argv[1], NULL, 10), count = strtoull(argv[3], NULL, 10);
	size_t value_size = strtoul(argv[2], NULL, 10);
	if (keys < 1 || count < 1 || value_size > 1 << 20)
		die("a number is out of range");
	struct alone a = {0};
	actions_init(&a.actions);
	start(&a);
	struct rng rng;
	rng_init(&rng, 1);
	uint8_t *bytes = xcalloc(1, value_size + 1);
	struct slice value = slice_of(bytes, value_size);
	for (uint64_t i = 0; i < keys; i++) {
		ask(&a, OP_PUT, i, value);
		settle(&a);
		pass(&a, 1);
	}
	a.full = true;
	uint64_t reads = a.reads_done;
	double put_ns = measure(&a, &rng, OP_PUT, keys, count, value);
	double get_ns = measure(&a, &rng, OP_GET, keys, count, slice_of(NULL, 0));
	if (a.answered != keys + 2 * count || a.reads_done != reads)
		die("a request was not answered, or not from memory");
	printf("{\"put_ns\":%.0f,\"get_ns\":%.0f}\n", put_ns, get_ns);
	node_core_free(a.core);
	actions_release(&a.actions);
	free(bytes);
	return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* What whole cores refuse or ignore: requests and answers that are late, damaged, doubled or of peers that do as no node should. */
#include "tests/support/test.h"

#include "replication/cluster/cluster_limits.h"
#include "replication/hello.h"
#include "replication/op/hints.h"
#include "replication/repair/repair_limits.h"
#include "tests/unit/replication/core_cluster.h"

/* ---- what a replica refuses ---- */

static void a_request_of_an_older_map_is_refused(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	c->map.epoch = 5;
	for (uint32_t p = 0; p < PARTITIONS; p++)
		c->epochs[p] = 5;
	struct node_event ev = {.kind = EV_MAP_SAVED, .map.map = &c->map};
	step(c, 0, &ev);
	step(c, 0, &ev); /* twice is once */
	struct msg m = replica_msg(c, OP_READ, "k");
	m.epoch = 4;
	assert_int_equal(answer_to(c, &m), ANSWER_EPOCH);
	m.epoch = 5;
	assert_int_equal(answer_to(c, &m), ANSWER_RECORD);
	m.epoch = 6;
	assert_int_equal(answer_to(c, &m), ANSWER_BUSY);
	cluster_free(c);
}

static void a_version_from_the_future_is_refused(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct version far = {clock_of(c, 0) + hlc_from_ms(MAX_DRIFT_MS + 1), 1};
	struct version edge = {UINT64_MAX, UINT64_MAX};
	struct msg push = replica_msg(c, OP_PUSH, "k");
	push.replica.record = whole_record(far, "x");
	assert_int_equal(answer_to(c, &push), ANSWER_CLOCK);
	push.replica.record = whole_record(edge, "x");
	assert_int_equal(answer_to(c, &push), ANSWER_CLOCK);
	struct msg prepare = replica_msg(c, OP_PREPARE, "k");
	prepare.replica.ballot = edge;
	assert_int_equal(answer_to(c, &prepare), ANSWER_CLOCK);
	assert_true(version_is_none(on_disk(c, 0, "k").ver));
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", strong), KV_OK);
	cluster_free(c);
}

static void a_ballot_above_the_durable_limit_is_not_promised(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	c->nodes[0].hold_writes = true;
	c->mono_us += 5 * USEC_PER_SEC;
	struct msg prepare = replica_msg(c, OP_PREPARE, "k");
	prepare.replica.ballot = (struct version){clock_of(c, 0), 1};
	assert_int_equal(answer_to(c, &prepare), ANSWER_BUSY);
	cluster_free(c);
}

static void a_request_that_waited_past_its_deadline_is_dropped(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	c->nodes[0].hold_reads = true;
	struct msg push = replica_msg(c, OP_PUSH, "k");
	push.replica.record = whole_record((struct version){clock_of(c, 0), 1}, "x");
	push.replica.deadline_ms = 30;
	assert_int_equal(answer_to(c, &push), 0);
	pass(c, 50 * USEC_PER_MSEC);
	c->nodes[0].hold_reads = false;
	pass(c, 50 * USEC_PER_MSEC);
	assert_true(version_is_none(on_disk(c, 0, "k").ver));
	assert_int_equal(stats_of(c, 0).replica_expired, 1);
	cluster_free(c);
}

static void a_damaged_value_is_not_stored(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg push = replica_msg(c, OP_PUSH, "k");
	push.replica.record = whole_record((struct version){clock_of(c, 0), 1}, "x");
	push.replica.record.value_hash++;
	assert_int_equal(answer_to(c, &push), ANSWER_BUSY);
	cluster_free(c);
}

static void a_key_in_the_wrong_partition_is_not_served(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg m = replica_msg(c, OP_READ, "k");
	m.replica.partition = (uint16_t)((m.replica.partition + 1) % PARTITIONS);
	assert_int_equal(answer_to(c, &m), ANSWER_BUSY);
	m.replica.partition = PARTITION_META;
	assert_int_equal(answer_to(c, &m), ANSWER_BUSY);
	cluster_free(c);
}

/* ---- strange peers ---- */

static void answers_that_nobody_waits_for_are_ignored(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	static const uint16_t opcodes[] = {OP_READ,     OP_PUSH, OP_PREPARE,   OP_ACCEPT, OP_COPY,
					   OP_MAP_PULL, OP_GET,  OP_HINT_OPEN, OP_SCAN,   OP_INIT_RESERVE};
	for (size_t i = 0; i < ARRAY_SIZE(opcodes); i++) {
		struct msg m = {.opcode = opcodes[i], .reply = true, .id = 12345, .hlc = clock_of(c, 0)};
		tell(c, 1, 0, &m);
		tell(c, 200, 0, &m);
	}
	run(c);
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", strong), KV_OK);
	cluster_free(c);
}

static void a_greedy_hint_sender_gets_no_more_than_the_budget(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	keep(c, 0, 1, OP_HINT_OPEN, FOR_REPLIES);
	static const uint64_t pending[] = {UINT64_MAX, UINT64_MAX - 1, 0, 1000000};
	for (size_t i = 0; i < ARRAY_SIZE(pending); i++) {
		struct msg m = {.opcode = OP_HINT_OPEN, .id = i + 1, .hint.pending = pending[i]};
		tell(c, 1, 0, &m);
		struct arena arena;
		assert_true(kept_msg(c, &arena).hint.granted <= HINT_PAGE_ITEMS);
		arena_release(&arena);
		frames_free(&c->kept);
	}
	cluster_free(c);
}

static void an_empty_node_ignores_a_reservation_by_an_impossible_index(void **state)
{
	struct cluster *c = cluster_make(1);
	start_node(c, 0, NULL);
	struct msg m = {.opcode = OP_INIT_RESERVE, .id = 1};
	m.init = (struct msg_init){.from = 60000, .index = 1, .from_address = slice_str("x:1")};
	m.init.cluster.bytes[0] = 3;
	struct node_event ev = {.kind = EV_MESSAGE, .now = now_of(c, 0), .message = {60000, &m, c->mono_us}};
	struct actions out;
	actions_init(&out);
	node_core_step(c->nodes[0].core, &ev, &out);
	/* The server takes an index from NODES_MAX on for a programmer's error and stops. */
	for (size_t i = 0; i < out.count; i++)
		assert_true(out.items[i].kind != ACT_PEER || out.items[i].peer.index < NODES_MAX);
	actions_release(&out);
	cluster_free(c);
}

static void a_peer_that_asks_for_the_map_as_a_client_does_gets_no_nonsense(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg m = {.opcode = OP_MAP, .id = 4, .epoch = 1, .hlc = clock_of(c, 1)};
	tell(c, 1, 0, &m); /* whatever is answered goes through the encoder */
	run(c);
	cluster_free(c);
}

static void a_replicas_answer_is_not_taken_for_that_of_a_forwarded_request(void **state)
{
	struct cluster *c = cluster_new(4, 0);
	keep(c, 3, 0, OP_GET, FOR_REQUESTS);
	ask(c, 3, OP_GET, "k", NULL, strong);
	struct arena arena;
	struct msg sent = kept_msg(c, &arena);
	struct msg m = {.opcode = OP_READ, .reply = true, .id = sent.id, .epoch = 1, .hlc = clock_of(c, 0)};
	m.answer.answer = ANSWER_RECORD;
	m.answer.partition = data_key("k").partition;
	m.answer.record = whole_record((struct version){clock_of(c, 0), 1}, "x");
	arena_release(&arena);
	tell(c, 0, 3, &m);
	assert_int_equal(c->answers, 0);
	cluster_free(c);
}

static void a_map_with_other_partitions_is_refused(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	static node_id rows[2 * PARTITIONS * REPLICAS];
	static uint64_t epochs[2 * PARTITIONS];
	struct map_desc other = c->map;
	other.epoch = 2;
	other.partitions = 2 * PARTITIONS;
	other.rows = rows;
	other.config_epochs = epochs;
	for (uint32_t i = 0; i < 2 * PARTITIONS; i++) {
		epochs[i] = 1;
		for (uint32_t k = 0; k < REPLICAS; k++)
			rows[i * REPLICAS + k] = (node_id)k;
	}
	struct msg m = {.opcode = OP_MAP_PUSH, .id = 5, .epoch = 2, .map = {.have_epoch = 2, .map = &other}};
	tell(c, 1, 0, &m);
	run(c);
	assert_int_equal(c->saves, 0); /* once saved, EV_MAP_SAVED ends in an assertion */
	cluster_free(c);
}

static void a_map_in_an_answer_lives_until_the_actions_are_reset(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct actions out;
	actions_init(&out);
	struct msg m = {.opcode = OP_MAP, .id = 4};
	struct node_event ask_map = {.kind = EV_REQUEST, .now = now_of(c, 0), .request = {1, &m, c->mono_us}};
	node_core_step(c->nodes[0].core, &ask_map, &out);
	struct map_desc next = c->map;
	next.epoch = 2;
	struct node_event saved = {.kind = EV_MAP_SAVED, .now = now_of(c, 0), .map.map = &next};
	node_core_step(c->nodes[0].core, &saved, &out);
	assert_int_equal(out.items[0].kind, ACT_REPLY);
	assert_int_equal(out.items[0].reply.msg->map.map->epoch, 1); /* under ASan: freed memory */
	actions_release(&out);
	cluster_free(c);
}

static void a_restart_seen_first_by_heartbeat_is_no_copied_data_directory(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg_hello hello = {.kind = HELLO_PEER, .cluster = c->map.cluster, .node = c->map_nodes[1].uuid};
	hello.index = 1;
	hello.incarnation = 1;
	hello.boot_nonce = 11;
	hello.features = HOST_FEATURES;
	struct error err = {0};
	assert_int_equal(hello_admit(c->nodes[0].core, &hello, &err), KV_OK);
	/* With several cores a node, another link of the restarted peer may be admitted by another core first. */
	struct msg answer = {.opcode = OP_HEARTBEAT, .reply = true, .hlc = clock_of(c, 1)};
	answer.heartbeat.incarnation = 2;
	answer.heartbeat.sent_us = c->mono_us;
	tell(c, 1, 0, &answer);
	hello.incarnation = 2;
	hello.boot_nonce = 22;
	assert_int_equal(hello_admit(c->nodes[0].core, &hello, &err), KV_OK);
	cluster_free(c);
}

/** It ended with an assertion while it answered its last requests. */
static void a_node_that_was_removed_has_nothing_left_to_propose(void **state)
{
	struct cluster *c = cluster_new(4, 0);
	struct msg pause = {
		.opcode = OP_CLUSTER_CHANGE, .id = 1, .change = {.kind = CHANGE_PAUSE, .node = NODE_NONE}};
	struct node_event ev = {.kind = EV_REQUEST, .request = {CLIENT, &pause, c->mono_us}};
	drop(c, 3, ANY, OP_MAP_PREPARE, FOR_REQUESTS);
	step(c, 3, &ev);
	c->map.epoch++;
	c->map_nodes[3].state = NODE_REMOVED;
	give_map(c, 3);
	assert_true(c->nodes[3].stopped);
	pass(c, 10 * VOTE_TIMEOUT_US);
	c->map.epoch++; /* it is told of one more while it ends */
	give_map(c, 3);
	pass(c, 10 * VOTE_TIMEOUT_US);
	cluster_free(c);
}

/* ---- forming ---- */

static void a_node_whose_own_formation_failed_answers_the_next_one(void **state)
{
	struct cluster *c = cluster_make(3);
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, NULL);
	/* Node 1 tries first and is refused by node 2. */
	const struct slice addresses[] = {slice_str("n0:1"), slice_str("n1:1"), slice_str("n2:1")};
	struct msg init = {.opcode = OP_CLUSTER_INIT, .cluster_init = {.address_count = 3, .addresses = addresses}};
	struct node_event ev = {.kind = EV_REQUEST, .request = {CLIENT, &init, c->mono_us}};
	keep(c, 1, 2, OP_INIT_RESERVE, FOR_REQUESTS);
	drop(c, 1, 0, OP_INIT_RESERVE, FOR_REQUESTS);
	step(c, 1, &ev);
	struct arena arena;
	struct msg refused = kept_msg(c, &arena);
	arena_release(&arena);
	refused.reply = true;
	refused.init.from_address = slice_of(NULL, 0);
	refused.init.status = KV_REFUSED;
	tell(c, 2, 1, &refused);
	assert_int_equal(c->answers, 1);
	assert_int_equal(c->result.status, KV_REFUSED);
	heal(c);
	pass(c, FORM_RESERVE_US + USEC_PER_SEC);
	/* Then node 0 is asked, which another order of addresses makes number 1. */
	const struct slice again[] = {slice_str("n1:1"), slice_str("n0:1"), slice_str("n2:1")};
	struct msg reserve = {.opcode = OP_INIT_RESERVE, .id = 8};
	reserve.init = (struct msg_init){.from = 1, .index = 0, .from_address = again[1]};
	reserve.init.cluster.bytes[0] = 77;
	struct node_event asked = {.kind = EV_MESSAGE, .now = now_of(c, 1), .message = {1, &reserve, c->mono_us}};
	struct actions out;
	actions_init(&out);
	node_core_step(c->nodes[1].core, &asked, &out);
	bool answered = false;
	for (size_t i = 0; i < out.count; i++)
		answered |= out.items[i].kind == ACT_SEND && out.items[i].send.msg->opcode == OP_INIT_RESERVE;
	actions_release(&out);
	assert_true(answered);
	cluster_free(c);
}

static void an_empty_node_takes_only_one_first_map(void **state)
{
	struct cluster *c = cluster_make(3);
	start_node(c, 0, NULL);
	struct map_desc other = c->map;
	other.cluster.bytes[0] = 44;
	struct msg m = {.opcode = OP_MAP_PUSH, .id = 5, .map = {.have_epoch = 1, .map = &c->map}};
	tell(c, 1, 0, &m);
	m.map.map = &other; /* before the first is durable */
	tell(c, 2, 0, &m);
	/* Else memory keeps the first and the disk the last, and a restart changes clusters. */
	assert_int_equal(c->saves, 1);
	cluster_free(c);
}

static void an_empty_node_stays_out_of_a_cluster_below_the_lowest_level(void **state)
{
	struct cluster *c = cluster_make(3);
	start_node(c, 0, NULL);
	struct map_desc old = c->map;
	old.feature_level = LEVEL_LOWEST - 1;
	tell(c, 1, 0, &(struct msg){.opcode = OP_MAP_PUSH, .id = 5, .map = {.have_epoch = 1, .map = &old}});
	assert_int_equal(c->saves, 0);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_of_an_older_map_is_refused),
		cmocka_unit_test(a_version_from_the_future_is_refused),
		cmocka_unit_test(a_ballot_above_the_durable_limit_is_not_promised),
		cmocka_unit_test(a_request_that_waited_past_its_deadline_is_dropped),
		cmocka_unit_test(a_damaged_value_is_not_stored),
		cmocka_unit_test(a_key_in_the_wrong_partition_is_not_served),
		cmocka_unit_test(answers_that_nobody_waits_for_are_ignored),
		cmocka_unit_test(a_greedy_hint_sender_gets_no_more_than_the_budget),
		cmocka_unit_test(an_empty_node_ignores_a_reservation_by_an_impossible_index),
		cmocka_unit_test(a_peer_that_asks_for_the_map_as_a_client_does_gets_no_nonsense),
		cmocka_unit_test(a_replicas_answer_is_not_taken_for_that_of_a_forwarded_request),
		cmocka_unit_test(a_map_with_other_partitions_is_refused),
		cmocka_unit_test(a_map_in_an_answer_lives_until_the_actions_are_reset),
		cmocka_unit_test(a_restart_seen_first_by_heartbeat_is_no_copied_data_directory),
		cmocka_unit_test(a_node_that_was_removed_has_nothing_left_to_propose),
		cmocka_unit_test(a_node_whose_own_formation_failed_answers_the_next_one),
		cmocka_unit_test(an_empty_node_takes_only_one_first_map),
		cmocka_unit_test(an_empty_node_stays_out_of_a_cluster_below_the_lowest_level),
	};
	return test_run("core_peers", tests);
}

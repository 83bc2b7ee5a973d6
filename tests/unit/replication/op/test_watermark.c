/* SPDX-License-Identifier: Apache-2.0 */
/* Sessions that have forgotten their keys, on whole cores, while replicas are down. */
#include "tests/support/test.h"

#include "proto/session_memory.h"
#include "replication/index/index.h"
#include "replication/node_core.h"
#include "replication/repair/repair_limits.h"
#include "tests/unit/replication/core_cluster.h"

#define REPORTED_US (2 * USEC_PER_SEC) /* until heartbeats have said how far a copy has spread */
#define NOTICED_US  (3 * USEC_PER_SEC) /* until a node counts as down */

enum { SOURCE = 2, NEWCOMER = 3 };

static const struct msg_request everywhere = {.acks = ACKS_ALL}, eventual = {.level = LEVEL_EVENTUAL};

/** The one session of a test. It has room for one key. */
static struct session_memory memory;
static size_t batch_size; /* that its requests name */

static enum kv_status in_session(struct cluster *c, node_id i, uint16_t opcode, const char *key, const char *value,
				 enum msg_acks acks)
{
	uint8_t token[SESSION_ASK_SIZE];
	size_t size = session_memory_ask_in_batch(&memory, session_key_hash(0, slice_str(key)), opcode == OP_GET,
						  batch_size, token);
	uint64_t since = opcode == OP_GET ? memory.evictions : SESSION_SINCE_EVER;

	enum kv_status status =
		call(c, i, opcode, key, value,
		     (struct msg_request){.level = LEVEL_SESSION, .acks = acks, .session = slice_of(token, size)});
	if (status == KV_OK)
		assert_true(session_memory_absorb(&memory, buf_slice(&c->token), since));
	return status;
}

static enum kv_status get(struct cluster *c, node_id i)
{
	return in_session(c, i, OP_GET, "k", NULL, ACKS_DEFAULT);
}

static void put(struct cluster *c, node_id i, enum msg_acks acks)
{
	assert_int_equal(in_session(c, i, OP_PUT, "k", "new", acks), KV_OK);
}

static enum kv_status scan(struct cluster *c, node_id i)
{
	uint8_t token[SESSION_ASK_SIZE];
	size_t size = session_memory_ask_all(&memory, token);
	return call(c, i, OP_RANGE, "", NULL,
		    (struct msg_request){
			    .level = LEVEL_SESSION, .prefix = slice_str("k"), .session = slice_of(token, size)});
}

/** Another key, through node 0, takes the place of "k". */
static void forget(struct cluster *c)
{
	pass(c, TICK_US);
	assert_int_equal(in_session(c, 0, OP_PUT, "other", "v", ACKS_ONE), KV_OK);
	assert_true(memory.overflowed);
}

static void assert_reads_new(struct cluster *c, node_id i)
{
	assert_int_equal(scan(c, i), KV_OK);
	assert_string_equal(buf_cstr(&c->listed), "k=new ");
	assert_int_equal(get(c, i), KV_OK);
	assert_string_equal(buf_cstr(&c->value), "new");
}

static void assert_is_refused(struct cluster *c, node_id i)
{
	assert_int_equal(get(c, i), KV_UNAVAILABLE);
	assert_int_equal(scan(c, i), KV_UNAVAILABLE);
}

/** Nodes 0 to 2 have "old" for "k". */
static struct cluster *begin(void)
{
	struct cluster *c = cluster_make(NEWCOMER + 1);
	for (node_id i = 0; i < c->node_count; i++)
		start_node(c, i, &c->map);
	pass(c, 2 * USEC_PER_SEC);

	assert_int_equal(call(c, 0, OP_PUT, "k", "old", everywhere), KV_OK);
	pass(c, TICK_US);
	session_memory_init(&memory, 1, /* reserve_max= */ 0);
	batch_size = 1;
	return c;
}

/** No write of SOURCE reaches the others, by a push, a hint or anti-entropy. */
static void keep_writes_on_source(struct cluster *c)
{
	drop(c, SOURCE, ANY, OP_PUSH, FOR_REQUESTS);
	drop(c, ANY, ANY, OP_TREE_ROOTS, FOR_REQUESTS);
}

static void lose(struct cluster *c, node_id i)
{
	pass(c, REPORTED_US);
	crash(c, i);
	pass(c, NOTICED_US);
}

static void writes_that_have_reached_a_quorum_are_read_without_their_source(void **state)
{
	for (enum msg_acks acks = ACKS_ONE; acks <= ACKS_MAJORITY; acks++) {
		struct cluster *c = begin();
		drop(c, ANY, 0, OP_PUSH, FOR_REQUESTS);
		drop(c, ANY, ANY, OP_TREE_ROOTS, FOR_REQUESTS);
		put(c, SOURCE, acks);
		forget(c);
		lose(c, SOURCE);

		assert_slice_equal(on_disk(c, 0, "k").value, slice_str("old"));
		assert_reads_new(c, 0);
		cluster_free(c);
	}
}

static void a_majority_write_needs_no_report_of_its_source(void **state)
{
	struct cluster *c = begin();
	drop(c, SOURCE, ANY, OP_HEARTBEAT, FOR_BOTH);
	put(c, SOURCE, ACKS_MAJORITY);
	crash(c, SOURCE);
	forget(c);

	assert_int_equal(get(c, NEWCOMER), KV_OK);
	assert_string_equal(buf_cstr(&c->value), "new");
	cluster_free(c);
}

static void a_write_on_one_replica_needs_that_replica(void **state)
{
	struct cluster *c = begin();
	keep_writes_on_source(c);
	put(c, SOURCE, ACKS_ONE);
	forget(c);
	lose(c, SOURCE);
	assert_is_refused(c, 0);

	start_node(c, SOURCE, &c->map);
	pass(c, REPORTED_US);
	lose(c, SOURCE);
	assert_is_refused(c, 0);

	start_node(c, SOURCE, &c->map);
	lose(c, 1);
	assert_reads_new(c, 0);
	cluster_free(c);
}

static void a_value_that_was_read_on_one_replica_needs_that_replica(void **state)
{
	struct cluster *c = begin();
	keep_writes_on_source(c);
	assert_int_equal(call(c, SOURCE, OP_PUT, "k", "new", eventual), KV_OK);
	assert_int_equal(get(c, SOURCE), KV_OK);
	forget(c);
	lose(c, SOURCE);

	assert_is_refused(c, 0);
	cluster_free(c);
}

static void a_session_that_only_reads_does_without_its_source(void **state)
{
	struct cluster *c = begin();
	assert_int_equal(call(c, 0, OP_PUT, "k", "new", everywhere), KV_OK);
	assert_int_equal(get(c, SOURCE), KV_OK);
	forget(c);
	lose(c, SOURCE);

	assert_reads_new(c, 0);
	cluster_free(c);
}

static void a_repeated_read_asks_no_other_replica(void **state)
{
	struct cluster *c = begin();
	assert_int_equal(get(c, SOURCE), KV_OK);
	keep(c, ANY, ANY, OP_READ, FOR_REQUESTS);
	assert_int_equal(get(c, 0), KV_OK);
	pass(c, REPORTED_US);

	assert_int_equal(kept_count(c), 0);
	cluster_free(c);
}

static void a_node_stores_what_it_finds_on_one_other_replica_before_it_shows_it(void **state)
{
	struct cluster *c = begin();
	assert_int_equal(get(c, 0), KV_OK);
	session_memory_forget_all(&memory); /* so that the read needs a quorum */
	lose(c, 1);
	keep_writes_on_source(c);
	assert_int_equal(call(c, SOURCE, OP_PUT, "k", "new", eventual), KV_OK);

	assert_int_equal(get(c, 0), KV_OK);
	struct session_source source = session_source_decode(buf_slice(&c->token));
	assert_true(session_spread_has_node(source.spread));
	assert_int_equal(source.node, 0);
	assert_slice_equal(on_disk(c, 0, "k").value, slice_str("new"));
	cluster_free(c);
}

static void anti_entropy_ends_a_doubt_and_that_of_a_restart(void **state)
{
	for (int restarts = 0; restarts <= 1; restarts++) {
		struct cluster *c = begin();
		keep_writes_on_source(c);
		put(c, SOURCE, ACKS_ONE);
		forget(c);
		pass(c, REPORTED_US);
		if (restarts) {
			crash(c, SOURCE);
			start_node(c, SOURCE, &c->map);
		}

		heal(c);
		pass(c, restarts ? EXCHANGE_INTERVAL_US + REPAIR_MISSED_US : 2 * REPAIR_MISSED_US);
		lose(c, SOURCE);
		assert_reads_new(c, 0);
		cluster_free(c);
	}
}

static void the_last_node_reads_only_what_has_reached_all_replicas(void **state)
{
	for (int misses = 0; misses <= 1; misses++) {
		struct cluster *c = begin();
		drop(c, ANY, ANY, OP_TREE_ROOTS, FOR_REQUESTS);
		if (misses)
			drop(c, ANY, 1, OP_PUSH, FOR_REQUESTS);
		put(c, SOURCE, ACKS_MAJORITY);
		forget(c);
		lose(c, SOURCE);
		lose(c, 0);

		if (misses)
			assert_is_refused(c, 1);
		else
			assert_reads_new(c, 1);
		cluster_free(c);
	}
}

static void only_with_a_quorum_is_a_client_told_to_wait_for_a_forgotten_key(void **state)
{
	struct cluster *c = begin();
	keep_writes_on_source(c);
	put(c, SOURCE, ACKS_ONE);
	forget(c);
	lose(c, SOURCE);
	assert_int_equal(get(c, 1), KV_UNAVAILABLE);
	assert_int_not_equal(c->result.retry_after_ms, 0);

	lose(c, 0);
	assert_int_equal(get(c, 1), KV_UNAVAILABLE);
	assert_int_equal(c->result.retry_after_ms, 0);
	cluster_free(c);
}

static void a_node_that_stops_reports_on_its_last_copies(void **state)
{
	struct cluster *c = begin();
	node_core_announce_stop(c->nodes[SOURCE].core);
	pass(c, TICK_US);
	put(c, SOURCE, ACKS_ONE);
	forget(c);
	while (!node_core_may_stop(c->nodes[SOURCE].core))
		pass(c, TICK_US);
	crash(c, SOURCE);
	pass(c, NOTICED_US);

	assert_reads_new(c, 0);
	cluster_free(c);
}

static void a_node_reports_on_its_copies_before_its_next_regular_heartbeat(void **state)
{
	struct cluster *c = begin();
	put(c, SOURCE, ACKS_ONE);
	forget(c);
	pass(c, 2 * TICK_US);
	crash(c, SOURCE);
	pass(c, NOTICED_US);

	assert_reads_new(c, 0);
	cluster_free(c);
}

static void a_session_carries_the_report_that_no_heartbeat_has_delivered(void **state)
{
	struct cluster *c = begin();
	drop(c, SOURCE, ANY, OP_HEARTBEAT, FOR_BOTH);
	drop(c, ANY, SOURCE, OP_HEARTBEAT, FOR_BOTH);
	put(c, SOURCE, ACKS_ONE);
	pass(c, 2 * TICK_US);
	assert_int_equal(in_session(c, SOURCE, OP_PUT, "other", "v", ACKS_ONE), KV_OK);
	crash(c, SOURCE);
	pass(c, NOTICED_US);

	assert_int_equal(get(c, 0), KV_OK);
	assert_string_equal(buf_cstr(&c->value), "new");
	cluster_free(c);
}

static void a_large_batch_needs_no_report_of_its_source(void **state)
{
	for (int writes = 0; writes <= 1; writes++) {
		struct cluster *c = begin();
		batch_size = SESSION_BATCH_LARGE + 1;
		if (writes)
			put(c, SOURCE, ACKS_ONE);
		else
			assert_int_equal(get(c, SOURCE), KV_OK);
		assert_int_equal(session_source_decode(buf_slice(&c->token)).spread, SPREAD_SHARED);
		cluster_free(c);
	}
}

static void a_large_batch_with_one_ack_needs_no_quorum(void **state)
{
	struct cluster *c = begin();
	batch_size = SESSION_BATCH_LARGE + 1;
	keep_writes_on_source(c);
	put(c, SOURCE, ACKS_ONE);
	assert_int_equal(session_source_decode(buf_slice(&c->token)).spread, SPREAD_ALONE);

	drop(c, SOURCE, ANY, OP_READ, FOR_REQUESTS);
	assert_int_equal(in_session(c, SOURCE, OP_GET, "absent", NULL, ACKS_DEFAULT), KV_NOT_FOUND);
	cluster_free(c);
}

static void a_read_waits_until_a_former_replica_has_handed_its_copy_over(void **state)
{
	static const node_id next[REPLICAS] = {0, 1, NEWCOMER};
	struct cluster *c = begin();
	c->hold_moves = true;
	keep_writes_on_source(c);
	put(c, SOURCE, ACKS_ONE);
	forget(c);
	begin_move(c, next);
	give_map_to_all(c);
	join(c, NEWCOMER, clock_of(c, 0));
	end_move(c);
	give_map_to_all(c);
	pass(c, REPORTED_US);
	assert_int_equal(get(c, 0), KV_UNAVAILABLE);

	heal(c);
	pass(c, 2 * REPAIR_MISSED_US);
	lose(c, SOURCE);
	assert_int_equal(get(c, 0), KV_OK);
	assert_string_equal(buf_cstr(&c->value), "new");
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(writes_that_have_reached_a_quorum_are_read_without_their_source),
		cmocka_unit_test(a_majority_write_needs_no_report_of_its_source),
		cmocka_unit_test(a_write_on_one_replica_needs_that_replica),
		cmocka_unit_test(a_value_that_was_read_on_one_replica_needs_that_replica),
		cmocka_unit_test(a_session_that_only_reads_does_without_its_source),
		cmocka_unit_test(a_repeated_read_asks_no_other_replica),
		cmocka_unit_test(a_node_stores_what_it_finds_on_one_other_replica_before_it_shows_it),
		cmocka_unit_test(anti_entropy_ends_a_doubt_and_that_of_a_restart),
		cmocka_unit_test(the_last_node_reads_only_what_has_reached_all_replicas),
		cmocka_unit_test(only_with_a_quorum_is_a_client_told_to_wait_for_a_forgotten_key),
		cmocka_unit_test(a_node_that_stops_reports_on_its_last_copies),
		cmocka_unit_test(a_node_reports_on_its_copies_before_its_next_regular_heartbeat),
		cmocka_unit_test(a_session_carries_the_report_that_no_heartbeat_has_delivered),
		cmocka_unit_test(a_large_batch_needs_no_report_of_its_source),
		cmocka_unit_test(a_large_batch_with_one_ack_needs_no_quorum),
		cmocka_unit_test(a_read_waits_until_a_former_replica_has_handed_its_copy_over),
	};
	return test_run("watermark", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes that wait in a key's turn share a ballot, and replicas delegate a contended key to one of them.
 */
#include "tests/support/test.h"

#include "base/hash.h"
#include "proto/request_flags.h"
#include "replication/op/paxos/combine.h"
#include "replication/peers/peers_limits.h"
#include "replication/replica/memory.h"
#include "tests/unit/replication/core_cluster.h"

enum { HEARD_MAX = 512 };

/** The responses to clients, in their order. */
static struct heard {
	enum kv_status status;
	struct version version;
	char value[24];
} heard[HEARD_MAX];

static void note(const struct cluster *c)
{
	assert_true(c->answers <= HEARD_MAX);
	struct heard *h = &heard[c->answers - 1];
	*h = (struct heard){.status = c->result.status, .version = c->result.version};
	if (c->value.size > 0)
		memcpy(h->value, c->value.data, MIN(c->value.size, sizeof h->value - 1));
}

static struct cluster *settled_cluster(void)
{
	struct cluster *c = cluster_make(3);
	c->on_answer = note;
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	return c;
}

/** An increment by 1 from client NUMBER, which has no lane and has made no eventual write. */
static struct msg_request add_of(hlc_t t0, uint64_t number)
{
	return (struct msg_request){.level = LEVEL_STRONG,
				    .rid = {.client = 100 + number, .seq = 1},
				    .t0 = t0,
				    .after = 1,
				    .delta = 1,
				    .deadline_ms = 5000};
}

static struct msg_request retry_of(hlc_t t0, uint64_t number)
{
	struct msg_request r = add_of(t0, number);
	r.attempt = 1;
	return r;
}

/** Clients 0 to COUNT - 1 wait at node 0, the first for the promises that release_kept delivers. Returns their t0. */
static hlc_t queue_adds(struct cluster *c, uint32_t count)
{
	hlc_t t0 = clock_of(c, 0) - 1;
	keep(c, ANY, 0, OP_PREPARE, FOR_REPLIES);
	for (uint32_t i = 0; i < count; i++)
		ask(c, 0, OP_ADD, "k", NULL, add_of(t0, i));
	heal(c);
	return t0;
}

/** The one response with VALUE. */
static const struct heard *heard_value(const struct cluster *c, const char *value)
{
	const struct heard *found = NULL;
	for (uint32_t i = 0; i < c->answers; i++) {
		if (strcmp(heard[i].value, value) != 0)
			continue;
		assert_null(found);
		found = &heard[i];
	}
	assert_non_null(found);
	return found;
}

static const struct heard *heard_sum(const struct cluster *c, uint32_t sum)
{
	char text[16];
	snprintf(text, sizeof text, "%u", sum);
	return heard_value(c, text);
}

/** The responses are the sums from 1 to COUNT. Their clock readings rise, because a lock uses them as fencing tokens. */
static void assert_counted(const struct cluster *c, uint32_t count)
{
	assert_int_equal(c->answers, count);
	for (uint32_t sum = 1; sum <= count; sum++) {
		assert_int_equal(heard_sum(c, sum)->status, KV_OK);
		assert_true(sum == 1 || heard_sum(c, sum - 1)->version.hlc < heard_sum(c, sum)->version.hlc);
	}
}

static void waiting_increments_take_one_write_and_each_is_found_again(void **state)
{
	struct cluster *c = settled_cluster();
	hlc_t t0 = queue_adds(c, 10);
	uint64_t requests = stats_of(c, 1).replica_requests;
	release_kept(c);
	assert_counted(c, 10);
	assert_int_equal(stats_of(c, 1).replica_requests, requests + 1);
	assert_int_equal(stats_of(c, 0).ballots_combined, 9);
	struct heard first[10];
	for (uint32_t i = 0; i < 10; i++)
		first[i] = *heard_sum(c, i + 1);
	/* The disks alone must know. */
	for (node_id i = 0; i < 3; i++) {
		crash(c, i);
		start_node(c, i, &c->map);
	}
	pass(c, 3 * USEC_PER_SEC);
	for (uint32_t i = 0; i < 10; i++) {
		assert_int_equal(call(c, 1, OP_ADD, "k", NULL, retry_of(t0, i)), KV_OK);
		assert_slice_equal(buf_slice(&c->value), slice_str(first[i].value));
		assert_true(version_equal(c->result.version, first[i].version));
		assert_int_equal(call(c, 2, OP_OUTCOME, "k", NULL, add_of(t0, i)), KV_OK);
		assert_int_equal(c->result.outcome, OUTCOME_COMMITTED);
	}
	assert_reads(c, 2, "k", "10");
	cluster_free(c);
}

static void each_condition_is_judged_on_the_write_before_it(void **state)
{
	struct cluster *c = settled_cluster();
	const struct msg_request if_absent = {.level = LEVEL_STRONG, .has_expected = true};
	queue_adds(c, 2);
	ask(c, 0, OP_CAS, "k", "refused", if_absent);
	ask(c, 0, OP_DEL, "k", NULL, (struct msg_request){.level = LEVEL_STRONG, .fence = 7});
	ask(c, 0, OP_CAS, "k", "a", if_absent);
	ask(c, 0, OP_APPEND, "k", "fenced", (struct msg_request){.level = LEVEL_STRONG, .fence = 6});
	ask(c, 0, OP_APPEND, "k", "bc", strong);
	keep(c, ANY, 0, OP_ACCEPT, FOR_REPLIES);
	release_kept(c);
	assert_int_equal(c->answers, 0); /* not even the failures */
	heal(c);
	release_kept(c);
	assert_int_equal(c->answers, 7);
	assert_int_equal(stats_of(c, 0).ballots_combined, 6);
	assert_int_equal(heard[1].status, KV_CONDITION_FAILED);
	assert_string_equal(heard[1].value, "2");
	assert_true(version_equal(heard[1].version, heard[0].version));
	assert_int_equal(heard[4].status, KV_CONDITION_FAILED);
	assert_string_equal(heard[4].value, "a");
	assert_true(version_equal(heard[4].version, heard[3].version));
	assert_reads(c, 1, "k", "abc");
	assert_true(version_equal(c->result.version, heard_value(c, "3")->version));
	assert_int_equal(on_disk(c, 1, "k").fence, 7);
	cluster_free(c);
}

static void retries_after_the_coordinator_died_count_once(void **state)
{
	for (int arrives = 0; arrives <= 1; arrives++) {
		struct cluster *c = settled_cluster();
		hlc_t t0 = queue_adds(c, 10);
		drop(c, 0, 2, OP_ACCEPT, FOR_REQUESTS);
		drop(c, ANY, ANY, OP_ACCEPT, arrives ? FOR_REPLIES : FOR_REQUESTS);
		release_kept(c);
		crash(c, 0);
		heal(c);
		for (uint32_t i = 10; i > 0; i--)
			assert_int_equal(call(c, (node_id)(1 + i % 2), OP_ADD, "k", NULL, retry_of(t0, i - 1)),
					 KV_OK);
		assert_counted(c, 10);
		assert_string_equal(heard[0].value, arrives ? "10" : "1");
		assert_reads(c, 1, "k", "10");
		cluster_free(c);
	}
}

/** Such a ballot must not turn into one for each of its writes. */
static void one_more_ballot_settles_all_writes_of_a_lost_one(void **state)
{
	for (int arrives = 0; arrives <= 1; arrives++) {
		struct cluster *c = settled_cluster();
		queue_adds(c, 10);
		drop(c, ANY, ANY, OP_ACCEPT, arrives ? FOR_REPLIES : FOR_REQUESTS);
		if (!arrives) { /* the own replica refuses it */
			struct msg m = replica_msg(c, OP_PREPARE, "k");
			m.replica.ballot = (struct version){clock_of(c, 0) + hlc_from_ms(1), 9};
			tell(c, 2, 0, &m);
		}
		release_kept(c);
		heal(c);
		assert_int_equal(c->answers, 0);
		pass(c, USEC_PER_SEC);
		assert_counted(c, 10);
		assert_int_equal(stats_of(c, 0).ballots, 2);
		assert_reads(c, 1, "k", "10");
		cluster_free(c);
	}
}

static void a_write_joins_no_ballot_below_its_clients_eventual_write(void **state)
{
	struct cluster *c = settled_cluster();
	queue_adds(c, 1);
	keep(c, ANY, 0, OP_PREPARE, FOR_REPLIES); /* of the replica that is asked late */
	pass(c, TICK_US);
	heal(c);
	struct msg_request later = add_of(clock_of(c, 0), 1);
	later.after = later.t0 - 1;
	ask(c, 0, OP_ADD, "k", NULL, later);
	release_kept(c);
	assert_counted(c, 2);
	assert_true(heard_sum(c, 2)->version.hlc > later.after);
	cluster_free(c);
}

static void a_late_first_try_does_not_join_its_own_retry(void **state)
{
	struct cluster *c = settled_cluster();
	hlc_t t0 = clock_of(c, 0);
	pass(c, USEC_PER_SEC);
	keep(c, ANY, 0, OP_PREPARE, FOR_REPLIES);
	ask(c, 0, OP_ADD, "k", NULL, retry_of(t0, 0));
	ask(c, 0, OP_ADD, "k", NULL, add_of(t0, 0));
	heal(c);
	release_kept(c);
	assert_int_equal(c->answers, 2);
	assert_string_equal(heard[1].value, "1");
	assert_reads(c, 1, "k", "1");
	cluster_free(c);
}

static void replicas_remember_combined_writes_that_the_lineage_has_dropped(void **state)
{
	struct cluster *c = settled_cluster();
	hlc_t t0 = queue_adds(c, 5 * BALLOT_WRITES_MAX);
	release_kept(c);
	assert_counted(c, 5 * BALLOT_WRITES_MAX);
	assert_int_equal(stats_of(c, 0).ballots_combined, 5 * (BALLOT_WRITES_MAX - 1));
	assert_true(version_less(heard_sum(c, 4)->version, on_disk(c, 1, "k").lin_floor));
	assert_int_equal(call(c, 1, OP_ADD, "k", NULL, retry_of(t0, 3)), KV_OK);
	assert_slice_equal(buf_slice(&c->value), slice_str("4"));
	cluster_free(c);
}

/** While node 0 backs off, node 1 writes so much that the lineage no longer reaches back to node 0's ballot. */
static void a_preempted_ballot_is_decided_after_the_lineage_has_dropped_it(void **state)
{
	for (int adopted = 0; adopted <= 1; adopted++) {
		struct cluster *c = settled_cluster();
		hlc_t t0 = queue_adds(c, 10);
		keep(c, 0, 1, OP_ACCEPT, FOR_REQUESTS);
		keep(c, 0, 2, OP_ACCEPT, FOR_REQUESTS);
		release_kept(c);
		drop(c, 1, adopted ? 2 : 0, OP_PREPARE, FOR_REQUESTS);
		c->mono_us += 100; /* node 1's ballot is the higher one */
		for (uint32_t i = 10; i < 10 + 2 * LIN_MAX; i++)
			ask(c, 1, OP_ADD, "k", NULL, add_of(t0, i));
		pass(c, READ_HEDGE_MIN_US); /* its first PREPARE may be the one that is lost */
		heal(c);
		release_kept(c);
		pass(c, 5 * TICK_US);
		assert_counted(c, 10 + 2 * LIN_MAX);
		assert_int_equal(stats_of(c, 0).ballots, 2);
		cluster_free(c);
	}
}

/** Only node 0 accepts an increment. It then holds a write that it has derived from the sum, and that lands without node 0's replica. */
static void land_on_lone_attempt(struct cluster *c)
{
	drop(c, 0, ANY, OP_ACCEPT, FOR_REQUESTS);
	release_kept(c);
	const struct version base = on_disk(c, 0, "k").org;
	crash(c, 0);
	heal(c);
	pass(c, USEC_PER_SEC);

	struct msg landing = {.opcode = OP_PUT, .id = 1, .epoch = c->map.epoch};
	landing.request = (struct msg_request){.key = slice_str("k"),
					       .value = slice_str("1000"),
					       .value_hash = hash64(slice_str("1000")),
					       .level = LEVEL_EVENTUAL,
					       .acks = ACKS_ANY,
					       .rid = {.client = 99, .seq = 1},
					       .t0 = base.hlc + 1,
					       .has_expected = true,
					       .expected = base,
					       .forwarded = true};
	request_set_was_held(&landing.request, true);
	tell(c, 0, 1, &landing);
	run(c);
	assert_reads(c, 1, "k", "1000");
}

static void a_retry_stays_in_doubt_after_the_lineage_has_lost_a_derived_write(void **state)
{
	for (int is_overwritten = 0; is_overwritten <= 1; is_overwritten++) {
		struct cluster *c = settled_cluster();
		hlc_t t0 = queue_adds(c, 1);
		land_on_lone_attempt(c);

		for (uint32_t i = 1; i <= (is_overwritten ? 0 : 2 * LIN_MAX); i++)
			ask(c, 1, OP_ADD, "k", NULL, add_of(clock_of(c, 1), i));
		if (is_overwritten)
			ask(c, 1, OP_PUT, "k", "1256", (struct msg_request){.level = LEVEL_STRONG});
		pass(c, 5 * TICK_US);

		ask(c, 1, OP_ADD, "k", NULL, retry_of(t0, 0));
		pass(c, 6 * USEC_PER_SEC);
		assert_true(c->result.in_doubt);
		assert_reads(c, 1, "k", "1256");

		/* A request that began after the base is not affected. */
		assert_int_equal(call(c, 1, OP_ADD, "k", NULL, retry_of(t0 + hlc_from_ms(500), 300)), KV_OK);
		cluster_free(c);
	}
}

static bool has_no_room(void *host, enum core_use use, size_t size) { return use == USE_STORE; }

static bool has_only_reserves(void *host, enum core_use use, size_t size) { return use != USE_CLIENT; }

static void an_update_passes_the_queue_for_memory_unless_it_returns_the_value(void **state)
{
	static char large[4 * MEMORY_TRIFLE_SIZE];
	const struct msg_request swap = {.level = LEVEL_STRONG, .update = {.action = UPDATE_SET, .want_old = true}};
	struct cluster *c = settled_cluster();
	memset(large, 'v', sizeof large - 2);
	assert_int_equal(call(c, 0, OP_PUT, "k", large, strong), KV_OK);

	c->nodes[1].core->config.has_room = has_only_reserves;
	assert_int_equal(call(c, 1, OP_GET, "k", NULL, strong), KV_OVERLOADED);
	assert_int_equal(call(c, 1, OP_UPDATE, "k", "w", swap), KV_OVERLOADED);
	assert_int_equal(call(c, 1, OP_APPEND, "k", "v", strong), KV_OK);

	large[sizeof large - 2] = 'v';
	assert_reads(c, 0, "k", large);
	cluster_free(c);
}

static void a_retry_waits_for_memory_and_then_finds_its_first_try(void **state)
{
	static char large[4 * MEMORY_TRIFLE_SIZE];
	struct cluster *c = settled_cluster();
	memset(large, 'v', sizeof large - 2);
	assert_int_equal(call(c, 0, OP_PUT, "k", large, (struct msg_request){.level = LEVEL_STRONG}), KV_OK);

	struct msg_request append = {
		.level = LEVEL_STRONG, .rid = {.client = 100, .seq = 1}, .t0 = clock_of(c, 0), .after = 1};
	assert_int_equal(call(c, 0, OP_APPEND, "k", "v", append), KV_OK);
	pass(c, USEC_PER_SEC);

	c->nodes[1].core->config.has_room = has_no_room;
	append.attempt = 1;
	assert_int_equal(call(c, 1, OP_APPEND, "k", "v", append), KV_OVERLOADED);
	assert_int_equal(result_lacked_size(&c->result), sizeof large - 1);

	append.local.room = sizeof large;
	assert_int_equal(call(c, 1, OP_APPEND, "k", "v", append), KV_OK);
	large[sizeof large - 2] = 'v';
	assert_reads(c, 0, "k", large);
	cluster_free(c);
}

static void a_write_at_a_far_offset_asks_for_the_memory_of_its_result(void **state)
{
	struct cluster *c = settled_cluster();
	struct msg_request splice = {.level = LEVEL_STRONG,
				     .update = {.action = UPDATE_SPLICE, .offset = 4 * MEMORY_TRIFLE_SIZE}};

	c->nodes[0].core->config.has_room = has_only_reserves;
	assert_int_equal(call(c, 0, OP_UPDATE, "k", "v", splice), KV_OVERLOADED);
	assert_int_equal(result_lacked_size(&c->result), splice.update.offset + 1);
	assert_int_equal(call(c, 1, OP_GET, "k", NULL, (struct msg_request){.level = LEVEL_STRONG}), KV_NOT_FOUND);

	splice.local.room = splice.update.offset + 1;
	assert_int_equal(call(c, 0, OP_UPDATE, "k", "v", splice), KV_OK);
	cluster_free(c);
}

static void a_write_at_a_far_offset_joins_a_ballot_only_if_there_is_memory(void **state)
{
	for (int has_room = 0; has_room <= 1; has_room++) {
		struct cluster *c = settled_cluster();
		if (!has_room)
			c->nodes[0].core->config.has_room = has_no_room;

		struct msg_request splice = add_of(queue_adds(c, 1), 1);
		splice.delta = 0;
		splice.update.action = UPDATE_SPLICE;
		splice.update.offset = 4 * MEMORY_TRIFLE_SIZE;
		ask(c, 0, OP_UPDATE, "k", "v", splice);
		release_kept(c);

		assert_int_equal(c->answers, 2);
		assert_non_null(heard_sum(c, 1));
		assert_int_equal(c->result.status, has_room ? KV_OK : KV_OVERLOADED);
		assert_int_equal(stats_of(c, 0).ballots_combined, has_room);
		cluster_free(c);
	}
}

/** Write INDEX of one chain, which extends the value by several trifles. */
static struct msg_request chained_splice(hlc_t t0, uint32_t index)
{
	struct msg_request r = add_of(t0, index);
	r.delta = 0;
	r.chain = (struct msg_chain){.id = 7, .index = index};
	r.update.action = UPDATE_SPLICE;
	r.update.offset = index * 4 * MEMORY_TRIFLE_SIZE;
	return r;
}

static void a_chained_write_that_has_waited_for_memory_keeps_its_place(void **state)
{
	struct cluster *c = settled_cluster();
	hlc_t t0 = clock_of(c, 0) - 1;
	c->nodes[0].core->config.has_room = has_no_room;

	for (uint32_t index = 1; index <= 2; index++) {
		struct msg_request splice = chained_splice(t0, index);
		assert_int_equal(call(c, 0, OP_UPDATE, "k", "v", splice), KV_OVERLOADED);
		splice.local.room = splice.update.offset + 1;
		assert_int_equal(call(c, 0, OP_UPDATE, "k", "v", chained_splice(t0, index + 1)), KV_CONFLICT);

		assert_int_equal(call(c, 0, OP_UPDATE, "k", "v", splice), KV_OK);
		assert_int_equal(call(c, 0, OP_UPDATE, "k", "v", splice), KV_CONFLICT);
	}
	cluster_free(c);
}

/** The replica missed what lies between versions 20 and 40, and the lineage of 40 does not tell. */
static void a_search_ends_at_a_gap_between_copies(void **state)
{
	struct memories m = {0};
	struct lineage first = {.ver = {10, 1}}, second = {.ver = {40, 1}};
	const struct record records[] = {{.ver = {20, 1}, .lin = &first, .lin_count = 1},
					 {.ver = {40, 1}, .lin_floor = {30, 1}},
					 {.ver = {50, 1}, .lin = &second, .lin_count = 1, .lin_floor = {35, 1}}};
	memories_add(&m, &records[0], &records[1], 0);
	memories_add(&m, &records[1], &records[2], 0);
	struct carrier carriers[CARRIERS_MAX];
	struct found found = {.out = carriers};
	memories_find(&m, &records[2], &(struct sought){.rid = {1, 1}, .search = true}, &found);
	assert_int_equal(found.searched.hlc, 30);
	memories_release(&m);
}

/** The blind write 15 lost to 20, which this replica never stored. Only the lineage of 30 names that. */
static void a_lost_collision_leaves_no_gap(void **state)
{
	struct memories m = {0};
	struct lineage winner = {.ver = {20, 2}}, built = {.ver = {30, 1}};
	const struct record records[] = {{.ver = {15, 1}},
					 {.ver = {30, 1}, .lin = &winner, .lin_count = 1},
					 {.ver = {40, 1}, .lin = &built, .lin_count = 1, .lin_floor = {20, 2}}};
	memories_add(&m, &records[0], &records[1], 0);
	memories_add(&m, &records[1], &records[2], 0);

	assert_true(version_is_none(memories_gap(&m, &records[2], &(struct sought){0}, &(struct found){0})));
	memories_release(&m);
}

/** The ballots 30 and 40 were both built on 20, unless this replica has missed a write at 25. */
static void a_lost_ballot_leaves_a_gap_only_below_an_unknown_base(void **state)
{
	for (hlc_t base = 20; base <= 25; base += 5) {
		struct memories m = {0};
		const struct record records[] = {{.ver = {20, 1}},
						 {.ver = {30, 1}, .lin_floor = {20, 1}},
						 {.ver = {40, 2}, .lin_floor = {base, 1}}};
		memories_add(&m, &records[0], &records[1], 0);
		memories_add(&m, &records[1], &records[2], 0);

		assert_int_equal(memories_gap(&m, &records[2], &(struct sought){0}, &(struct found){0}).hlc,
				 base == 20 ? 0 : base);
		memories_release(&m);
	}
}

/** The present record descends from 30, 20 and 10. This replica has stored 10, and refuses 30 and then 20. */
static void refused_ancestors_close_a_gap_unless_one_is_sought(void **state)
{
	const struct record present = {.ver = {50, 1}, .lin_floor = {30, 1}};
	const struct sought other = {.rid = {99, 1}};
	struct memories m = {0};
	memories_add(&m, &(struct record){.ver = {10, 1}}, &present, 0);

	for (hlc_t ver = 30; ver > 10; ver -= 10) {
		assert_int_equal(memories_gap(&m, &present, &other, &(struct found){0}).hlc, ver);
		struct lineage base = {.ver = {ver - 10, 1}};
		memories_add_refused(
			&m, &(struct record){.ver = {ver, 1}, .rid = {ver, 1}, .lin = &base, .lin_count = 1});
	}

	assert_true(version_is_none(memories_gap(&m, &present, &other, &(struct found){0})));
	assert_int_equal(memories_gap(&m, &present, &(struct sought){.rid = {20, 1}}, &(struct found){0}).hlc, 20);
	assert_int_equal(memories_gap(&m, &present, &(struct sought){.rid = {30, 1}}, &(struct found){0}).hlc, 30);
	memories_release(&m);
}

/** The present record descends from 30, 20 and 10. This replica has stored only 15, which came to nothing, as did 25. */
static void a_search_follows_refused_ancestors_and_no_other_records(void **state)
{
	static const struct {
		hlc_t ver, base;
		bool is_ancestor;
	} refused[] = {{30, 20, true}, {20, 10, true}, {25, 20, false}};
	const struct record present = {.ver = {50, 1}, .lin_floor = {30, 1}};
	struct memories m = {0};
	memories_add(&m, &(struct record){.ver = {15, 1}}, &present, 0);
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		struct lineage base = {.ver = {refused[i].base, 1}};
		memories_add_refused(
			&m, &(struct record){
				    .ver = {refused[i].ver, 1}, .rid = {i + 1, 1}, .lin = &base, .lin_count = 1});
	}

	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		struct carrier carriers[CARRIERS_MAX];
		struct found found = {.out = carriers};
		memories_find(&m, &present, &(struct sought){.rid = {i + 1, 1}, .search = true}, &found);
		assert_int_equal(found.count, refused[i].is_ancestor);
		assert_int_equal(found.searched.hlc, refused[i].is_ancestor ? 0 : 10);
		assert_true(found.count == 0 || version_equal(carriers[0].copy, present.ver));
	}

	memories_forget(&m);
	assert_int_equal(m.bytes, 0);
}

/** A replica of the key that is not the first, after a ballot of it was preempted. The key is 3 then. */
static node_id preempted_node(struct cluster *c, node_id *ret_first)
{
	const node_id *row = &c->rows[(size_t)data_key("k").partition * REPLICAS];
	assert_int_equal(call(c, row[1], OP_ADD, "k", NULL, add_of(clock_of(c, 0), 1)), KV_OK);
	keep(c, row[1], ANY, OP_ACCEPT, FOR_REQUESTS);
	ask(c, row[1], OP_ADD, "k", NULL, add_of(clock_of(c, 0), 2));
	assert_int_equal(call(c, row[0], OP_ADD, "k", NULL, add_of(clock_of(c, 0), 3)), KV_OK);
	heal(c);
	release_kept(c);
	pass(c, 5 * TICK_US);
	assert_counted(c, 3);
	assert_int_equal(stats_of(c, row[1]).ops_forwarded, 0);
	*ret_first = row[0];
	return row[1];
}

static void a_preempted_replica_delegates_while_the_key_is_busy(void **state)
{
	struct cluster *c = settled_cluster();
	node_id first, node = preempted_node(c, &first);
	for (uint32_t i = 4; i < 8; i++) {
		assert_int_equal(call(c, node, OP_ADD, "k", NULL, add_of(clock_of(c, 0), i)), KV_OK);
		pass(c, PROMISE_AGE_US / 2);
	}
	pass(c, PROMISE_AGE_US);
	assert_int_equal(call(c, node, OP_ADD, "k", NULL, add_of(clock_of(c, 0), 8)), KV_OK);
	assert_counted(c, 8);
	assert_int_equal(stats_of(c, node).ops_forwarded, 4);
	cluster_free(c);
}

static void a_delegated_write_without_a_response_is_taken_back_and_counts_once(void **state)
{
	for (int arrives = 0; arrives <= 1; arrives++) {
		struct cluster *c = settled_cluster();
		node_id first, node = preempted_node(c, &first);
		drop(c, ANY, ANY, OP_ADD, arrives ? FOR_REPLIES : FOR_REQUESTS);
		ask(c, node, OP_ADD, "k", NULL, add_of(clock_of(c, 0), 4));
		crash(c, first);
		pass(c, USEC_PER_SEC);
		assert_int_equal(stats_of(c, node).ops_forwarded, 1);
		assert_counted(c, 4);
		assert_reads(c, node, "k", "4");
		cluster_free(c);
	}
}

static void a_write_that_was_taken_back_is_not_refused_for_memory(void **state)
{
	static char large[4 * MEMORY_TRIFLE_SIZE];
	struct cluster *c = settled_cluster();
	node_id first, node = preempted_node(c, &first);
	memset(large, 'v', sizeof large - 1);

	struct msg_request append = add_of(clock_of(c, 0), 4);
	append.delta = 0;
	drop(c, ANY, ANY, OP_APPEND, FOR_REPLIES);
	ask(c, node, OP_APPEND, "k", large, append);
	c->nodes[node].core->config.has_room = has_no_room;
	crash(c, first);
	pass(c, USEC_PER_SEC);

	assert_int_equal(stats_of(c, node).ops_forwarded, 1);
	assert_int_equal(c->answers, 4);
	assert_int_equal(c->result.status, KV_OK);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(waiting_increments_take_one_write_and_each_is_found_again),
		cmocka_unit_test(each_condition_is_judged_on_the_write_before_it),
		cmocka_unit_test(retries_after_the_coordinator_died_count_once),
		cmocka_unit_test(one_more_ballot_settles_all_writes_of_a_lost_one),
		cmocka_unit_test(a_write_joins_no_ballot_below_its_clients_eventual_write),
		cmocka_unit_test(a_late_first_try_does_not_join_its_own_retry),
		cmocka_unit_test(replicas_remember_combined_writes_that_the_lineage_has_dropped),
		cmocka_unit_test(a_preempted_ballot_is_decided_after_the_lineage_has_dropped_it),
		cmocka_unit_test(a_lost_collision_leaves_no_gap),
		cmocka_unit_test(a_lost_ballot_leaves_a_gap_only_below_an_unknown_base),
		cmocka_unit_test(refused_ancestors_close_a_gap_unless_one_is_sought),
		cmocka_unit_test(a_search_follows_refused_ancestors_and_no_other_records),
		cmocka_unit_test(a_retry_stays_in_doubt_after_the_lineage_has_lost_a_derived_write),
		cmocka_unit_test(an_update_passes_the_queue_for_memory_unless_it_returns_the_value),
		cmocka_unit_test(a_retry_waits_for_memory_and_then_finds_its_first_try),
		cmocka_unit_test(a_write_that_was_taken_back_is_not_refused_for_memory),
		cmocka_unit_test(a_write_at_a_far_offset_asks_for_the_memory_of_its_result),
		cmocka_unit_test(a_write_at_a_far_offset_joins_a_ballot_only_if_there_is_memory),
		cmocka_unit_test(a_chained_write_that_has_waited_for_memory_keeps_its_place),
		cmocka_unit_test(a_search_ends_at_a_gap_between_copies),
		cmocka_unit_test(a_preempted_replica_delegates_while_the_key_is_busy),
		cmocka_unit_test(a_delegated_write_without_a_response_is_taken_back_and_counts_once),
	};
	return test_run("combine", tests);
}

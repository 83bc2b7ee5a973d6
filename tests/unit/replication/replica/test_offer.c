/* SPDX-License-Identifier: Apache-2.0 */
/* Offers between three whole cores that have no record cache. Node 0 coordinates. */
#include "tests/support/test.h"

#include "replication/peers/detector.h"
#include "replication/replica/offer.h"
#include "replication/tree/digest.h"
#include "replication/tree/tree.h"
#include "tests/unit/replication/core_cluster.h"

#define KEY          "{leaf}key"
#define NEIGHBOUR    "{leaf}neighbour"
#define SUM(c, name) (stats_of(c, 0).name + stats_of(c, 1).name + stats_of(c, 2).name)

static uint64_t digest_at(const struct cluster *c, node_id i)
{
	return digest_of_leaf(c->nodes[i].core, data_key(KEY).partition, data_key(KEY).leaf);
}

/** Lets all keys leave the memory. */
static void cool(struct cluster *c)
{
	for (node_id i = 0; i < REPLICAS; i++)
		slots_sweep(c->nodes[i].core->slots, c->mono_us, /* count_max= */ 0);
	pass(c, USEC_PER_MSEC);
}

static void build_digests(struct cluster *c)
{
	pass(c, 3 * USEC_PER_SEC);
	const struct msg read = replica_msg(c, OP_READ, "{leaf}absent");
	for (node_id i = 0; i < REPLICAS; i++)
		tell(c, (node_id)((i + 1) % REPLICAS), i, &read);
	run(c);
	cool(c);
}

static struct cluster *cluster_with_key(uint64_t digest_key)
{
	struct cluster *c = cluster_make(REPLICAS);
	c->digest_key = digest_key;
	for (node_id i = 0; i < REPLICAS; i++)
		start_node(c, i, &c->map);
	build_digests(c);
	assert_int_equal(call(c, 0, OP_PUT, KEY, "old", strong), KV_OK);
	cool(c);
	assert_true(digest_at(c, 0) != 0 && digest_at(c, 0) == digest_at(c, 1) &&
		    digest_at(c, 0) == digest_at(c, 2));
	return c;
}

static struct cluster *new_cluster(void) { return cluster_with_key(1); }

static void restart(struct cluster *c, node_id i)
{
	crash(c, i);
	start_node(c, i, &c->map);
	build_digests(c);
}

/** The disk reads of all nodes for a request. Of several tries the least, because a sample costs one more. */
static uint64_t reads_of(struct cluster *c, uint16_t opcode, const char *key, struct msg_request how)
{
	uint64_t least = UINT64_MAX;
	for (int i = 0; i < 3; i++) {
		uint64_t before = SUM(c, disk_reads);
		enum kv_status status = call(c, 0, opcode, key, opcode == OP_PUT ? "put" : NULL, how);
		assert_true(status == KV_OK || status == KV_NOT_FOUND);
		least = MIN(least, SUM(c, disk_reads) - before);
		cool(c);
	}
	return least;
}

static struct record fresh_record(const struct cluster *c, const char *value)
{
	return whole_record((struct version){clock_of(c, 0), 7}, value);
}

static void push(struct cluster *c, node_id to, const char *key, struct record rec)
{
	struct msg m = replica_msg(c, OP_PUSH, key);
	m.replica.record = rec;
	tell(c, (node_id)((to + 1) % REPLICAS), to, &m);
	run(c);
}

/** Changes node I's disk without its core or its tree knowing. */
static void plant(struct cluster *c, node_id i, struct record rec)
{
	struct blob *bytes = record_encode(&rec);
	row_put(&c->nodes[i], &(struct disk_put){.key = data_key(KEY), .value = blob_slice(bytes)});
	blob_unref(bytes);
}

static void quorum_requests_read_one_disk(void **state)
{
	struct cluster *c = new_cluster();
	assert_int_equal(reads_of(c, OP_GET, KEY, strong), 1);
	assert_int_equal(reads_of(c, OP_GET, NEIGHBOUR, strong), 1);
	assert_int_equal(reads_of(c, OP_PUT, KEY, strong), 1);
	assert_reads(c, 2, KEY, "put");
	assert_int_equal(reads_of(c, OP_PUT, NEIGHBOUR, (struct msg_request){0}), 1);
	assert_int_equal(reads_of(c, OP_DEL, KEY, strong), 1);
	assert_reads(c, 1, KEY, NULL);
	assert_true(stats_of(c, 1).offers_taken > 0);
	cluster_free(c);
}

static void a_coordinator_that_missed_a_write_is_outvoted(void **state)
{
	struct cluster *c = new_cluster();
	struct record rec = fresh_record(c, "new");
	push(c, 1, KEY, rec);
	push(c, 2, KEY, rec);
	cool(c);
	assert_reads(c, 0, KEY, "new");
	assert_true(SUM(c, offers_missed) > 0);
	cluster_free(c);
}

/* As after the loss of a journal's last rows, or after writes that were chosen to cancel in the Merkle hash. */
static void equal_merkle_leaves_over_different_records_confirm_nothing(void **state)
{
	struct cluster *c = new_cluster();
	pass(c, 2 * USEC_PER_SEC); /* the trees are saved */
	struct record rec = fresh_record(c, "new");
	for (node_id i = 1; i < REPLICAS; i++) {
		plant(c, i, rec);
		restart(c, i);
	}

	const struct disk_key key = data_key(KEY);
	assert_memory_equal(&tree_leaves(c->nodes[0].core, key.partition)[key.leaf],
			    &tree_leaves(c->nodes[1].core, key.partition)[key.leaf], sizeof(struct tree_leaf));
	assert_reads(c, 0, KEY, "new");
	cluster_free(c);
}

static void a_digest_depends_on_a_secret_that_outlives_each_node(void **state)
{
	struct cluster *c = cluster_with_key(1), *other = cluster_with_key(100);
	uint64_t digest = digest_at(c, 0);
	assert_true(version_equal(on_disk(c, 0, KEY).ver, on_disk(other, 0, KEY).ver));
	assert_true(digest != digest_at(other, 0));

	for (node_id i = 0; i < REPLICAS; i++) {
		restart(c, i);
		assert_true(digest_at(c, i) == digest);
	}
	cluster_free(other);
	cluster_free(c);
}

static void copies_of_one_version_that_differ_have_different_digests(void **state)
{
	enum { SAME, WEAK, FENCE, VALUE, EXPIRY, WAYS };
	struct cluster *c = new_cluster();
	for (int way = SAME; way < WAYS; way++) {
		struct record rec = fresh_record(c, "one");
		rec.fence = 5;
		rec.expires_ms = UINT64_C(1) << 42;
		plant(c, 0, rec);

		rec.weak = way == WEAK;
		rec.fence += way == FENCE ? 1 : 0;
		rec.value_hash += way == VALUE ? 1 : 0;
		rec.expires_ms += way == EXPIRY ? 1 : 0;
		plant(c, 1, rec);

		restart(c, 0);
		restart(c, 1);
		assert_int_equal(digest_at(c, 0) == digest_at(c, 1), way == SAME);
	}
	cluster_free(c);
}

static void a_build_counts_the_writes_beside_it(void **state)
{
	struct cluster *c = new_cluster();
	crash(c, 1);
	start_node(c, 1, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	assert_true(digest_at(c, 1) == 0);

	/* A promise keeps the key in memory, a read begins the build, and the write comes before the first page. */
	struct msg prepare = replica_msg(c, OP_PREPARE, KEY);
	struct record rec = fresh_record(c, "new");
	prepare.replica.ballot = rec.ver;
	tell(c, 1, 1, &prepare);
	run(c);
	c->nodes[1].hold_reads = c->nodes[1].hold_writes = true;
	const struct msg read = replica_msg(c, OP_READ, NEIGHBOUR);
	tell(c, 0, 1, &read);
	struct msg write = replica_msg(c, OP_PUSH, KEY);
	write.replica.record = rec;
	tell(c, 0, 1, &write);
	assert_true(digest_at(c, 1) == 0);

	c->nodes[1].hold_reads = false;
	push(c, 0, KEY, rec);
	assert_true(digest_at(c, 1) == digest_at(c, 0));
	cluster_free(c);
}

static void digests_that_followed_many_writes_equal_those_that_are_built(void **state)
{
	enum { KEYS = 300, WRITES = 1500 };
	struct cluster *c = new_cluster();
	struct rng rng;
	rng_init(&rng, 1);
	for (int round = 0; round < 2; round++) {
		if (round == 1)
			restart(c, 1);

		/* Short and long keys, some of which share a leaf. */
		for (int i = 0; i < WRITES; i++) {
			char key[128];
			int number = (int)rng_below(&rng, KEYS);
			snprintf(key, sizeof key, "{%d}%0*d", number / 2, number % 90, number);
			bool deletes = rng_below(&rng, 4) == 0;
			assert_int_equal(call(c, 0, deletes ? OP_DEL : OP_PUT, key, deletes ? NULL : key, strong),
					 KV_OK);
			if (i % 100 == 0)
				cool(c);
		}
	}

	assert_int_equal(SUM(c, digests_ready), REPLICAS * PARTITIONS);
	for (uint16_t p = 0; p < PARTITIONS; p++) {
		for (uint16_t leaf = 0; leaf < LEAVES_PER_PARTITION; leaf++)
			assert_true(digest_of_leaf(c->nodes[0].core, p, leaf) ==
				    digest_of_leaf(c->nodes[1].core, p, leaf));
	}
	cluster_free(c);
}

static void a_replica_confirms_only_what_is_durable(void **state)
{
	struct cluster *c = new_cluster();
	struct record rec = fresh_record(c, "new");
	c->nodes[1].hold_writes = c->nodes[2].hold_writes = true;
	for (node_id i = 0; i < REPLICAS; i++)
		push(c, i, KEY, rec);
	cool(c);
	assert_true(digest_at(c, 0) == digest_at(c, 1));

	uint32_t answers = c->answers;
	ask(c, 0, OP_GET, KEY, NULL, strong);
	assert_int_equal(c->answers, answers);
	c->nodes[1].hold_writes = c->nodes[2].hold_writes = false;
	run(c);
	assert_int_equal(c->answers, answers + 1);
	cluster_free(c);
}

static void a_malformed_head_is_ignored(void **state)
{
	struct cluster *c = new_cluster();
	const struct record stored = on_disk(c, 0, KEY), other = fresh_record(c, "xyz");
	struct blob *bytes = record_encode(&other);
	struct msg m = replica_msg(c, OP_READ, KEY);
	m.replica.offer = (struct msg_offer){.digest = digest_at(c, 0),
					     .head = slice_of(bytes->data, RECORD_HEADER_SIZE),
					     .value_size = UINT32_MAX};
	assert_true(version_equal(answer_at(c, 2, 0, &m).answer.record.ver, stored.ver));

	m.replica.offer.value_size = other.value_size;
	for (size_t size = 1; size <= bytes->size; size++) {
		m.replica.offer.head.size = size;
		if (size != RECORD_HEADER_SIZE)
			assert_true(version_equal(answer_at(c, 2, 0, &m).answer.record.ver, stored.ver));
	}

	/* The format, the flags, the length of the lineage, and the type. */
	m.replica.offer.head.size = RECORD_HEADER_SIZE;
	for (size_t i = 0; i < 4; i++) {
		bytes->data[i] ^= 0xFF;
		assert_true(version_equal(answer_at(c, 2, 0, &m).answer.record.ver, stored.ver));
		bytes->data[i] ^= 0xFF;
	}
	blob_unref(bytes);
	cluster_free(c);
}

static void a_store_that_loses_a_write_is_found_and_ends_all_offers(void **state)
{
	struct cluster *c = new_cluster();
	const struct record old = on_disk(c, 0, KEY);
	assert_int_equal(call(c, 0, OP_PUT, KEY, "new", strong), KV_OK);
	cool(c);
	plant(c, 0, old);
	for (uint32_t i = 0; i < 20 * OFFER_CHECK_ONE_IN && SUM(c, offers_wrong) == 0; i++)
		assert_int_equal(call(c, 0, OP_GET, KEY, NULL, strong), KV_OK);
	assert_true(SUM(c, offers_wrong) > 0);

	build_digests(c);
	assert_int_equal(SUM(c, digests_ready), 0);
	assert_reads(c, 0, KEY, "new");

	restart(c, 1);
	restart(c, 2);
	assert_int_equal(reads_of(c, OP_GET, KEY, strong), 1);
	cluster_free(c);
}

static void a_node_with_the_setting_off_reads_its_disk(void **state)
{
	struct cluster *c = new_cluster();
	node_core_set_one_read(c->nodes[0].core, false);
	build_digests(c);
	assert_int_equal(reads_of(c, OP_GET, KEY, strong), 2);
	assert_int_equal(call(c, 1, OP_PUT, KEY, "new", strong), KV_OK);
	assert_int_equal(stats_of(c, 0).offers_taken, 0);

	node_core_set_one_read(c->nodes[0].core, true);
	build_digests(c);
	assert_int_equal(reads_of(c, OP_GET, KEY, strong), 1);
	cluster_free(c);
}

static void a_hung_disk_delays_one_write_briefly_and_no_other(void **state)
{
	struct cluster *c = new_cluster();
	uint32_t answers = c->answers;
	c->nodes[0].hold_reads = true;
	ask(c, 0, OP_PUT, KEY, "new", strong);
	pass(c, READ_HEDGE_MIN_US);
	assert_int_equal(c->answers, answers + 1);

	ask(c, 0, OP_PUT, NEIGHBOUR, "new", strong);
	assert_int_equal(c->answers, answers + 2);
	assert_int_equal(c->result.status, KV_OK);
	cluster_free(c);
}

/** Puts KEY while node 0 takes a millisecond to read. True if the answer has waited for that. */
static bool put_waits(struct cluster *c)
{
	uint32_t answers = c->answers;
	c->nodes[0].hold_reads = true;
	ask(c, 0, OP_PUT, KEY, "new", strong);
	bool waits = c->answers == answers;
	pass(c, USEC_PER_MSEC);
	c->nodes[0].hold_reads = false;
	run(c);
	cool(c);
	return waits;
}

static void faster_replicas_do_not_wait_for_a_slow_disk(void **state)
{
	struct cluster *c = new_cluster();
	assert_true(put_waits(c));
	pass(c, USEC_PER_SEC);
	assert_false(put_waits(c));
	cluster_free(c);
}

static void the_wait_does_not_count_as_the_time_of_a_replica(void **state)
{
	struct cluster *c = new_cluster();
	assert_true(put_waits(c));
	assert_int_equal(c->nodes[0].core->detector->peers[1].took[REPLICA_WRITE].us, 0);
	cluster_free(c);
}

static void requests_stop_waiting_while_their_leaf_keeps_differing(void **state)
{
	enum { GETS = 200 };
	struct cluster *c = new_cluster();
	struct record rec = fresh_record(c, "new");
	push(c, 0, NEIGHBOUR, rec);
	for (int i = 0; i < GETS; i++)
		assert_reads(c, 0, KEY, "old");
	assert_in_range(SUM(c, offers_missed), 1, GETS / 4);

	push(c, 1, NEIGHBOUR, rec);
	push(c, 2, NEIGHBOUR, rec);
	for (int i = 0; i < GETS; i++)
		assert_reads(c, 0, KEY, "old");
	assert_int_equal(reads_of(c, OP_GET, KEY, strong), 1);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(quorum_requests_read_one_disk),
		cmocka_unit_test(a_coordinator_that_missed_a_write_is_outvoted),
		cmocka_unit_test(equal_merkle_leaves_over_different_records_confirm_nothing),
		cmocka_unit_test(a_digest_depends_on_a_secret_that_outlives_each_node),
		cmocka_unit_test(copies_of_one_version_that_differ_have_different_digests),
		cmocka_unit_test(a_build_counts_the_writes_beside_it),
		cmocka_unit_test(digests_that_followed_many_writes_equal_those_that_are_built),
		cmocka_unit_test(a_replica_confirms_only_what_is_durable),
		cmocka_unit_test(a_malformed_head_is_ignored),
		cmocka_unit_test(a_store_that_loses_a_write_is_found_and_ends_all_offers),
		cmocka_unit_test(a_node_with_the_setting_off_reads_its_disk),
		cmocka_unit_test(a_hung_disk_delays_one_write_briefly_and_no_other),
		cmocka_unit_test(faster_replicas_do_not_wait_for_a_slow_disk),
		cmocka_unit_test(the_wait_does_not_count_as_the_time_of_a_replica),
		cmocka_unit_test(requests_stop_waiting_while_their_leaf_keeps_differing),
	};
	return test_run("offer", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Eventual writes that are answered before they are on any disk, and who may hear of them.
 */
#include "tests/support/test.h"

#include "replication/replica/replica_limits.h"
#include "tests/unit/replication/core_cluster.h"

#define NO_SYNC(...) ((struct msg_request){.level = LEVEL_EVENTUAL, .no_sync = true, __VA_ARGS__})

static void hold_disks(struct cluster *c, bool hold)
{
	for (node_id i = 0; i < c->node_count; i++)
		c->nodes[i].hold_writes = hold;
}

static void a_put_without_sync_is_answered_before_it_is_on_a_disk(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	hold_disks(c, true);
	ask(c, 0, OP_PUT, "k", "v", NO_SYNC(.acks = ACKS_ALL, .receipt_wanted = true));
	assert_int_equal(c->answers, 1);
	assert_int_equal(c->result.status, KV_OK);
	assert_true(c->result.receipt->no_sync);
	assert_int_equal(c->result.receipt->acks, 3);
	for (node_id i = 0; i < 3; i++) {
		assert_true(version_is_none(on_disk(c, i, "k").ver));
		assert_int_equal(c->nodes[i].hurries, 0);
	}
	hold_disks(c, false);
	run(c);
	for (node_id i = 0; i < 3; i++)
		assert_slice_equal(on_disk(c, i, "k").value, slice_str("v"));
	assert_int_equal(call(c, 0, OP_PUT, "k", "w", (struct msg_request){.receipt_wanted = true}), KV_OK);
	assert_false(c->result.receipt->no_sync);
	cluster_free(c);
}

static void only_who_asks_for_no_sync_is_told_before_it(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	c->nodes[0].hold_writes = true;
	struct msg push = replica_msg(c, OP_PUSH, "k"), read = replica_msg(c, OP_READ, "k");
	push.replica.record = whole_record((struct version){clock_of(c, 0), 1}, "early");
	push.replica.no_sync = read.replica.no_sync = true;
	assert_int_equal(answer_to(c, &push), ANSWER_STORED);
	assert_int_equal(answer_to(c, &push), ANSWER_OLD);
	assert_int_equal(answer_to(c, &read), ANSWER_RECORD);
	assert_int_equal(c->nodes[0].hurries, 0);

	push.replica.no_sync = read.replica.no_sync = false;
	struct msg prepare = replica_msg(c, OP_PREPARE, "k");
	prepare.replica.ballot = (struct version){clock_of(c, 0), 2};
	prepare.replica.no_sync = true; /* means nothing there */
	assert_int_equal(answer_to(c, &read), 0);
	assert_int_equal(c->nodes[0].hurries, 1);
	assert_int_equal(answer_to(c, &push), 0);
	assert_int_equal(answer_to(c, &prepare), 0);
	assert_int_equal(c->nodes[0].hurries, 1); /* the disk knows */
	keep(c, 0, 2, ANY, FOR_REPLIES);
	c->nodes[0].hold_writes = false;
	run(c);
	assert_int_equal(kept_count(c), 3);
	cluster_free(c);
}

static void a_strong_get_waits_for_the_disks_and_an_eventual_one_does_not(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	hold_disks(c, true);
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", NO_SYNC()), KV_OK);
	assert_int_equal(call(c, 0, OP_GET, "k", NULL, (struct msg_request){0}), KV_OK);
	assert_slice_equal(buf_slice(&c->value), slice_str("v"));
	uint32_t answers = c->answers;
	ask(c, 0, OP_GET, "k", NULL, strong);
	/* What a session or a receipt tells of must stay as well. */
	ask(c, 0, OP_GET, "k", NULL, (struct msg_request){.level = LEVEL_SESSION});
	ask(c, 0, OP_GET, "k", NULL, (struct msg_request){.receipt_wanted = true});
	assert_int_equal(c->answers, answers);
	hold_disks(c, false);
	run(c);
	assert_int_equal(c->answers, answers + 3);
	assert_slice_equal(buf_slice(&c->value), slice_str("v"));
	cluster_free(c);
}

static void what_a_crash_took_back_at_one_replica_comes_from_the_others(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	c->nodes[1].hold_writes = true;
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", NO_SYNC(.acks = ACKS_ALL)), KV_OK);
	crash(c, 1);
	c->nodes[1].hold_writes = false;
	start_node(c, 1, &c->map);
	assert_true(version_is_none(on_disk(c, 1, "k").ver));
	/* It had acknowledged, so there is no hint: replicas are compared. */
	for (uint32_t i = 0; i < 180 && version_is_none(on_disk(c, 1, "k").ver); i++)
		pass(c, USEC_PER_SEC);
	assert_slice_equal(on_disk(c, 1, "k").value, slice_str("v"));
	cluster_free(c);
}

static void what_promises_more_is_refused(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	static const struct msg_request refused[] = {
		{.no_sync = true, .level = LEVEL_STRONG},
		{.no_sync = true, .level = LEVEL_SESSION},
		{.no_sync = true, .if_present = true},
		{.no_sync = true, .fence = 1},
	};
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++)
		assert_int_equal(call(c, 0, OP_PUT, "k", "v", refused[i]), KV_INVALID);
	static const uint8_t token[] = {1, 0};
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", NO_SYNC(.session = slice_of(token, sizeof token))),
			 KV_INVALID);
	assert_int_equal(call(c, 0, OP_APPEND, "k", "v", (struct msg_request){.no_sync = true}), KV_INVALID);
	assert_int_equal(call(c, 0, OP_GET, "k", NULL, NO_SYNC()), KV_INVALID);
	assert_true(version_is_none(on_disk(c, 0, "k").ver));
	assert_int_equal(call(c, 0, OP_DEL, "k", NULL, NO_SYNC()), KV_OK);
	cluster_free(c);
}

static void a_disk_that_falls_far_behind_is_waited_for(void **state)
{
	enum { SIZE = 1 << 20, MOST = UNSYNCED_BYTES_MAX / SIZE };
	struct cluster *c = cluster_new(3, 0);
	char *value = xmalloc(SIZE + 1);
	memset(value, 'x', SIZE);
	value[SIZE] = '\0';
	hold_disks(c, true); /* one that keeps up would answer */
	uint32_t asked = 0;
	do {
		char key[16];
		snprintf(key, sizeof key, "k%u", asked++);
		ask(c, 0, OP_PUT, key, value, NO_SYNC());
	} while (c->answers == asked && asked <= MOST);
	assert_int_equal(asked, MOST);
	assert_int_equal(c->answers, MOST - 1);
	assert_int_equal(c->nodes[0].hurries, 1);
	hold_disks(c, false);
	run(c);
	assert_int_equal(c->answers, MOST);
	free(value);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_put_without_sync_is_answered_before_it_is_on_a_disk),
		cmocka_unit_test(only_who_asks_for_no_sync_is_told_before_it),
		cmocka_unit_test(a_strong_get_waits_for_the_disks_and_an_eventual_one_does_not),
		cmocka_unit_test(what_a_crash_took_back_at_one_replica_comes_from_the_others),
		cmocka_unit_test(what_promises_more_is_refused),
		cmocka_unit_test(a_disk_that_falls_far_behind_is_waited_for),
	};
	return test_run("no_sync", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes with acks=any on whole cores, one step at a time. Nodes 0 to 2 are the replicas of every key.
 *
 * In a build with mutants, --mutants breaks each rule in turn and wants a test to fail; --mutant NAME shows which.
 */
#include "tests/support/test.h"

#include "collection/builder.h"
#include "proto/scan_position.h"
#include "replication/core/core.h"
#include "replication/feed/note.h"
#include "replication/model/catalog_rules.h"
#include "replication/model/held_row.h"
#include "replication/model/page_set.h"
#include "replication/move/leaving.h"
#include "tests/support/mutant_runs.h"
#include "tests/unit/replication/txn/bank.h"

enum { REPLICA = 2, OUTSIDER = 3, GRACE_MS = 20000 };

#define NOTICED_US (5 * USEC_PER_SEC) /* until the failure detectors know of a change */
#define PURGED_US  ((GRACE_MS + 16000) * USEC_PER_MSEC)

static const struct bucket_policy transactional = {.strong_writes = true, .acks = ACKS_ANY};
static const struct msg_request eventual = {.level = LEVEL_EVENTUAL};
static const struct catalog *catalog; /* of the present cluster */

static void change_catalog(struct cluster *c, struct catalog_change change)
{
	const struct catalog *next = catalog_apply(catalog, &change, catalog->version + 1);
	assert_non_null(next);
	catalog_unref(catalog);
	catalog = next;
	c->map.catalog_version = next->version;
	c->map.epoch++;
	for (node_id i = 0; i < c->node_count && c->nodes[i].core; i++) {
		give_map(c, i);
		step(c, i, &(struct node_event){.kind = EV_CATALOG, .catalog = catalog});
	}
}

static void boot(struct cluster *c, node_id i)
{
	start_node(c, i, &c->map);
	step(c, i, &(struct node_event){.kind = EV_CATALOG, .catalog = catalog});
}

/** Bucket 0 has POLICY. */
static struct cluster *cluster_with(struct bucket_policy policy)
{
	struct cluster *c = cluster_make(4);
	c->gc_grace_ms = GRACE_MS;
	c->gc_interval_us = USEC_PER_SEC;
	catalog_unref(catalog);
	catalog = catalog_empty();
	change_catalog(c, (struct catalog_change){
				  .kind = CATALOG_BUCKET_CREATE, .name = slice_str("b"), .policy = policy});
	if (policy.strong_writes)
		change_catalog(c, (struct catalog_change){.kind = CATALOG_CONFIRM, .bound = 1});
	for (node_id i = 0; i < c->node_count; i++)
		boot(c, i);
	pass(c, 3 * USEC_PER_SEC);
	return c;
}

static void cut_off(struct cluster *c, node_id i)
{
	drop(c, i, ANY, ANY, FOR_BOTH);
	drop(c, ANY, i, ANY, FOR_BOTH);
}

static void rejoin(struct cluster *c)
{
	heal(c);
	pass(c, NOTICED_US);
}

/** A write that is later than all before it. */
static struct msg_request any(struct cluster *c)
{
	pass(c, TICK_US);
	struct msg_request r = request(c, (struct msg_txn){0});
	r.acks = ACKS_ANY;
	return r;
}

/** Node I holds a put of VALUE, or a delete if that is NULL. */
static void hold(struct cluster *c, node_id i, const char *key, const char *value)
{
	assert_int_equal(call(c, i, value ? OP_PUT : OP_DEL, key, value, any(c)), KV_OK);
	assert_true(c->result.held);
}

static void assert_shows(struct cluster *c, node_id i, const char *value, struct msg_request how)
{
	assert_int_equal(call(c, i, OP_GET, "k", NULL, how), value ? KV_OK : KV_NOT_FOUND);
	if (value)
		assert_slice_equal(buf_slice(&c->value), slice_str(value));
}

static void assert_ends_as(struct cluster *c, const char *value)
{
	rejoin(c);
	for (node_id i = 0; i < c->node_count; i++)
		assert_int_equal(stats_of(c, i).held_writes + stats_of(c, i).held_bytes, 0);
	assert_reads(c, 0, "k", value);
	cluster_free(c);
}

static void a_healthy_cluster_holds_nothing(void **state)
{
	for (int strong_writes = 0; strong_writes < 2; strong_writes++) {
		struct cluster *c = cluster_with(strong_writes ? transactional : (struct bucket_policy){0});
		for (node_id i = 0; i < c->node_count; i++) {
			assert_int_equal(call(c, i, OP_PUT, "k", "v", any(c)), KV_OK);
			assert_false(c->result.held);
			assert_true(version_equal(on_disk(c, 1, "k").org, c->result.version));
		}
		assert_int_equal(stats_of(c, 1).ballots, strong_writes);
		pass(c, TICK_US);
		assert_int_equal(call(c, OUTSIDER, OP_DEL, "k", NULL, (struct msg_request){.acks = ACKS_ANY}),
				 KV_OK);
		assert_ends_as(c, NULL);
	}
}

static void a_held_write_is_shown_survives_a_restart_and_lands(void **state)
{
	for (int variant = 0; variant < 3; variant++) {
		struct cluster *c = cluster_with(variant < 2 ? transactional : (struct bucket_policy){0});
		node_id holder = variant == 0 ? REPLICA : OUTSIDER;
		assert_int_equal(call(c, 0, OP_PUT, "k", "old", strong), KV_OK);
		cut_off(c, holder);
		hold(c, holder, "k", NULL);
		assert_shows(c, holder, NULL, eventual);
		hold(c, holder, "k", "new");
		crash(c, holder);
		boot(c, holder);
		pass(c, NOTICED_US);
		assert_int_equal(stats_of(c, holder).held_writes, 1);
		assert_true(stats_of(c, holder).held_age_ms >= NOTICED_US / USEC_PER_MSEC);
		assert_shows(c, holder, "new", eventual);
		assert_int_equal(call(c, holder, OP_GET, "k", NULL, strong), KV_UNAVAILABLE);
		assert_reads(c, 0, "k", "old");
		assert_ends_as(c, "new");
	}
}

static void the_answer_waits_for_the_disk_and_for_nothing_else(void **state)
{
	struct cluster *c = cluster_with(transactional);
	cut_off(c, REPLICA);
	pass(c, NOTICED_US);
	struct msg_request r = any(c);
	c->nodes[REPLICA].hold_writes = true;
	ask(c, REPLICA, OP_PUT, "k", "v", r);
	assert_int_equal(c->answers, 0);
	c->nodes[REPLICA].hold_writes = false;
	run(c);
	assert_int_equal(c->answers, 1);
	assert_ends_as(c, "v");
}

static void strong_requests_wait_for_the_held_write(void **state)
{
	struct cluster *c = cluster_with(transactional);
	drop(c, OUTSIDER, ANY, OP_PUT, FOR_REQUESTS);
	hold(c, OUTSIDER, "k", "5");
	assert_int_equal(call(c, OUTSIDER, OP_ADD, "k", NULL, (struct msg_request){.delta = 1}), KV_UNAVAILABLE);
	assert_int_equal(call(c, OUTSIDER, OP_RANGE, "", NULL, (struct msg_request){.local.awaits_held = true}),
			 KV_UNAVAILABLE);
	assert_reads(c, OUTSIDER, "other", NULL);
	heal(c);
	assert_int_equal(transact(c, OUTSIDER, STEPS(put("other", "x"), add("k", 1))), KV_OK);
	assert_ends_as(c, "6");
}

static void a_later_transaction_elsewhere_stays(void **state)
{
	struct cluster *c = cluster_with(transactional);
	cut_off(c, OUTSIDER);
	pass(c, NOTICED_US);
	for (int i = 0; i < 3; i++) /* leaves a ballot that is promised ahead */
		assert_int_equal(transact(c, 0, STEPS(put("k", "old"))), KV_OK);
	hold(c, OUTSIDER, "k", "held");
	struct msg_request r = request(c, STEPS(put("k", "later")));
	r.after = r.t0++;
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, r), KV_OK);
	assert_ends_as(c, "later");
}

static void a_flush_displaces_no_held_write(void **state)
{
	static const char member[200];
	struct cluster *c = cluster_with(transactional);
	CLEANUP(coll_builder_release) struct coll_builder list = coll_builder_of(VALUE_LIST);
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	for (int i = 0; i < 20; i++)
		coll_builder_add(&list, &(struct coll_item){.member = slice_of(member, sizeof member)});
	coll_builder_finish(&list, &value);
	c->nodes[0].core->config.page_size = 256;
	struct msg_request earlier = any(c);
	earlier.type = VALUE_LIST;
	earlier.value = buf_slice(&value);
	cut_off(c, OUTSIDER);
	hold(c, OUTSIDER, "k", "held");
	assert_int_equal(call(c, 0, OP_PUT, "k", NULL, earlier), KV_OK);
	pass(c, NOTICED_US);
	assert_int_not_equal(root_of(VALUE_LIST, on_disk(c, 1, "k").value).tree, 0);
	assert_ends_as(c, "held");
}

static void a_late_first_try_does_not_take_effect_again(void **state)
{
	struct cluster *c = cluster_with(transactional);
	struct msg_request first = any(c), second = any(c);
	keep(c, OUTSIDER, ANY, OP_PUT, FOR_REQUESTS);
	assert_int_equal(call(c, OUTSIDER, OP_PUT, "k", "first", first), KV_OK);
	assert_true(c->result.held);
	heal(c);
	release_kept(c);
	assert_int_equal(call(c, 1, OP_PUT, "k", "second", second), KV_OK);
	first.attempt = 1;
	assert_int_equal(call(c, 2, OP_PUT, "k", "first", first), KV_OK);
	assert_ends_as(c, "second");
}

static struct msg_request merging(struct cluster *c)
{
	struct msg_request r = any(c);
	r.level = LEVEL_EVENTUAL;
	r.available = r.may_hold = true;
	return r;
}

static void a_retry_of_what_the_copy_had_erases_no_held_update(void **state)
{
	struct cluster *c = cluster_with(transactional);
	struct msg_request delete = merging(c);
	assert_int_equal(call(c, 0, OP_DEL, "k", NULL, delete), KV_OK);
	struct msg_request set = merging(c);
	assert_int_equal(call(c, 0, OP_PUT, "k", "set", set), KV_OK);
	pass(c, USEC_PER_SEC);
	cut_off(c, REPLICA);
	pass(c, NOTICED_US);
	struct msg_request append = request(c, (struct msg_txn){0});
	append.level = LEVEL_STRONG;
	append.available = append.may_hold = true;
	append.hold = HOLD_FIRST;
	append.update = (struct msg_update){.action = UPDATE_APPEND, .keep_ttl = true};
	assert_int_equal(call(c, REPLICA, OP_UPDATE, "k", ", appended", append), KV_OK);
	assert_true(c->result.held);
	delete.attempt = set.attempt = 1;
	assert_int_equal(call(c, REPLICA, OP_DEL, "k", NULL, delete), KV_OK);
	assert_shows(c, REPLICA, "set, appended", eventual);
	assert_int_equal(call(c, REPLICA, OP_PUT, "k", "set", set), KV_OK);
	assert_shows(c, REPLICA, "set, appended", eventual);
	assert_ends_as(c, "set, appended");
}

static void neither_a_read_nor_a_landing_replaces_a_lock(void **state)
{
	struct cluster *c = cluster_with(transactional);
	keep(c, ANY, 0, OP_LOCK, FOR_REPLIES);
	ask(c, 0, OP_TXN, "", NULL, request(c, STEPS(get("k"), put("other", "x"))));
	pass(c, TICK_US); /* until it has asked all replicas */
	struct msg_request r = any(c);
	r.deadline_ms = 40;
	assert_int_equal(call(c, REPLICA, OP_PUT, "k", "held", r), KV_OK);
	assert_shows(c, REPLICA, "held", eventual);
	for (node_id i = 0; i < REPLICAS; i++)
		assert_true(is_locked(c, i, "k"));
	assert_ends_as(c, "held");
}

static void a_replica_that_has_missed_a_lock_waits_for_it_too(void **state)
{
	struct cluster *c = cluster_with(transactional);
	drop(c, 0, REPLICA, OP_LOCK, FOR_REQUESTS);
	keep(c, ANY, 0, OP_LOCK, FOR_REPLIES);
	ask(c, 0, OP_TXN, "", NULL, request(c, STEPS(put("k", "locked"))));
	ask(c, REPLICA, OP_PUT, "k", "later", any(c));
	assert_true(is_locked(c, 1, "k"));
	crash(c, 0);
	boot(c, 0);
	assert_ends_as(c, "later");
}

static void a_session_never_goes_back(void **state)
{
	struct cluster *c = cluster_with(transactional);
	struct msg_request session = {.level = LEVEL_SESSION};
	CLEANUP(buf_release) struct buf token = BUF_INIT;
	assert_int_equal(call(c, 0, OP_PUT, "k", "old", strong), KV_OK);
	cut_off(c, REPLICA);
	hold(c, REPLICA, "k", "held");
	assert_shows(c, REPLICA, "held", session);
	buf_append_slice(&token, buf_slice(&c->token));
	session.session = buf_slice(&token);
	assert_shows(c, REPLICA, "held", session);
	assert_int_equal(call(c, 0, OP_GET, "k", NULL, session), KV_UNAVAILABLE);
	assert_int_equal(call(c, 0, OP_PUT, "k", "later", strong), KV_OK);
	assert_shows(c, 0, "later", session);
	buf_clear(&token);
	buf_append_slice(&token, buf_slice(&c->token));
	session.session = buf_slice(&token);
	assert_int_equal(call(c, REPLICA, OP_GET, "k", NULL, session), KV_UNAVAILABLE);
	rejoin(c);
	assert_int_equal(stats_of(c, REPLICA).ledger_late, 1);
	assert_ends_as(c, "later");
}

/* The others notice the clock, or only its correction does. Either way the node restarts before the writes land. */
static void writes_from_a_clock_that_was_ahead_yield_to_later_ones(void **state)
{
	const usec_t lead_us = 15 * USEC_PER_SEC;
	for (int is_noticed = 0; is_noticed < 2; is_noticed++) {
		struct cluster *c = cluster_with(transactional);
		assert_int_equal(call(c, 0, OP_PUT, "untouched", "old", strong), KV_OK);
		cut_off(c, REPLICA);
		pass(c, NOTICED_US);
		crash(c, REPLICA);
		c->nodes[REPLICA].wall_us = lead_us;
		boot(c, REPLICA);
		pass(c, NOTICED_US);
		assert_int_equal(call(c, REPLICA, OP_PUT, "k", "held", (struct msg_request){.acks = ACKS_ANY}),
				 KV_OK);
		assert_int_equal(
			call(c, REPLICA, OP_PUT, "untouched", "held", (struct msg_request){.acks = ACKS_ANY}),
			KV_OK);
		pass(c, 2 * USEC_PER_SEC);
		assert_int_equal(call(c, 0, OP_PUT, "k", "later", strong), KV_OK);
		if (is_noticed)
			rejoin(c);
		else
			c->nodes[REPLICA].wall_us = 0;
		pass(c, USEC_PER_SEC);
		crash(c, REPLICA);
		c->nodes[REPLICA].wall_us = 0;
		pass(c, 2 * lead_us);
		cut_off(c, REPLICA);
		boot(c, REPLICA);
		pass(c, USEC_PER_SEC);
		assert_in_range(stats_of(c, REPLICA).held_lead_ms, 14000, 16000);
		rejoin(c);
		assert_int_equal(stats_of(c, REPLICA).held_conflicts, 1);
		assert_reads(c, 0, "untouched", "held");
		assert_ends_as(c, "later");
	}
}

static struct cluster *cluster_in_outage(void)
{
	struct cluster *c = cluster_with(transactional);
	cut_off(c, REPLICA);
	pass(c, NOTICED_US);
	return c;
}

static void set_clock(struct cluster *c, int64_t ahead_s)
{
	c->nodes[REPLICA].wall_us = ahead_s * (int64_t)USEC_PER_SEC;
	pass(c, USEC_PER_SEC);
}

/** KEY gets a put through the majority, and a second later a held one with the node's own time. */
static void hold_after_older(struct cluster *c, const char *key)
{
	assert_int_equal(call(c, 0, OP_PUT, key, "older", strong), KV_OK);
	pass(c, USEC_PER_SEC);
	assert_int_equal(call(c, REPLICA, OP_PUT, key, "held", (struct msg_request){.acks = ACKS_ANY}), KV_OK);
	pass(c, USEC_PER_SEC);
}

static void restart_in_outage(struct cluster *c)
{
	crash(c, REPLICA);
	boot(c, REPLICA);
	pass(c, USEC_PER_SEC);
}

/* All keys are in one partition. */
static void each_write_is_corrected_by_the_error_of_its_own_time(void **state)
{
	struct cluster *c = cluster_in_outage();
	set_clock(c, 4);
	hold_after_older(c, "{k}wins");
	hold_after_older(c, "{k}loses");
	assert_int_equal(call(c, 0, OP_PUT, "{k}loses", "later", strong), KV_OK);
	set_clock(c, 0);
	pass(c, NOTICED_US);

	hold_after_older(c, "k");
	set_clock(c, 9);
	set_clock(c, 0);
	restart_in_outage(c);
	pass(c, 2 * NOTICED_US);

	rejoin(c);
	assert_reads(c, 0, "{k}wins", "held");
	assert_reads(c, 0, "{k}loses", "later");
	assert_ends_as(c, "held");
}

static void a_client_with_the_right_time_is_not_corrected(void **state)
{
	struct cluster *c = cluster_in_outage();
	set_clock(c, 4);
	pass(c, NOTICED_US);
	assert_int_equal(call(c, 0, OP_PUT, "k", "older", strong), KV_OK);
	hold(c, REPLICA, "k", "held");

	set_clock(c, 0);
	pass(c, NOTICED_US);
	assert_ends_as(c, "held");
}

static void a_clock_that_was_behind_for_a_while_corrects_nothing(void **state)
{
	struct cluster *c = cluster_in_outage();
	restart_in_outage(c); /* so that it knows no other clock */
	pass(c, NOTICED_US);
	hold_after_older(c, "k");

	set_clock(c, -9);
	restart_in_outage(c);
	set_clock(c, 0);
	assert_ends_as(c, "held");
}

static void a_clock_that_is_corrected_during_a_restart_is_noticed(void **state)
{
	struct cluster *c = cluster_in_outage();
	set_clock(c, 9);
	restart_in_outage(c);
	pass(c, NOTICED_US);
	hold_after_older(c, "k");
	assert_int_equal(call(c, 0, OP_PUT, "k", "later", strong), KV_OK);

	c->nodes[REPLICA].wall_us = 0;
	restart_in_outage(c);
	pass(c, 2 * NOTICED_US);
	assert_ends_as(c, "later");
}

static void a_jump_during_a_restart_leaves_a_confirmed_time_alone(void **state)
{
	for (int64_t ahead_s = -9; ahead_s <= 9; ahead_s += 18) {
		struct cluster *c = cluster_in_outage();
		hold_after_older(c, "k");

		c->nodes[REPLICA].wall_us = ahead_s * (int64_t)USEC_PER_SEC;
		restart_in_outage(c);
		set_clock(c, 0);
		pass(c, 2 * NOTICED_US);
		assert_ends_as(c, "held");
	}
}

static void a_write_below_a_purge_is_dropped_and_reported(void **state)
{
	struct cluster *c = cluster_with(transactional);
	cut_off(c, OUTSIDER);
	hold(c, OUTSIDER, "k", "held");
	assert_int_equal(call(c, 0, OP_DEL, "k", NULL, strong), KV_OK);
	pass(c, PURGED_US);
	assert_int_equal(stats_of(c, 0).gc_purged, 1);
	rejoin(c);
	assert_int_equal(stats_of(c, OUTSIDER).held_dropped, 1);
	assert_int_equal(stats_of(c, 0).held_losers + stats_of(c, 1).held_losers + stats_of(c, 2).held_losers, 1);
	assert_ends_as(c, NULL);
}

static void a_replica_keeps_the_purge_below_its_held_writes(void **state)
{
	struct cluster *c = cluster_with(transactional);
	assert_int_equal(call(c, 0, OP_DEL, "k", NULL, strong), KV_OK);
	cut_off(c, REPLICA);
	hold(c, REPLICA, "k", "held");
	pass(c, PURGED_US);
	heal(c);
	drop(c, REPLICA, ANY, OP_PREPARE, FOR_REQUESTS);
	pass(c, PURGED_US);
	assert_ends_as(c, "held");
}

static void a_leaving_node_holds_no_more_and_hands_over_first(void **state)
{
	struct cluster *c = cluster_with(transactional);
	drop(c, OUTSIDER, ANY, OP_PUT, FOR_REQUESTS);
	hold(c, OUTSIDER, "k", "held");
	c->map_nodes[OUTSIDER].state = NODE_LEAVING;
	c->map.epoch++;
	give_map_to_all(c);
	assert_int_equal(call(c, OUTSIDER, OP_PUT, "k", "refused", any(c)), KV_UNAVAILABLE);
	pass(c, NOTICED_US);
	assert_false(leaving_is_drained(c->nodes[OUTSIDER].core));
	rejoin(c);
	assert_true(leaving_is_drained(c->nodes[OUTSIDER].core));
	assert_ends_as(c, "held");
}

static void limits_apply_when_a_write_is_held_and_not_when_it_lands(void **state)
{
	struct cluster *c = cluster_with((struct bucket_policy){.quota_bytes = 12, .ttl_ms = 600000});
	cut_off(c, OUTSIDER);
	hold(c, OUTSIDER, "k", "12345678");
	hold(c, OUTSIDER, "k", "87654321");
	uint64_t expires_ms = hlc_ms(c->result.version.hlc) + 600000;
	assert_int_equal(call(c, OUTSIDER, OP_PUT, "more", "12345678", any(c)), KV_NO_SPACE);
	c->nodes[OUTSIDER].disk_low = true;
	assert_int_equal(call(c, OUTSIDER, OP_PUT, "s", "1", any(c)), KV_NO_SPACE);
	hold(c, OUTSIDER, "deleted", NULL);
	assert_int_equal(call(c, 0, OP_PUT, "full", "12345678", strong), KV_OK);
	rejoin(c);
	assert_int_equal(on_disk(c, 0, "k").expires_ms, expires_ms);
	assert_ends_as(c, "87654321");
}

/** Node I writes fresh keys with a TTL of a second until the quota is full. Returns how many fitted. */
static uint32_t fill_quota(struct cluster *c, node_id i, enum msg_acks acks, uint32_t first)
{
	for (uint32_t count = 0;; count++) {
		char key[16];
		snprintf(key, sizeof key, "k%04u", first + count);
		struct msg_request how = request(c, (struct msg_txn){0});
		how.level = LEVEL_EVENTUAL;
		how.acks = acks;
		how.ttl_ms = 1000;
		enum kv_status status = call(c, i, OP_PUT, key, "12345", how);
		if (status == KV_NO_SPACE)
			return count;

		assert_int_equal(status, KV_OK);
		assert_true(count < 100);
	}
}

/** The quota has room for ten values, however many have expired. */
static void assert_expiry_frees_the_quota(node_id i, enum msg_acks acks)
{
	enum { FITTING = 10, ROUNDS = 12 };
	struct cluster *c = cluster_with((struct bucket_policy){.quota_bytes = FITTING * 10});
	cut_off(c, i);
	pass(c, NOTICED_US);
	for (uint32_t round = 0; round < ROUNDS; round++) {
		if (round == ROUNDS - 2) {
			crash(c, i);
			boot(c, i);
			pass(c, 4 * NOTICED_US);
		}

		/* Every other round replaces the values that have just expired. */
		assert_int_equal(fill_quota(c, i, acks, round / 2 * FITTING), FITTING);
		pass(c, NOTICED_US);
	}

	rejoin(c);
	pass(c, 8 * NOTICED_US);
	assert_int_equal(fill_quota(c, REPLICA, ACKS_ALL, 0), FITTING);
	cluster_free(c);
}

static void held_values_leave_the_quota_when_they_expire(void **state)
{
	assert_expiry_frees_the_quota(OUTSIDER, ACKS_ANY);
}

static void stored_values_leave_the_quota_without_a_quorum(void **state)
{
	assert_expiry_frees_the_quota(REPLICA, ACKS_ONE);
}

/** A cluster whose key "k" is a session, and whose node REPLICA is cut off. */
static struct cluster *cluster_with_session(void)
{
	struct cluster *c = cluster_with(transactional);
	assert_int_equal(
		call(c, 0, OP_PUT, "k", "alice", (struct msg_request){.level = LEVEL_STRONG, .ttl_ms = 3600000}),
		KV_OK);
	cut_off(c, REPLICA);
	pass(c, NOTICED_US);
	return c;
}

/** Node REPLICA restarts with the row and the summary that feature level 7 stored for a put of the session, or for its delete. */
static void leave_shared_row(struct cluster *c, const char *value)
{
	const struct disk_key key = data_key("k");
	const struct msg_request r = any(c);
	const struct version origin = version_of_request(r.t0, r.rid);
	struct record rec = value ? whole_record(origin, value)
				  : (struct record){.ver = origin, .org = origin, .tombstone = true};
	rec.strong = false;
	rec.rid = r.rid;
	rec.result = 2; /* shared */
	rec.lin_floor = on_disk(c, REPLICA, "k").org;
	struct blob *bytes = record_encode(&rec);

	CLEANUP(buf_release) struct buf name = BUF_INIT, sum = BUF_INIT;
	uint8_t sum_name[HELD_SUM_NAME_SIZE];
	held_row_name(&name, &(struct held_row){key.partition, key.leaf, key.bucket, key.key});
	buf_append_le64(&sum, 1);
	buf_append_le64(&sum, key.key.size + bytes->size);
	buf_append_le64(&sum, origin.hlc);

	crash(c, REPLICA);
	row_put(&c->nodes[REPLICA], &(struct disk_put){.key = {.table = DISK_META, .key = buf_slice(&name)},
						       .value = blob_slice(bytes)});
	row_put(&c->nodes[REPLICA],
		&(struct disk_put){.key = {.table = DISK_META, .key = held_sum_name(key.partition, sum_name)},
				   .value = buf_slice(&sum)});
	blob_unref(bytes);
	boot(c, REPLICA);
	pass(c, NOTICED_US);
	assert_int_equal(stats_of(c, REPLICA).held_writes, 1);
}

static void a_put_of_level_7_revives_no_session(void **state)
{
	struct cluster *c = cluster_with_session();
	assert_int_equal(call(c, 0, OP_DEL, "k", NULL, strong), KV_OK);
	leave_shared_row(c, "again");
	assert_ends_as(c, NULL);

	/* It still wins against an earlier put. */
	c = cluster_with_session();
	assert_int_equal(call(c, 0, OP_PUT, "k", "earlier", strong), KV_OK);
	leave_shared_row(c, "later");
	assert_ends_as(c, "later");
}

static void a_delete_of_level_7_ends_a_session_that_the_quorum_has_saved_since(void **state)
{
	struct cluster *c = cluster_with_session();
	leave_shared_row(c, NULL);
	assert_int_equal(call(c, 0, OP_PUT, "k", "changed", strong), KV_OK);
	assert_ends_as(c, NULL);
}

/* The backup delays the landing. */
static void a_put_through_the_holder_follows_its_delete_of_level_7(void **state)
{
	struct cluster *c = cluster_with_session();
	leave_shared_row(c, NULL);
	node_core_hold_transactions(c->nodes[REPLICA].core, USEC_NEVER);
	rejoin(c);
	assert_int_equal(call(c, REPLICA, OP_PUT, "k", "bob", any(c)), KV_OK);
	node_core_hold_transactions(c->nodes[REPLICA].core, 0);
	assert_ends_as(c, "bob");
}

static void the_policy_has_to_allow_it(void **state)
{
	struct cluster *c = cluster_with((struct bucket_policy){.strong_writes = true});
	struct catalog_change set = {.kind = CATALOG_BUCKET_SET,
				     .name = slice_str("b"),
				     .fields = POLICY_ACKS | POLICY_LEVEL,
				     .policy.acks = ACKS_ANY};
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", any(c)), KV_REFUSED);
	const struct msg_request as_landing = {.acks = ACKS_ANY, .forwarded = true, .raw = true};
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", as_landing), KV_INVALID);
	change_catalog(c, set);
	cut_off(c, REPLICA);
	pass(c, NOTICED_US);
	hold(c, REPLICA, "k", "v");
	assert_int_equal(call(c, REPLICA, OP_PUT, "k", "strong", (struct msg_request){0}), KV_UNAVAILABLE);
	set.policy.level = LEVEL_EVENTUAL;
	change_catalog(c, set);
	pass(c, TICK_US);
	assert_int_equal(call(c, REPLICA, OP_PUT, "k", "by default", (struct msg_request){0}), KV_OK);
	assert_int_equal(call(c, REPLICA, OP_PUT, "k", "x", (struct msg_request){.acks = ACKS_ONE}),
			 KV_UNAVAILABLE);
	assert_ends_as(c, "by default");
}

static void rows_stay_on_a_standby_and_during_a_backup(void **state)
{
	struct cluster *c = cluster_with(transactional);
	cut_off(c, OUTSIDER);
	hold(c, OUTSIDER, "k", "held");
	change_catalog(c, (struct catalog_change){
				  .kind = CATALOG_STANDBY_BEGIN, .number = 1, .prefix = slice_str("source")});
	rejoin(c);
	assert_reads(c, OUTSIDER, "k", NULL);
	node_core_hold_transactions(c->nodes[OUTSIDER].core, c->mono_us + USEC_PER_SEC);
	change_catalog(c, (struct catalog_change){.kind = CATALOG_STANDBY_END, .number = 1});
	assert_reads(c, OUTSIDER, "k", "held");
	assert_true(answer_at(c, 0, OUTSIDER, &(struct msg){.opcode = OP_MARK, .id = 1}).mark.held);
	assert_ends_as(c, "held");
}

static void the_writes_of_a_dropped_bucket_are_forgotten(void **state)
{
	struct cluster *c = cluster_with(transactional);
	struct catalog_change change = {
		.kind = CATALOG_BUCKET_CREATE, .name = slice_str("gone"), .number = BUCKET_PICKED_FIRST};
	change_catalog(c, change);
	cut_off(c, OUTSIDER);
	struct msg_request r = any(c);
	r.bucket = change.number;
	assert_int_equal(call(c, OUTSIDER, OP_PUT, "k", "v", r), KV_OK);
	change.kind = CATALOG_BUCKET_DROP;
	change_catalog(c, change);
	assert_ends_as(c, NULL);
}

static void waiting_writes_share_a_ballot(void **state)
{
	struct cluster *c = cluster_with(transactional);
	keep(c, ANY, 0, OP_PREPARE, FOR_REPLIES);
	for (int i = 0; i < 10; i++)
		ask(c, 0, OP_PUT, "k", i < 9 ? "earlier" : "last", any(c));
	heal(c);
	release_kept(c);
	assert_int_equal(c->answers, 10);
	assert_int_equal(stats_of(c, 0).ballots, 2);
	assert_ends_as(c, "last");
}

/* ---- scans ---- */

enum { SCANNED_KEYS = 400, KEY_ROOM = 32 };

/** Two thirds share a leaf, where half of them sort before "{t}b", which is a key itself. */
static const char *scanned_key(int i, char key[KEY_ROOM])
{
	static const char *const prefixes[] = {"k", "{t}a", "{t}b"};
	snprintf(key, KEY_ROOM, i == 2 ? "%s" : "%s%d", prefixes[i % 3], i);
	return key;
}

/** Appends " key=value " for each key of all pages. No cursor names a key that the scan does not cover. */
static void scan_all(struct cluster *c, node_id i, uint16_t opcode, struct msg_request r, struct buf *out)
{
	CLEANUP(buf_release) struct buf cursor = BUF_INIT;
	buf_append_u8(out, ' ');
	for (r.partition = 0; r.partition < (opcode == OP_SCAN ? PARTITIONS : 1);) {
		r.cursor = buf_slice(&cursor);
		assert_int_equal(call(c, i, opcode, "", NULL, r), KV_OK);
		assert_true(c->result.item_count <= r.limit);
		buf_append_slice(out, buf_slice(&c->listed));
		buf_clear(&cursor);
		buf_append_slice(&cursor, buf_slice(&c->cursor));
		if (cursor.size == 0)
			r.partition++;
		struct scan_position end;
		if (opcode == OP_SCAN && scan_position_parse(buf_slice(&cursor), &end) && end.bucket != UINT32_MAX)
			assert_true(end.bucket == r.bucket && key_has_prefix(end.key, r.prefix));
	}
}

static void assert_scan_shows_gets(struct cluster *c, node_id i, uint16_t opcode, struct msg_request r)
{
	CLEANUP(buf_release) struct buf listed = BUF_INIT, item = BUF_INIT;
	size_t size = 1;
	r.level = LEVEL_EVENTUAL;
	scan_all(c, i, opcode, r, &listed);
	for (int n = 0; n < SCANNED_KEYS; n++) {
		char key[KEY_ROOM];
		if (!key_has_prefix(slice_str(scanned_key(n, key)), r.prefix) ||
		    call(c, i, OP_GET, key, NULL, eventual) != KV_OK)
			continue;
		buf_clear(&item);
		buf_printf(&item, " %s=%s ", key, buf_cstr(&c->value));
		assert_non_null(strstr(buf_cstr(&listed), buf_cstr(&item)));
		size += item.size - 1;
	}
	assert_true(size > 1);
	assert_int_equal(listed.size, size);
}

/** HOLDER holds writes of the first COUNT keys. It then reaches the others, which have changed some, but can land nothing. */
static struct cluster *cluster_that_holds(node_id holder, int count)
{
	struct cluster *c = cluster_with(transactional);
	const struct catalog_change other = {.kind = CATALOG_BUCKET_CREATE,
					     .name = slice_str("other"),
					     .number = BUCKET_PICKED_FIRST,
					     .policy = transactional};
	char key[KEY_ROOM];
	change_catalog(c, other);
	for (int n = 0; n < SCANNED_KEYS; n += 4)
		assert_int_equal(call(c, 0, OP_PUT, scanned_key(n, key), "old", strong), KV_OK);
	cut_off(c, holder);
	pass(c, NOTICED_US);
	for (int n = 0; n < count; n++) {
		struct msg_request r = any(c);
		r.bucket = n % 10 == 9 ? other.number : 0;
		r.ttl_ms = n % 13 == 12;
		assert_int_equal(
			call(c, holder, n % 5 ? OP_PUT : OP_DEL, scanned_key(n, key), n % 5 ? "held" : NULL, r),
			KV_OK);
	}
	heal(c);
	drop(c, holder, ANY, OP_PUT, FOR_REQUESTS);
	drop(c, holder, ANY, OP_DEL, FOR_REQUESTS);
	drop(c, holder, ANY, OP_PREPARE, FOR_REQUESTS);
	pass(c, NOTICED_US);
	for (int n = 0; n < count; n += 7)
		assert_int_equal(
			call(c, 0, n % 2 ? OP_PUT : OP_DEL, scanned_key(n, key), n % 2 ? "later" : NULL, strong),
			KV_OK);
	pass(c, USEC_PER_SEC);
	assert_int_equal(stats_of(c, holder).held_writes, count);
	return c;
}

static void eventual_scans_through_a_holder_show_what_its_gets_show(void **state)
{
	for (node_id holder = REPLICA; holder <= OUTSIDER; holder++) {
		struct cluster *c = cluster_that_holds(holder, 100);
		for (uint32_t i = 0; i < 12; i++) {
			const struct msg_request r = {.prefix = slice_str(i % 2 ? "{t}b" : ""),
						      .limit = i / 2 % 2 ? 3 : SCAN_ITEMS_MAX,
						      .range.reverse = i >= 8};
			assert_scan_shows_gets(c, holder, i < 4 ? OP_SCAN : OP_RANGE, r);
		}
		cluster_free(c);
	}
}

static void many_held_writes_are_scanned_without_the_index(void **state)
{
	struct cluster *c = cluster_that_holds(OUTSIDER, SCANNED_KEYS);
	assert_int_equal(call(c, OUTSIDER, OP_RANGE, "", NULL, eventual), KV_UNSUPPORTED);
	assert_int_equal(call(c, OUTSIDER, OP_RANGE, "", NULL, strong), KV_OK);
	static const char *const prefixes[] = {"", "k", "{t}a", "{t}b"};
	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
		assert_scan_shows_gets(c, OUTSIDER, OP_SCAN,
				       (struct msg_request){.prefix = slice_str(prefixes[i]), .limit = 5});
	cluster_free(c);
}

static void a_write_that_lands_during_a_scan_is_listed(void **state)
{
	struct cluster *c = cluster_with(transactional);
	cut_off(c, OUTSIDER);
	hold(c, OUTSIDER, "k", "held");
	heal(c);
	drop(c, OUTSIDER, ANY, OP_PUT, FOR_REQUESTS);
	pass(c, NOTICED_US);
	heal(c);
	keep(c, ANY, OUTSIDER, OP_SCAN, FOR_REPLIES);
	ask(c, OUTSIDER, OP_SCAN, "", NULL, (struct msg_request){.partition = data_key("k").partition});
	assert_int_equal(kept_count(c), 1);
	heal(c);
	assert_reads(c, OUTSIDER, "k", "held");
	assert_int_equal(stats_of(c, OUTSIDER).held_writes, 0);
	release_kept(c);
	assert_string_equal(buf_cstr(&c->listed), "k=held ");
	cluster_free(c);
}

/* ---- Outcomes ---- */

/** Only REPLICA accepts the increment of 7, and then holds a write that is derived from its 8. Returns the increment's request. */
static struct msg_request hold_on_attempt(struct cluster *c)
{
	assert_int_equal(call(c, 0, OP_PUT, "k", "7", strong), KV_OK);
	pass(c, USEC_PER_SEC);
	struct msg_request add = request(c, (struct msg_txn){0});
	add.delta = 1;
	drop(c, REPLICA, 0, OP_ACCEPT, FOR_REQUESTS);
	drop(c, REPLICA, 1, OP_ACCEPT, FOR_REQUESTS);
	ask(c, REPLICA, OP_ADD, "k", NULL, add);
	cut_off(c, REPLICA);
	pass(c, 2 * NOTICED_US);
	assert_true(c->result.in_doubt);
	assert_slice_equal(on_disk(c, REPLICA, "k").value, slice_str("8"));

	struct msg_request derived = any(c);
	derived.available = derived.may_hold = derived.has_expected = true;
	derived.level = LEVEL_EVENTUAL;
	derived.hold = HOLD_FIRST;
	derived.expected = on_disk(c, REPLICA, "k").org;
	derived.local = (struct msg_local){.derived = true, .read_value = true, .read_ms = 1};
	assert_int_equal(call(c, REPLICA, OP_PUT, "k", "9", derived), KV_OK);
	assert_true(c->result.held);
	return (struct msg_request){.level = LEVEL_STRONG, .rid = add.rid, .t0 = add.t0};
}

static void a_held_write_does_not_bring_back_a_write_that_was_not_applied(void **state)
{
	for (int asks = 0; asks < 2; asks++) {
		struct cluster *c = cluster_with((struct bucket_policy){0});
		const struct msg_request question = hold_on_attempt(c);
		if (asks) {
			assert_int_equal(call(c, 0, OP_OUTCOME, "k", NULL, question), KV_OK);
			assert_int_equal(c->result.outcome, OUTCOME_NOT_APPLIED);
		}
		rejoin(c);
		assert_int_equal(stats_of(c, REPLICA).held_losers, asks);
		assert_ends_as(c, asks ? "7" : "9");
	}
}

int main(int argc, char **argv)
{
	static const char *const mutants[] = {"heldnowait", "heldahead",  "heldflush",  "heldtwice",
					      "heldrepair", "heldtoken",  "heldsilent", "heldlock",
					      "heldpurge",  "heldearly",  "helddrain",  "heldclock",
					      "heldrevive", "heldlogout", "heldrelogin"};
	if (argc == 2 && strcmp(argv[1], "--mutants") == 0)
		return mutant_runs(mutants, ARRAY_SIZE(mutants));
	if (argc == 3 && strcmp(argv[1], "--mutant") == 0 && !mutant_switch(mutant_find(argv[2])))
		return 2;
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_healthy_cluster_holds_nothing),
		cmocka_unit_test(a_held_write_is_shown_survives_a_restart_and_lands),
		cmocka_unit_test(the_answer_waits_for_the_disk_and_for_nothing_else),
		cmocka_unit_test(strong_requests_wait_for_the_held_write),
		cmocka_unit_test(a_later_transaction_elsewhere_stays),
		cmocka_unit_test(a_flush_displaces_no_held_write),
		cmocka_unit_test(a_late_first_try_does_not_take_effect_again),
		cmocka_unit_test(a_retry_of_what_the_copy_had_erases_no_held_update),
		cmocka_unit_test(neither_a_read_nor_a_landing_replaces_a_lock),
		cmocka_unit_test(a_replica_that_has_missed_a_lock_waits_for_it_too),
		cmocka_unit_test(a_session_never_goes_back),
		cmocka_unit_test(each_write_is_corrected_by_the_error_of_its_own_time),
		cmocka_unit_test(a_client_with_the_right_time_is_not_corrected),
		cmocka_unit_test(a_clock_that_was_behind_for_a_while_corrects_nothing),
		cmocka_unit_test(a_clock_that_is_corrected_during_a_restart_is_noticed),
		cmocka_unit_test(a_jump_during_a_restart_leaves_a_confirmed_time_alone),
		cmocka_unit_test(a_write_below_a_purge_is_dropped_and_reported),
		cmocka_unit_test(a_held_write_does_not_bring_back_a_write_that_was_not_applied),
		cmocka_unit_test(a_replica_keeps_the_purge_below_its_held_writes),
		cmocka_unit_test(a_leaving_node_holds_no_more_and_hands_over_first),
		cmocka_unit_test(limits_apply_when_a_write_is_held_and_not_when_it_lands),
		cmocka_unit_test(held_values_leave_the_quota_when_they_expire),
		cmocka_unit_test(stored_values_leave_the_quota_without_a_quorum),
		cmocka_unit_test(a_put_of_level_7_revives_no_session),
		cmocka_unit_test(a_delete_of_level_7_ends_a_session_that_the_quorum_has_saved_since),
		cmocka_unit_test(a_put_through_the_holder_follows_its_delete_of_level_7),
		cmocka_unit_test(the_policy_has_to_allow_it),
		cmocka_unit_test(writes_from_a_clock_that_was_ahead_yield_to_later_ones),
		cmocka_unit_test(rows_stay_on_a_standby_and_during_a_backup),
		cmocka_unit_test(the_writes_of_a_dropped_bucket_are_forgotten),
		cmocka_unit_test(waiting_writes_share_a_ballot),
		cmocka_unit_test(eventual_scans_through_a_holder_show_what_its_gets_show),
		cmocka_unit_test(many_held_writes_are_scanned_without_the_index),
		cmocka_unit_test(a_write_that_lands_during_a_scan_is_listed),
	};
	return test_run("held_writes", tests);
}

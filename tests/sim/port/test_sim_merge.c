/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Held writes merge (replication/model/merge.h). A build with seeded bugs checks that the story of each trap fails without its remedy.
 *
 * The shop has counters, carts and sessions on 3, 5 or 6 nodes. Its clients use any node and never pause, while nodes are cut off, split
 * and restarted, and tombstones are purged. No acknowledged increment or item may be missing, none may count twice, and no ended
 * session may return. KV_SIM_FIRST and KV_SIM_MERGE_SEEDS choose other seeds, and KV_SIM_HELD_KEYS another size of the backlog.
 */
#include "tests/sim/port/outage.h"

#include "collection/operand.h"
#include "replication/core/core.h"
#include "replication/op/op.h"

enum { SEEDS_DEFAULT = 9, HELD_KEYS_DEFAULT = 60, HOUR_MS = 3600000, NAME_SIZE = 24 };

/* ---- Steps ---- */

static struct txn_step get(const char *key) { return (struct txn_step){STEP_READ, .key = slice_str(key)}; }

static struct txn_step incr(const char *key)
{
	return (struct txn_step){STEP_UPDATE, .key = slice_str(key), .delta = 1,
				 .update = {.action = UPDATE_INCR, .keep_ttl = true}, .optional = true};
}

static struct txn_step expire(const char *key, uint64_t ttl_ms)
{
	struct txn_step step = touch(key);
	step.ttl_ms = ttl_ms;
	return step;
}

/** SADD or SREM. The step is valid until the next call. */
static struct txn_step change_set(const char *command, const char *key, const char *member)
{
	static struct buf operand;
	const struct slice argv[] = {slice_str(command), slice_str(key), slice_str(member)};
	buf_clear(&operand);
	coll_operand_encode(&(struct coll_call){.command = coll_command_find(argv[0]), .argc = 3, .argv = argv},
			    &operand);
	return (struct txn_step){STEP_UPDATE, .key = argv[1], .value = buf_slice(&operand),
				 .update = {.action = UPDATE_COLLECTION, .keep_ttl = true}, .optional = true};
}

static bool has_read(const struct world *w, const char *text)
{
	return w->clients->passed > 0 && memmem(w->clients->value.data, w->clients->value.size, text, strlen(text));
}

static void expect_member(struct world *w, const char *key, const char *member, bool wanted)
{
	value_of(w, 1, key);
	CHECK(w, has_read(w, member) == wanted, "%s %s %s", key, wanted ? "lacks" : "has", member);
}

/** Names a key whose replicas among the nodes in AMONG are those in BITS. */
static const char *key_on(struct world *w, uint32_t bits, uint32_t among, char name[NAME_SIZE])
{
	for (uint32_t n = 0;; n++) {
		uint32_t found = 0;
		snprintf(name, NAME_SIZE, "k%u", n);
		const struct row row = core_locate(w->sim.nodes[0].cores[0].core, slice_str(name)).row;
		for (uint32_t i = 0; i < w->sim.options.node_count; i++)
			found |= row_position(&row, w->sim.nodes[i].cores[0].core->self) >= 0 ? 1u << i : 0;
		if ((found & among) == bits)
			return name;
		assert_true(n < 1000);
	}
}

static void restart(struct world *w, uint32_t node)
{
	sim_node_crash(&w->sim.nodes[node]);
	sim_node_start(&w->sim.nodes[node]);
}

/* ---- Stories ---- */

/* The quorum counts in one ballot, in a view's commit and in a transaction. */
static void increments_add(struct world *w)
{
	STRONG(w, 0, incr("n"));
	settle(w, 1);
	ASK(w, 0, incr("n"));
	ASK(w, 0, incr("n"), incr("other"));
	ASK(w, 1, incr("n"));
	ASK(w, 1, incr("n"), incr("n"));
	ASK(w, 1, incr("n"), incr("other"));
	settle(w, 0);
	expect(w, 1, "n", "7");
	expect(w, 1, "other", "2");
	CHECK(w, counts(w).held_losers == 0, "there is a loser");
}

/* A backup keeps the row after it has landed, as a lost reply would. */
static void a_write_lands_once(struct world *w)
{
	settle(w, 1);
	ASK(w, 0, incr("n"));
	keep_rows(w, USEC_NEVER);
	settle(w, 0);
	STRONG(w, 0, incr("n"));
	settle(w, 1);
	restart(w, 0);
	pass(w, NOTICED_US);
	ASK(w, 0, incr("n"));
	settle(w, 0);
	expect(w, 1, "n", "3");
}

static bool admin_is_idle(const struct sim *sim) { return !sim->admin.busy; }

static void change_cluster(struct world *w, enum change_kind kind, node_id node)
{
	w->sim.net.ends = sim_client_end(&w->sim, sim_admin_client(&w->sim)) + 1u; /* connects the operator */
	admin_ask(&w->sim, &w->sim.nodes[1], (struct msg_change){.kind = kind, .node = node});
	CHECK(w, sim_until(&w->sim, admin_is_idle, PATIENCE_US) && w->sim.admin.refusals == 0,
	      "a change is refused");
}

static bool node_0_is_no_replica(const struct sim *sim)
{
	const struct node_core *core = sim->nodes[1].cores[0].core;
	for (uint32_t partition = 0; partition < sim->options.partitions; partition++) {
		const struct row row = cluster_map_row(core->map, (uint16_t)partition);
		if (row_position(&row, sim->nodes[0].cores[0].core->self) >= 0)
			return false;
	}
	return true;
}

/* The first increment lands before the move, and its row stays. The second is held throughout the move. */
static void increments_land_once_after_a_move(struct world *w)
{
	char key[NAME_SIZE];
	key_on(w, 1, 1, key);
	settle(w, 1);
	ASK(w, 0, incr(key));
	keep_rows(w, USEC_NEVER);
	settle(w, 0);
	expect(w, 0, key, "1");
	settle(w, 1);
	CHECK(w, ASK(w, 0, incr(key)) == HELD, "nothing is held");
	change_cluster(w, NODE_LEAVE, w->sim.nodes[0].cores[0].core->self);
	change_cluster(w, CHANGE_COMMIT, NODE_NONE);
	CHECK(w, sim_until(&w->sim, node_0_is_no_replica, PATIENCE_US), "the partitions stay");
	STRONG(w, 1, incr(key));
	expect(w, 1, key, "2");
	restart(w, 0);
	settle(w, 0);
	pass(w, NOTICED_US);
	expect(w, 1, key, "3");
	CHECK(w, counts(w).held_writes == 0 && counts(w).held_losers == 0, "a row or a loser is left");
}

static void one_connection_wins_a_set_nx(struct world *w)
{
	char key[NAME_SIZE];
	struct txn_step step = set(key_on(w, 3, 3, key), "mine", 0);
	uint32_t winners = 0;
	step.has_expected = true;
	settle(w, 3);
	for (uint32_t i = 0; i < CLIENTS; i++)
		start(w, i, 2 + i % 3, true, STEPS(step));
	await(w);
	for (uint32_t i = 0; i < CLIENTS; i++)
		winners += w->clients[i].passed;
	CHECK(w, winners == 1, "%u connections have the lock", winners);
}

/* The holder has never seen the second login. Lasting data and a later login are spared. */
static void a_delete_ends_what_was_born_before_it(struct world *w)
{
	STRONG(w, 0, set("seen", "17", HOUR_MS), set("unseen", "old", HOUR_MS), set("lasting", "old", HOUR_MS));
	settle(w, 1);
	STRONG(w, 1, del("unseen"), set("unseen", "ada", HOUR_MS));
	pass(w, USEC_PER_SEC);
	ASK(w, 0, del("seen"), del("unseen"), del("lasting"), del("later"));
	pass(w, USEC_PER_SEC);
	ASK(w, 1, set("seen", "changed", HOUR_MS));
	STRONG(w, 1, touch("unseen"), set("lasting", "new", 0), set("later", "bob", HOUR_MS));
	settle(w, 0);
	expect(w, 1, "seen", NULL);
	expect(w, 1, "unseen", NULL);
	expect(w, 1, "lasting", "new");
	expect(w, 1, "later", "bob");
	CHECK(w, is_in_ledger(w, "changed"), "the ledger lacks what the delete has ended");
}

static void a_write_back_revives_no_session_and_is_kept(struct world *w)
{
	STRONG(w, 0, set("session", "ada", HOUR_MS));
	settle(w, 1);
	ASK(w, 1, del("session"));
	ASK(w, 1, set("session", "guest", HOUR_MS));
	ASK(w, 0, set("session", "ada", 4 * NOTICED_US / USEC_PER_MSEC));
	settle(w, 0);
	expect(w, 1, "session", "guest");
	restart(w, 0);
	pass(w, NOTICED_US);
	CHECK(w, counts(w).held_losers == 1 && is_in_ledger(w, "ada"), "the loser is forgotten");
	pass(w, 3 * NOTICED_US);
	CHECK(w, counts(w).held_losers == 0 && !is_in_ledger(w, "ada"), "the loser has outlived its TTL");
}

static void an_emptied_cart_is_not_deleted(struct world *w)
{
	STRONG(w, 0, change_set("sadd", "cart", "apple"));
	settle(w, 1);
	ASK(w, 0, change_set("sadd", "cart", "pear"));
	ASK(w, 1, change_set("srem", "cart", "apple"));
	settle(w, 0);
	expect_member(w, "cart", "pear", true);
	expect_member(w, "cart", "apple", false);
}

static void changes_outlive_a_ttl_that_others_have_extended(struct world *w)
{
	STRONG(w, 0, change_set("sadd", "cart", "apple"), expire("cart", 3 * NOTICED_US / USEC_PER_MSEC));
	settle(w, 1);
	ASK(w, 1, expire("cart", HOUR_MS));
	ASK(w, 0, change_set("sadd", "cart", "pear"));
	pass(w, 3 * NOTICED_US);
	ASK(w, 0, change_set("sadd", "cart", "plum"));
	settle(w, 0);
	expect_member(w, "cart", "apple", true);
	expect_member(w, "cart", "pear", true);
	expect_member(w, "cart", "plum", true);
}

static void increments_outlive_it_while_the_others_count(struct world *w)
{
	STRONG(w, 0, incr("n"), expire("n", 3 * NOTICED_US / USEC_PER_MSEC));
	settle(w, 1);
	ASK(w, 1, expire("n", HOUR_MS));
	ASK(w, 0, incr("n"));
	pass(w, 3 * NOTICED_US);
	ASK(w, 1, incr("n"));
	ASK(w, 1, incr("n"), incr("other"));
	settle(w, 0);
	expect(w, 1, "n", "4");
}

static void an_item_that_the_stale_copy_had_is_not_forgotten(struct world *w)
{
	STRONG(w, 0, change_set("sadd", "cart", "apple"));
	STRONG(w, 0, change_set("sadd", "cart", "pear"));
	settle(w, 1);
	ASK(w, 1, change_set("srem", "cart", "apple"));
	ASK(w, 0, change_set("sadd", "cart", "apple"));
	settle(w, 0);
	CHECK(w, counts(w).held_losers == 1 && is_in_ledger(w, "apple"), "the ledger lacks the item");
}

static void a_removal_reaches_a_member_that_the_holder_has_not_seen(struct world *w)
{
	STRONG(w, 0, change_set("sadd", "online", "ada"));
	settle(w, 1);
	ASK(w, 1, change_set("sadd", "online", "bob"));
	ASK(w, 1, change_set("sadd", "unseen", "bob"));
	pass(w, USEC_PER_SEC);
	ASK(w, 0, change_set("srem", "online", "bob"));
	ASK(w, 0, change_set("srem", "unseen", "bob"));
	settle(w, 0);
	expect_member(w, "online", "bob", false);
	expect(w, 1, "unseen", NULL);
	CHECK(w, !is_in_ledger(w, "bob"), "the ledger has an entry");
}

static void the_ledger_has_a_member_that_may_have_been_added_again(struct world *w)
{
	STRONG(w, 0, change_set("sadd", "online", "ada"));
	STRONG(w, 0, change_set("sadd", "online", "bob"));
	settle(w, 1);
	ASK(w, 0, change_set("srem", "online", "bob"));
	pass(w, USEC_PER_SEC);
	ASK(w, 1, change_set("srem", "online", "bob"));
	ASK(w, 1, change_set("sadd", "online", "bob"));
	settle(w, 0);
	CHECK(w, is_in_ledger(w, "bob") && counts(w).held_losers == 0, "the conflict is not listed as such");
}

static void a_checked_out_cart_keeps_only_new_items(struct world *w)
{
	STRONG(w, 0, change_set("sadd", "cart", "apple"));
	settle(w, 1);
	ASK(w, 0, del("cart"));
	restart(w, 0);
	pass(w, NOTICED_US);
	ASK(w, 1, change_set("sadd", "cart", "pear"));
	settle(w, 0);
	expect_member(w, "cart", "apple", false);
	expect_member(w, "cart", "pear", true);
}

static void a_ttl_that_has_lost_and_ended_stays_in_the_ledger(struct world *w)
{
	STRONG(w, 0, incr("n"));
	settle(w, 1);
	ASK(w, 0, expire("n", NOTICED_US / USEC_PER_MSEC / 2));
	pass(w, NOTICED_US);
	ASK(w, 1, incr("n"));
	settle(w, 0);
	expect(w, 1, "n", "2");
	CHECK(w, counts(w).held_losers == 1, "there is no loser");
}

/* The others touch by a ballot, and by a transaction. */
static void the_later_set_wins_against_touches_only(struct world *w)
{
	settle(w, 1);
	ASK(w, 1, set("alone", "earlier", HOUR_MS));
	ASK(w, 1, set("locked", "earlier", HOUR_MS), set("appended", "earlier", HOUR_MS));
	pass(w, USEC_PER_SEC);
	ASK(w, 0, set("alone", "later", HOUR_MS), set("locked", "later", HOUR_MS),
	    set("appended", "later", HOUR_MS));
	pass(w, USEC_PER_SEC);
	ASK(w, 1, touch("alone"));
	ASK(w, 1, touch("alone"));
	ASK(w, 1, touch("locked"), append("appended", "!", /* if_present= */ true));
	ASK(w, 1, touch("locked"), touch("appended"));
	settle(w, 0);
	expect(w, 1, "alone", "later");
	expect(w, 1, "locked", "later");
	expect(w, 1, "appended", "earlier!");
	CHECK(w, counts(w).held_losers == 1, "not just the SET before the APPEND has lost");
}

/** Only node 0 accepts the STEPS, and their client sends them again. The others then add MEMBER to the cart. */
static void repeat_after_doubt(struct world *w, const struct txn_step *steps, const char *member)
{
	pass(w, NOTICED_US);
	start_in_doubt(w, 0, steps);
	await(w);
	CHECK(w, w->clients->outcome == UNKNOWN, "the first try is not in doubt");
	CHECK(w, ask(w, 0, /* available= */ true, steps) == HELD, "the repeat is not held");
	pass(w, NOTICED_US);
	CHECK(w, ASK(w, 1, change_set("sadd", "cart", member)) == BY_QUORUM, "the others have no quorum");
	settle(w, 0);
}

static void a_repeat_survives_its_try_in_doubt(struct world *w)
{
	STRONG(w, 0, change_set("sadd", "cart", "apple"));
	repeat_after_doubt(w, STEPS(change_set("sadd", "cart", "pear")), "fig");
	expect_member(w, "cart", "pear", true);
	repeat_after_doubt(w, STEPS(change_set("srem", "cart", "apple")), "kiwi");
	expect_member(w, "cart", "apple", false);

	repeat_after_doubt(
		w, STEPS(change_set("sadd", "cart", "plum"), expire("cart", 5 * NOTICED_US / USEC_PER_MSEC)),
		"lime");
	expect_member(w, "cart", "plum", true);
	CHECK(w, counts(w).held_losers == 0, "there is a loser");
	pass(w, 5 * NOTICED_US);
	expect(w, 1, "cart", NULL);
}

static void an_ended_session_stays_out_of_a_new_one(struct world *w)
{
	settle(w, 7);
	ASK(w, 0, change_set("sadd", "session", "ada"), touch("session"));
	pass(w, USEC_PER_SEC);
	ASK(w, 1, del("session"));
	pass(w, USEC_PER_SEC);
	ASK(w, 2, change_set("sadd", "session", "guest"), touch("session"));
	keep_rows(w, USEC_NEVER);
	settle(w, 2);
	keep_rows(w, 0);
	pass(w, NOTICED_US);
	settle(w, 0);
	expect_member(w, "session", "ada", false);
}

static void a_merge_displaces_no_put_of_another_holder(struct world *w)
{
	STRONG(w, 0, set("n", "5", 0));
	settle(w, 7);
	ASK(w, 1, set("n", "100", 0));
	pass(w, USEC_PER_SEC);
	ASK(w, 0, incr("n"));
	settle(w, 2);
	settle(w, 0);
	expect(w, 1, "n", "100");
}

static void old_hits_stay_in_their_window(struct world *w)
{
	STRONG(w, 0, set("hits", "50", 2 * NOTICED_US / USEC_PER_MSEC));
	settle(w, 1);
	/* The second write of a row has to forget its window by itself. */
	ASK(w, 0, set("own", "9", 100));
	pass(w, USEC_PER_SEC);
	ASK(w, 0, set("own", "50", NOTICED_US / USEC_PER_MSEC), incr("own"));
	ASK(w, 0, incr("hits"));
	pass(w, 2 * NOTICED_US);
	ASK(w, 0, incr("own"), expire("own", HOUR_MS));
	ASK(w, 1, incr("own"), expire("own", HOUR_MS));
	ASK(w, 0, incr("hits"), expire("hits", HOUR_MS));
	ASK(w, 1, incr("hits"), expire("hits", HOUR_MS));
	settle(w, 0);
	expect(w, 1, "hits", "2");
	expect(w, 1, "own", "2");
}

static void old_hits_stay_out_of_a_window_that_a_transaction_opens(struct world *w)
{
	STRONG(w, 0, set("hits", "50", 2 * NOTICED_US / USEC_PER_MSEC));
	settle(w, 1);
	ASK(w, 0, incr("hits"));
	pass(w, NOTICED_US);
	ASK(w, 1, incr("hits"), expire("hits", HOUR_MS), incr("other"));
	settle(w, 0);
	expect(w, 1, "hits", "1");
}

static void a_put_without_a_replica_revives_nothing_after_a_purge(struct world *w)
{
	char key[NAME_SIZE];
	key_on(w, 0, 1, key);
	settle(w, 1);
	usec_t began_us = w->sim.now_us;
	CHECK(w, ASK(w, 0, incr(key)) == REFUSED && w->sim.now_us < began_us + 100 * USEC_PER_MSEC,
	      "an update waits");
	ASK(w, 0, del(key));
	ASK(w, 0, set(key, "stale", 0));
	pass(w, USEC_PER_SEC);
	ASK(w, 1, del(key));
	pass(w, 2 * GRACE_MS * USEC_PER_MSEC);
	settle(w, 0);
	expect(w, 1, key, NULL);
	CHECK(w, counts(w).held_losers == 1 && store_mem_count(w->sim.nodes[0].store, STORE_LEDGER) == 0,
	      "no replica has the loser");
}

static void increments_survive_a_long_absence(struct world *w)
{
	STRONG(w, 0, incr("{a}n"), set("{a}old", "v", 0));
	settle(w, 1);
	ASK(w, 1, set("{a}n", "2", 0), del("{a}old"));
	pass(w, 2 * GRACE_MS * USEC_PER_MSEC);
	ASK(w, 0, incr("{a}n"));
	keep_rows(w, USEC_NEVER);
	cut(w, 0);
	pass(w, GRACE_MS * USEC_PER_MSEC * 3 / 4);
	keep_rows(w, 0);
	expect(w, 0, "{a}n", "3");
}

static void a_get_is_current_while_there_is_a_quorum(struct world *w)
{
	STRONG(w, 0, set("session", "ada", HOUR_MS));
	pass(w, USEC_PER_SEC);
	net_cut(&w->sim.net, 1, 0, true);
	STRONG(w, 1, del("session"));
	ASK(w, 0, get("session"));
	CHECK(w, w->clients->outcome == BY_QUORUM && !has_read(w, "ada"), "an ended session is read");
}

/* The backup keeps node 0 from landing by itself. */
static void survivors_agree_also_when_the_others_return(struct world *w)
{
	char key[NAME_SIZE];
	const struct row row = core_locate(w->sim.nodes[0].cores[0].core, slice_str(key_on(w, 1, 1, key))).row;
	uint32_t replicas = 0;
	for (uint32_t i = 0; i < w->sim.options.node_count; i++)
		replicas |= row_position(&row, w->sim.nodes[i].cores[0].core->self) >= 0 ? 1u << i : 0;
	uint32_t one = (uint32_t)__builtin_ctz(~replicas),
		 other = (uint32_t)__builtin_ctz(~replicas & ~(1u << one));
	settle(w, replicas & ~1u);
	ASK(w, one, set(key, "41", HOUR_MS));
	CHECK(w, ASK(w, other, incr(key)) == HELD && has_read(w, "42"), "the survivors disagree");
	keep_rows(w, USEC_NEVER);
	cut(w, 0);
	for (usec_t end_us = w->sim.now_us + NOTICED_US; w->sim.now_us < end_us && !w->sim.verdict.violated;
	     pass(w, 20 * USEC_PER_MSEC)) {
		ASK(w, one, get(key));
		CHECK(w, has_read(w, "42"), "a get has overtaken a held write");
	}
}

/* The record of a transaction lies where its ID says, so it may lack the quorum that its keys have. */
static void three_of_five_nodes_serve_every_block(struct world *w)
{
	char a[NAME_SIZE], b[NAME_SIZE];
	settle(w, 3);
	for (uint32_t i = 0; i < 30; i++) {
		snprintf(a, sizeof a, "a%u", i);
		snprintf(b, sizeof b, "b%u", i);
		enum outcome outcome = ASK(w, 2 + i % 3, incr(a), incr(b));
		CHECK(w, outcome == BY_QUORUM || outcome == HELD, "the block of %s has failed", a);
	}
}

static void a_busy_session_ends(struct world *w)
{
	for (int round = 0; round < 20; round++) {
		STRONG(w, 0, set("session", "ada", HOUR_MS));
		pass(w, 100 * USEC_PER_MSEC);
		for (uint32_t i = 1; i < CLIENTS; i++)
			start(w, i, i % 3, true, STEPS(touch("session")));
		ASK(w, 0, del("session"));
		expect(w, 1, "session", NULL);
	}
}

static void a_fast_clock_deletes_no_later_value(struct world *w)
{
	settle(w, 1);
	w->sim.nodes[0].offset_us += 5 * (int64_t)NOTICED_US;
	pass(w, NOTICED_US);
	CHECK(w, ASK(w, 0, del("k"), incr("n")) == HELD, "nothing is held");
	pass(w, NOTICED_US);
	STRONG(w, 1, set("k", "later", 0), incr("n"));
	w->sim.nodes[0].offset_us -= 5 * (int64_t)NOTICED_US;
	cut(w, 0);
	pass(w, 8 * NOTICED_US);
	expect(w, 1, "k", "later");
	expect(w, 1, "n", "2");
}

static const struct story stories[] = {
	{increments_add, 3, MUTANT_mergeadds},
	{increments_add, 3, MUTANT_mergemanner},
	{increments_outlive_it_while_the_others_count, 3, MUTANT_mergebegun},
	{an_item_that_the_stale_copy_had_is_not_forgotten, 3, MUTANT_mergenamed},
	{a_removal_reaches_a_member_that_the_holder_has_not_seen, 3, MUTANT_mergenamed},
	{the_ledger_has_a_member_that_may_have_been_added_again, 3, MUTANT_NONE},
	{a_checked_out_cart_keeps_only_new_items, 3, MUTANT_NONE},
	{a_ttl_that_has_lost_and_ended_stays_in_the_ledger, 3, MUTANT_mergeloser},
	{the_later_set_wins_against_touches_only, 3, MUTANT_NONE},
	{a_repeat_survives_its_try_in_doubt, 3, MUTANT_NONE},
	{a_write_lands_once, 3, MUTANT_mergemarks},
	{a_write_lands_once, 3, MUTANT_mergefreeze},
	{increments_land_once_after_a_move, 4, MUTANT_NONE},
	{one_connection_wins_a_set_nx, 5, MUTANT_derivenocheck},
	{a_delete_ends_what_was_born_before_it, 3, MUTANT_mergeborn},
	{a_delete_ends_what_was_born_before_it, 3, MUTANT_mergeseen},
	{a_write_back_revives_no_session_and_is_kept, 3, MUTANT_mergeloser},
	{an_emptied_cart_is_not_deleted, 3, MUTANT_mergeemptied},
	{changes_outlive_a_ttl_that_others_have_extended, 3, MUTANT_mergefreeze},
	{an_ended_session_stays_out_of_a_new_one, 3, MUTANT_mergeolder},
	{a_merge_displaces_no_put_of_another_holder, 3, MUTANT_mergeorigin},
	{old_hits_stay_in_their_window, 3, MUTANT_mergewindow},
	{old_hits_stay_out_of_a_window_that_a_transaction_opens, 3, MUTANT_NONE},
	{a_put_without_a_replica_revives_nothing_after_a_purge, 5, MUTANT_mergeforgot},
	{increments_survive_a_long_absence, 3, MUTANT_mergepurge},
	{a_get_is_current_while_there_is_a_quorum, 3, MUTANT_mergestale},
	{survivors_agree_also_when_the_others_return, 5, MUTANT_mergeroute},
	{survivors_agree_also_when_the_others_return, 5, MUTANT_mergegate},
	{three_of_five_nodes_serve_every_block, 5, MUTANT_NONE},
	{a_busy_session_ends, 3, MUTANT_mergetouch},
	{a_fast_clock_deletes_no_later_value, 3, MUTANT_mergeclock},
};

static void the_stories_are_clean(void **state) { tell_stories(stories, ARRAY_SIZE(stories), /* hunts= */ false); }

static void each_story_needs_its_rule(void **state)
{
	tell_stories(stories, ARRAY_SIZE(stories), /* hunts= */ true);
}

/* ---- The shop ---- */

enum { COUNTERS = 4, CARTS = 40, SESSIONS = 16, TURNS = 10, ORDERS = 800 };

/** Each order counts, or adds an item of its own, or both. Or it uses a session. */
struct order {
	struct token token;
	int counter, cart, ends; /* -1: none */
};

static const char *name_of(char kind, int index, char name[NAME_SIZE])
{
	snprintf(name, NAME_SIZE, "%c%d.", kind, index);
	return name;
}

static void start_order(struct world *w, uint32_t client, uint32_t node, struct order *o, int number)
{
	char counter[NAME_SIZE], key[NAME_SIZE], item[NAME_SIZE];
	struct txn_step steps[STEPS_MAX] = {0}, *step = steps;
	uint32_t kind = below(w, 8);
	int session = (int)below(w, SESSIONS);
	*o = (struct order){.counter = kind < 4 ? (int)below(w, COUNTERS) : -1,
			    .cart = kind >= 3 && kind < 6 ? (int)below(w, CARTS) : -1,
			    .ends = kind >= 6 && below(w, 12) == 0 ? session : -1};
	if (o->counter >= 0)
		*step++ = incr(name_of('n', o->counter, counter));
	if (o->cart >= 0) {
		*step++ = change_set("sadd", name_of('c', o->cart, key), name_of('i', number, item));
		*step = kind == 5 ? touch(key) : *step;
	} else if (kind >= 6) {
		name_of('s', session, key);
		*step = o->ends >= 0 ? del(key)
			: kind == 6  ? touch(key)
				     : set(key, name_of('v', number, item), HOUR_MS);
		step->if_present |= step->update.action == UPDATE_SET;
	}
	start(w, client, node, true, steps)->token = &o->token;
}

static bool is_done(const struct order *o) { return o->token.outcome == BY_QUORUM || o->token.outcome == HELD; }

static void judge_orders(struct world *w, const struct order *orders)
{
	char key[NAME_SIZE], item[NAME_SIZE];
	for (int i = 0; i < COUNTERS; i++) {
		const char *value = value_of(w, 0, name_of('n', i, key));
		long found = value ? strtol(value, NULL, 10) : 0, done = 0, unknown = 0;
		for (const struct order *o = orders; o < orders + ORDERS; o++) {
			done += o->counter == i && is_done(o);
			unknown += o->counter == i && o->token.outcome == UNKNOWN;
		}
		CHECK(w, found >= done && found <= done + unknown,
		      "%s is %ld after %ld increments and %ld in doubt", key, found, done, unknown);
	}
	for (int i = 0; i < CARTS; i++) {
		value_of(w, 0, name_of('c', i, key));
		for (const struct order *o = orders; o < orders + ORDERS; o++) {
			if (o->cart == i && o->token.outcome != UNKNOWN)
				CHECK(w, has_read(w, name_of('i', (int)(o - orders), item)) == is_done(o),
				      "%s is wrong about %s", key, item);
		}
	}
	for (int i = 0; i < SESSIONS; i++) {
		bool is_ended = false, may_be_ended = false, exists = value_of(w, 0, name_of('s', i, key));
		for (const struct order *o = orders; o < orders + ORDERS; o++) {
			is_ended |= o->ends == i && is_done(o);
			may_be_ended |= o->ends == i && o->token.outcome != REFUSED;
		}
		CHECK(w, exists ? !is_ended : may_be_ended, "%s %s", key, exists ? "has returned" : "is lost");
	}
}

/** Cuts or heals the links between the nodes in SIDE and the others. */
static void split(struct world *w, uint32_t side, bool cuts)
{
	for (uint32_t from = 0; from < w->sim.options.node_count; from++) {
		for (uint32_t to = 0; to < w->sim.options.node_count; to++) {
			if ((side >> from ^ side >> to) & 1)
				net_cut(&w->sim.net, from, to, cuts);
		}
	}
}

/** Increments COUNT keys of which node 0 is a replica, through NODE. */
static void count_backlog(struct world *w, uint32_t node, uint64_t count, const char *wanted)
{
	const struct node_core *core = w->sim.nodes[0].cores[0].core;
	char key[NAME_SIZE];
	for (int i = 0; count > 0 && !w->sim.verdict.violated; i++) {
		const struct row row = core_locate(core, slice_str(name_of('b', i, key))).row;
		if (row_position(&row, core->self) < 0)
			continue;
		ASK(w, node, incr(key));
		CHECK(w, strcmp(buf_cstr(&w->clients->value), wanted) == 0, "%s is not %s", key, wanted);
		count--;
	}
}

static bool nothing_is_held(const struct sim *sim)
{
	return counts(container_of(sim, const struct world, sim)).held_writes == 0;
}

static void run_shop(struct world *w)
{
	static struct order orders[ORDERS];
	char key[NAME_SIZE];
	uint32_t nodes = w->sim.options.node_count, side = 0;
	uint64_t backlog = batch_number("KV_SIM_HELD_KEYS", HELD_KEYS_DEFAULT);
	for (int i = 0; i < SESSIONS; i++)
		STRONG(w, 0, set(name_of('s', i, key), "login", HOUR_MS));
	settle(w, 1);
	count_backlog(w, 0, backlog, "1");
	count_backlog(w, 1, backlog, "1");
	CHECK(w, counts(w).held_writes == backlog, "the backlog is not held");
	for (int number = 0, turn = 0; number < ORDERS && !w->sim.verdict.violated;
	     pass(w, (usec_t)below(w, 2) * below(w, 200000))) {
		if (number >= turn * ORDERS / TURNS) {
			uint32_t fault = ++turn == TURNS ? 0 : below(w, 4), some = below(w, 1u << nodes);
			split(w, side, false);
			cut(w, fault == 1 || fault == 2 ? some : 0);
			split(w, side = fault == 3 ? some : 0, true);
		}
		if (below(w, 150) == 0)
			restart(w, below(w, nodes));
		uint32_t client = below(w, CLIENTS), node = below(w, nodes);
		if ((!w->clients[client].host || w->clients[client].outcome != RUNS) &&
		    sim_node_is_ready(&w->sim.nodes[node])) {
			start_order(w, client, node, &orders[number], number);
			number++;
		}
	}
	await(w);
	for (usec_t waited_us = 0; waited_us == 0 || (waited_us < PATIENCE_US && !nothing_is_held(&w->sim));
	     waited_us += NOTICED_US)
		pass(w, NOTICED_US);
	CHECK(w, nothing_is_held(&w->sim), "a held write never lands");
	judge_orders(w, orders);
	count_backlog(w, 1, backlog, "3");
}

static void a_batch_of_seeds_loses_no_order_and_revives_no_session(void **state)
{
	static const uint32_t sizes[] = {3, 5, 6};
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_MERGE_SEEDS", SEEDS_DEFAULT);
	uint32_t failures = 0;
	for (uint64_t seed = first; seed < first + count; seed++)
		failures += fails(run_shop, seed, sizes[seed % ARRAY_SIZE(sizes)]);
	assert_int_equal(failures, 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_stories_are_clean),
		cmocka_unit_test(a_batch_of_seeds_loses_no_order_and_revives_no_session)};
	static const struct CMUnitTest hunts[] = {cmocka_unit_test(each_story_needs_its_rule)};
	if (mutant_is_built() && !getenv("KV_SIM_MERGE_SEEDS"))
		return test_run("sim_merge", hunts);
	return test_run("sim_merge", tests);
}

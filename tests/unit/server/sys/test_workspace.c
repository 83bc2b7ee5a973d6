/* SPDX-License-Identifier: Apache-2.0 */
/* The order in which requests get memory, and who goes on when there is none. */
#include "tests/support/test.h"

#include "base/buf.h"
#include "server/sys/workspace.h"

enum { MIB = 1 << 20, LIMIT = 64 * MIB, SPACES = 4 };

static struct budget budget;
static struct workspace_desk desk;
static struct workspace spaces[SPACES];
static struct buf served;

static void on_wake(struct workspace_desk *woken) { assert_ptr_equal(woken, &desk); }

static void on_turn(struct workspace *w)
{
	buf_printf(&served, "%d%s ", (int)(w - spaces), w->leads ? " leads" : "");
}

static int set_up(void **state)
{
	budget_init(&budget, LIMIT);
	workspace_desk_init(&desk, &budget, on_wake);
	for (int i = 0; i < SPACES; i++)
		spaces[i] = (struct workspace){.desk = &desk, .resume = on_turn};
	return 0;
}

static int tear_down(void **state)
{
	for (int i = 0; i < SPACES; i++)
		workspace_release(&spaces[i]);
	buf_release(&served);
	return budget_used(&budget) == 0 && workspace_waiting_count(&budget) == 0 ? 0 : -1;
}

static void assert_served(const char *expected)
{
	buf_clear(&served);
	workspace_hand_out(&budget);
	workspace_serve(&desk);
	assert_string_equal(buf_cstr(&served), expected);
}

static void a_request_that_would_fit_does_not_overtake(void **state)
{
	assert_true(workspace_resize(&spaces[0], 40 * MIB));
	assert_true(workspace_resize(&spaces[1], 40 * MIB));
	assert_true(spaces[1].leads);

	assert_false(workspace_resize(&spaces[2], 40 * MIB));
	workspace_wait(&spaces[2], 40 * MIB);
	assert_false(workspace_resize(&spaces[3], MIB));
	workspace_wait(&spaces[3], MIB);
	assert_served("");

	workspace_release(&spaces[0]);
	assert_served("2 3 ");
	assert_int_equal(budget_used(&budget), 41 * MIB);
}

static void requests_beyond_the_limit_run_one_at_a_time(void **state)
{
	for (int i = 0; i < SPACES; i++)
		workspace_wait(&spaces[i], 2 * LIMIT);
	assert_served("0 leads ");
	assert_served("");

	workspace_release(&spaces[1]); /* its client has gone */
	workspace_release(&spaces[0]);
	assert_served("2 leads ");
}

static void a_request_that_needs_more_keeps_its_age(void **state)
{
	assert_true(workspace_resize(&spaces[3], 2 * LIMIT));
	workspace_wait(&spaces[0], 30 * MIB);
	workspace_wait(&spaces[1], 30 * MIB);
	assert_served("0 ");

	workspace_wait(&spaces[0], 40 * MIB);
	assert_served("0 ");
}

static void the_oldest_and_the_most_urgent_take_turns(void **state)
{
	static struct workspace_deadline later = {.at_us = 2 * USEC_PER_SEC}, sooner = {.at_us = USEC_PER_SEC};
	spaces[2].deadline = &later;
	spaces[3].deadline = &sooner;
	for (int i = 0; i < SPACES; i++)
		workspace_wait(&spaces[i], MIB);
	assert_served("0 3 1 2 ");
}

static void without_deadlines_the_oldest_and_the_newest_are_received_in_turn(void **state)
{
	for (int i = 0; i < SPACES; i++) {
		spaces[i].stage = WORKSPACE_INPUT;
		workspace_wait(&spaces[i], MIB);
	}
	assert_served("0 3 1 2 ");
}

static void updates_pass_the_queue_within_their_reserve(void **state)
{
	workspace_wait(&spaces[0], MIB);
	assert_false(workspace_fits(&budget, WORKSPACE_WORK, MIB));
	assert_true(workspace_fits_update(&budget, MIB));

	budget_charge(&budget, BUDGET_OPERATIONS, LIMIT / 2);
	assert_false(workspace_fits_update(&budget, MIB));
	budget_refund(&budget, BUDGET_OPERATIONS, LIMIT / 2);

	budget_charge(&budget, BUDGET_REPLIES, 2 * LIMIT);
	assert_false(workspace_fits_update(&budget, MIB));
	budget_refund(&budget, BUDGET_REPLIES, 2 * LIMIT);
}

static void the_next_leader_waits_for_replies_to_be_read(void **state)
{
	budget_charge(&budget, BUDGET_REPLIES, 2 * LIMIT);
	workspace_wait(&spaces[0], MIB);
	assert_served("");
	assert_true(workspace_fits(&budget, WORKSPACE_WORK, MEMORY_TRIFLE_SIZE));

	budget_refund(&budget, BUDGET_REPLIES, 2 * LIMIT);
	assert_served("0 ");
}

static void clients_do_not_take_what_other_nodes_need(void **state)
{
	budget_charge(&budget, BUDGET_INPUT, 2 * LIMIT);
	assert_false(workspace_fits(&budget, WORKSPACE_INPUT, MIB));
	assert_true(workspace_fits(&budget, WORKSPACE_WORK, WORKSPACE_SMALL_SIZE));
	assert_true(budget_allows(&budget, BUDGET_PEER_INPUT));
	assert_true(budget_allows(&budget, BUDGET_WRITES));

	budget_charge(&budget, BUDGET_PEER_INPUT, LIMIT);
	assert_false(budget_allows(&budget, BUDGET_PEER_INPUT));
	budget_refund(&budget, BUDGET_PEER_INPUT, LIMIT);
	budget_refund(&budget, BUDGET_INPUT, 2 * LIMIT);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_request_that_would_fit_does_not_overtake, set_up, tear_down),
		cmocka_unit_test_setup_teardown(requests_beyond_the_limit_run_one_at_a_time, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_request_that_needs_more_keeps_its_age, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_oldest_and_the_most_urgent_take_turns, set_up, tear_down),
		cmocka_unit_test_setup_teardown(without_deadlines_the_oldest_and_the_newest_are_received_in_turn,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(updates_pass_the_queue_within_their_reserve, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_next_leader_waits_for_replies_to_be_read, set_up, tear_down),
		cmocka_unit_test_setup_teardown(clients_do_not_take_what_other_nodes_need, set_up, tear_down),
	};
	return test_run("workspace", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* How a command asks for memory while other threads take and return it. */
#include "tests/support/test.h"

#include "server/redis/engine/resp_room.h"

enum { MIB = 1 << 20, LIMIT = 64 * MIB };

static void on_wake(struct workspace_desk *desk) {}

static void a_command_that_has_lacked_memory_does_not_lead_before_it_waits(void **state)
{
	struct budget budget;
	struct workspace_desk desk;
	budget_init(&budget, LIMIT);
	workspace_desk_init(&desk, &budget, on_wake);

	struct resp_engine engine = {.desk = &desk};
	struct resp_room room;
	resp_room_init(&room, &engine);

	struct workspace rival = {.desk = &desk};
	assert_true(workspace_resize(&rival, 2 * LIMIT) && rival.leads);
	room.held = 2 * LIMIT;
	assert_false(resp_room_charge(&room));

	/* The lead is free again before the command has joined the queue. */
	workspace_release(&rival);
	assert_false(resp_room_charge(&room));
	assert_false(room.space.leads);

	resp_room_wait(&room);
	workspace_hand_out(&budget);
	workspace_serve(&desk);
	assert_true(room.space.leads);
	assert_true(resp_room_charge(&room));

	resp_room_release(&room);
	assert_int_equal(budget_used(&budget), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_command_that_has_lacked_memory_does_not_lead_before_it_waits),
	};
	return test_run("resp_room", tests);
}

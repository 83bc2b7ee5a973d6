/* SPDX-License-Identifier: Apache-2.0 */
/* The order in which large reads get their memory. */
#include "tests/support/test.h"

#include "replication/core/read_room.h"
#include "tests/unit/replication/core_cluster.h"

enum { READERS = 4, HALF = VALUE_SIZE_MAX, LIMIT = 2 * HALF };

static struct read_room rooms[READERS];
static struct buf told;

static void on_room(struct node_core *core, struct read_room *room, bool is_reserved)
{
	buf_printf(&told, "%d:%s ", (int)(room - rooms), is_reserved ? "yes" : "no");
}

static struct cluster *begin(size_t limit)
{
	struct cluster *c = cluster_new(REPLICAS, /* hints_max= */ 0);
	read_rooms_limit(c->nodes[0].core, limit);
	return c;
}

static bool reserve(struct cluster *c, int index, size_t size, usec_t wait_us)
{
	return read_room_reserve(c->nodes[0].core, &rooms[index], size, c->mono_us + wait_us, on_room);
}

static void end(struct cluster *c)
{
	for (int i = 0; i < READERS; i++)
		read_room_release(c->nodes[0].core, &rooms[i]);
	assert_int_equal(read_rooms_memory(c->nodes[0].core), 0);

	buf_release(&told);
	cluster_free(c);
}

static void large_reads_get_their_turn_in_order(void **state)
{
	struct cluster *c = begin(LIMIT);
	assert_true(reserve(c, 0, HALF, USEC_PER_SEC));
	assert_true(reserve(c, 1, HALF / 2, USEC_PER_SEC));
	assert_false(reserve(c, 2, HALF, USEC_PER_SEC));
	assert_false(reserve(c, 3, HALF / 2, USEC_PER_SEC)); /* it would fit */

	read_room_release(c->nodes[0].core, &rooms[1]);
	pass(c, USEC_PER_MSEC);
	assert_string_equal(buf_cstr(&told), "2:yes ");
	assert_int_equal(read_rooms_memory(c->nodes[0].core), LIMIT);
	end(c);
}

static void a_small_read_never_waits_and_a_large_one_until_its_deadline(void **state)
{
	struct cluster *c = begin(LIMIT);
	assert_true(reserve(c, 0, HALF, USEC_PER_SEC));
	assert_true(reserve(c, 1, HALF, USEC_PER_SEC));
	assert_false(reserve(c, 2, READ_ROOM_SMALL_SIZE + 1, 10 * USEC_PER_MSEC));
	assert_true(reserve(c, 3, READ_ROOM_SMALL_SIZE, USEC_PER_SEC));

	pass(c, 20 * USEC_PER_MSEC);
	assert_string_equal(buf_cstr(&told), "2:no ");
	end(c);
}

static void reads_above_the_limit_run_one_at_a_time(void **state)
{
	struct cluster *c = begin(HALF / 4);
	assert_true(reserve(c, 0, HALF, USEC_PER_SEC));
	assert_false(reserve(c, 1, HALF, USEC_PER_SEC));
	assert_false(reserve(c, 2, HALF, USEC_PER_SEC));

	read_room_release(c->nodes[0].core, &rooms[0]);
	pass(c, USEC_PER_MSEC);
	assert_string_equal(buf_cstr(&told), "1:yes ");
	end(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(large_reads_get_their_turn_in_order),
		cmocka_unit_test(a_small_read_never_waits_and_a_large_one_until_its_deadline),
		cmocka_unit_test(reads_above_the_limit_run_one_at_a_time),
	};
	return test_run("read_room", tests);
}

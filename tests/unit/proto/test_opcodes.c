/* SPDX-License-Identifier: Apache-2.0 */
/* The columns of the opcode table agree with each other, and a number without a row is allowed nothing. */
#include "tests/support/test.h"

#include "proto/opcode.h"

#define NUMBER(name, ...) OP_##name,
static const uint16_t opcodes[] = {OPCODES(NUMBER)};

static void a_number_without_a_row_is_allowed_nothing(void **state)
{
	size_t rows = 0;
	for (uint32_t number = 0; number <= UINT16_MAX; number++) {
		uint16_t op = (uint16_t)number;
		if (opcode_body(op, /* reply= */ false) != BODY_UNKNOWN) {
			rows++;
			continue;
		}
		assert_int_equal(opcode_row(op).senders, 0);
		assert_int_equal(opcode_row(op).traits, 0);
		assert_int_equal(opcode_permission(op), PERMIT_NOBODY);
		assert_int_equal(opcode_route(op), ROUTE_NONE);
	}
	assert_int_equal(rows, ARRAY_SIZE(opcodes));
}

static void permissions_fit_senders_and_traits(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(opcodes); i++) {
		uint16_t op = opcodes[i];
		enum opcode_permission needs = opcode_permission(op);
		assert_int_equal(needs == PERMIT_PEER, !opcode_accepts(op, SENDER_CLIENT));
		assert_int_equal(needs == PERMIT_ANYONE, opcode_route(op) == ROUTE_LINK);
		if (needs == PERMIT_READ || needs == PERMIT_WRITE)
			assert_true(opcode_has(op, HAS_KEY) || op == OP_EXPLAIN); /* which has its own body */
		assert_int_equal(needs == PERMIT_STEPS, opcode_has(op, HAS_STEPS));
		if (opcode_has(op, IS_WRITE))
			assert_int_equal(needs, opcode_accepts(op, SENDER_CLIENT) ? PERMIT_WRITE : PERMIT_PEER);
		if (opcode_has(op, HAS_PAGE))
			assert_int_equal(needs, opcode_accepts(op, SENDER_CLIENT) ? PERMIT_SCAN : PERMIT_PEER);
	}
}

static void traits_name_fields_that_the_body_has(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(opcodes); i++) {
		uint16_t op = opcodes[i];
		enum msg_body request = opcode_body(op, /* reply= */ false);
		if (opcode_row(op).traits & (IS_OPERATION | HAS_KEY | HAS_VALUE | HAS_PAGE | HAS_STEPS)) {
			assert_int_equal(request, BODY_REQUEST);
			assert_int_equal(opcode_body(op, /* reply= */ true), BODY_RESULT);
		}
		if (opcode_has(op, HAS_RECORD))
			assert_int_equal(request, BODY_REPLICA);
	}
}

static void only_forming_and_joining_are_open_to_nodes_outside_the_cluster(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(opcodes); i++) {
		uint16_t op = opcodes[i];
		bool open = op == OP_INIT_RESERVE || op == OP_JOIN || op == OP_MAP_PUSH;
		assert_int_equal(opcode_accepts(op, SENDER_STRANGER), open);
		assert_int_equal(opcode_accepts(op, SENDER_REMOVED), open || op == OP_MAP_PULL);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_number_without_a_row_is_allowed_nothing),
		cmocka_unit_test(permissions_fit_senders_and_traits),
		cmocka_unit_test(traits_name_fields_that_the_body_has),
		cmocka_unit_test(only_forming_and_joining_are_open_to_nodes_outside_the_cluster),
	};
	return test_run("opcodes", tests);
}

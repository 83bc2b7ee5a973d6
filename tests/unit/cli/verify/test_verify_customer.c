/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "cli/verify/verify_customer.h"

static void each_key_is_judged_by_what_was_acknowledged(void **state)
{
	const struct verify_customer buyer = {.increments = 5,
					      .doubted_increments = 1,
					      .added = 3,
					      .removed = 2,
					      .doubted = 4,
					      .logged_in = true};
	const struct verify_customer gone = {
		.logged_in = true, .tried_logout = true, .born_us = 1, .ended_us = 2 * CUSTOMER_SKEW_US};
	struct verify_customer raced = gone, doubted = gone;
	raced.born_us = gone.ended_us - 1;
	doubted.born_us = USEC_NEVER;
	const struct {
		const struct verify_customer *customer;
		enum customer_key key;
		struct customer_keys found;
		uint32_t missing;
		bool has_excess;
	} rows[] = {
		{&buyer, CUSTOMER_COUNTER, {.counter = 3}, 2, false},
		{&buyer, CUSTOMER_COUNTER, {.counter = 5}, 0, false},
		{&buyer, CUSTOMER_COUNTER, {.counter = 6}, 0, false},
		{&buyer, CUSTOMER_COUNTER, {.counter = 7}, 0, true},
		{&buyer, CUSTOMER_CART, {.items = 1}, 0, false},
		{&buyer, CUSTOMER_CART, {.items = 7}, 0, false},
		{&buyer, CUSTOMER_CART, {.items = 6}, 1, false},
		{&buyer, CUSTOMER_CART, {.items = 9}, 0, true},
		{&buyer, CUSTOMER_CART, {.items = 1, .repeated = 1}, 0, true},
		{&buyer, CUSTOMER_SESSION, {.has_session = true}, 0, false},
		{&buyer, CUSTOMER_SESSION, {.has_session = false}, 1, false},
		{&gone, CUSTOMER_SESSION, {.has_session = false}, 0, false},
		{&gone, CUSTOMER_SESSION, {.has_session = true}, 1, false},
		{&raced, CUSTOMER_SESSION, {.has_session = true}, 0, false},
		{&doubted, CUSTOMER_SESSION, {.has_session = true}, 0, false},
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const struct customer_finding f =
			verify_customer_judge(rows[i].customer, rows[i].key, &rows[i].found);
		assert_int_equal(f.missing, rows[i].missing);
		assert_int_equal(f.has_excess, rows[i].has_excess);
		assert_int_equal(f.text[0] != '\0', f.has_excess || f.missing > 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(each_key_is_judged_by_what_was_acknowledged)};
	return test_run("verify_customer", tests);
}

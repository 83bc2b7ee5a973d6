/* SPDX-License-Identifier: Apache-2.0 */
/* UPDATE through three cores: its actions, conditions and expiry, and what a retry can still return. */
#include "tests/support/test.h"

#include "tests/unit/replication/core_cluster.h"

#define UPDATE(what, ...) ((struct msg_request){.update.action = UPDATE_##what, __VA_ARGS__})
#define NO_MORE           .bucket = 0

static struct cluster *cluster_with_updates(void)
{
	struct cluster *c = cluster_make(3);
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	return c;
}

static void returns(struct cluster *c, const char *operand, struct msg_request r, const char *value)
{
	assert_int_equal(call(c, (node_id)r.attempt, OP_UPDATE, "k", operand, r), KV_OK);
	assert_false(c->result.update.lost);
	assert_slice_equal(buf_slice(&c->value), slice_str(value));
}

static void refuses(struct cluster *c, const char *operand, struct msg_request r, enum update_refusal why)
{
	enum kv_status status = why == REFUSAL_TOO_LARGE ? KV_TOO_LARGE : KV_CONDITION_FAILED;
	assert_int_equal(call(c, (node_id)r.attempt, OP_UPDATE, "k", operand, r), status);
	assert_int_equal(c->result.update.refusal, why);
}

static uint64_t expiry(const struct cluster *c) { return on_disk(c, 0, "k").expires_ms; }

static void it_needs_consistent_fields(void **state)
{
	struct cluster *c = cluster_with_updates();
	const struct msg_request invalid[] = {
		{.update.action = UPDATE_COLLECTION + 1},
		UPDATE(SET, .update.if_ttl = IF_TTL_ALL + 1),
		UPDATE(SET, .ttl_ms = 1, .update.expires_ms = 1),
		UPDATE(SET, .delta = 1),
		UPDATE(SET, .level = LEVEL_EVENTUAL),
		UPDATE(DELETE, .ttl_ms = 1),
		UPDATE(INCR, .update.want_old = true),
		UPDATE(SPLICE, NO_MORE),
	};
	for (size_t i = 0; i < ARRAY_SIZE(invalid); i++)
		assert_int_equal(call(c, 0, OP_UPDATE, "k", NULL, invalid[i]), KV_INVALID);
	cluster_free(c);
}

static void it_returns_and_compares_the_previous_value(void **state)
{
	struct cluster *c = cluster_with_updates();
	refuses(c, NULL, UPDATE(DELETE, .update.if_match = true), REFUSAL_CONDITION);
	returns(c, "one", UPDATE(SET, .update.want_old = true), "");
	assert_false(c->result.update.existed);
	refuses(c, "twoonE", UPDATE(SET, .update.if_match = true, .update.match_size = 3, .update.want_old = true),
		REFUSAL_CONDITION);
	assert_slice_equal(buf_slice(&c->value), slice_str("one"));
	returns(c, "twoone", UPDATE(SET, .update.if_match = true, .update.match_size = 3), "");
	returns(c, NULL, UPDATE(DELETE, .update.want_old = true), "two");
	assert_true(c->result.update.existed);
	assert_reads(c, 1, "k", NULL);
	cluster_free(c);
}

static void it_sets_keeps_and_clears_the_expiry(void **state)
{
	struct cluster *c = cluster_with_updates();
	uint64_t at = hlc_ms(clock_of(c, 0)) + 60000;
	refuses(c, NULL, UPDATE(KEEP, .ttl_ms = 1000), REFUSAL_CONDITION);
	returns(c, "v", UPDATE(SET, NO_MORE), "");
	struct version before = c->result.version;
	refuses(c, NULL, UPDATE(KEEP, .update.if_ttl = IF_TTL_SOME), REFUSAL_CONDITION);
	refuses(c, NULL, UPDATE(KEEP, .update.expires_ms = at, .update.if_ttl = IF_TTL_LATER), REFUSAL_CONDITION);
	returns(c, NULL, UPDATE(KEEP, .update.expires_ms = at, .update.if_ttl = IF_TTL_EARLIER), "");
	assert_true(version_less(before, c->result.version));
	refuses(c, NULL, UPDATE(KEEP, .ttl_ms = 1000, .update.if_ttl = IF_TTL_NONE), REFUSAL_CONDITION);
	refuses(c, NULL, UPDATE(KEEP, .update.expires_ms = at, .update.if_ttl = IF_TTL_EARLIER), REFUSAL_CONDITION);
	returns(c, "w", UPDATE(SET, .ttl_ms = 5, .update.keep_ttl = true), "");
	assert_int_equal(expiry(c), at);
	returns(c, NULL, UPDATE(KEEP, .update.if_ttl = IF_TTL_SOME), "");
	assert_int_equal(expiry(c), 0);
	returns(c, NULL, UPDATE(KEEP, .update.expires_ms = 1, .update.want_old = true), "w");
	assert_true(on_disk(c, 0, "k").tombstone);
	returns(c, NULL, UPDATE(INCR, .delta = 1, .ttl_ms = 500, .update.keep_ttl = true), "1");
	pass(c, USEC_PER_SEC);
	assert_reads(c, 1, "k", NULL);
	cluster_free(c);
}

static void it_computes_on_bytes_and_numbers(void **state)
{
	struct cluster *c = cluster_with_updates();
	returns(c, "ab", UPDATE(SPLICE, .update.offset = 2), "4");
	returns(c, "c", UPDATE(APPEND, NO_MORE), "5");
	returns(c, "X", UPDATE(SPLICE, .update.offset = 3), "5");
	assert_slice_equal(on_disk(c, 0, "k").value, slice_of("\0\0aXc", 5));
	refuses(c, "X", UPDATE(SPLICE, .update.offset = UINT32_MAX), REFUSAL_TOO_LARGE);
	refuses(c, "1", UPDATE(INCR_FLOAT, NO_MORE), REFUSAL_NOT_FLOAT);
	returns(c, "010", UPDATE(SET, NO_MORE), "");
	refuses(c, NULL, UPDATE(INCR, .delta = 1), REFUSAL_NOT_INTEGER);
	returns(c, "0.5", UPDATE(INCR_FLOAT, NO_MORE), "10.5");
	refuses(c, "inf", UPDATE(INCR_FLOAT, NO_MORE), REFUSAL_NOT_FINITE);
	returns(c, NULL, UPDATE(DELETE, NO_MORE), "");
	returns(c, NULL, UPDATE(INCR, .delta = INT64_MIN), "-9223372036854775808");
	refuses(c, NULL, UPDATE(INCR, .delta = -1), REFUSAL_OVERFLOW);
	cluster_free(c);
}

/** Runs R on a key that holds BEFORE, and returns the request that repeats it through another node. */
static struct msg_request first_try(struct cluster *c, const char *before, const char *operand,
				    struct msg_request r)
{
	returns(c, before, UPDATE(SET, NO_MORE), "");
	pass(c, USEC_PER_SEC);
	r.t0 = clock_of(c, 0) - 1;
	r.rid = (struct request_id){.client = 7, .seq = r.t0 >> 8};
	r.deadline_ms = 5000;
	assert_int_equal(call(c, 0, OP_UPDATE, "k", operand, r), KV_OK);
	r.attempt = 1;
	return r;
}

static void is_lost(struct cluster *c, const char *operand, struct msg_request r)
{
	assert_int_equal(call(c, 1, OP_UPDATE, "k", operand, r), KV_OK);
	assert_true(c->result.update.lost);
	assert_int_equal(c->value.size, 0);
}

static void a_retry_returns_the_same_result_or_says_that_it_is_lost(void **state)
{
	struct cluster *c = cluster_with_updates();
	returns(c, "new", first_try(c, "7 bytes", "new", UPDATE(SET, .update.want_old = true)), "7 bytes");
	returns(c, "new", first_try(c, "8 bytes!", "new", UPDATE(SET, .update.want_old = true)), "8 bytes!");
	assert_true(c->result.update.existed);
	returns(c, NULL, first_try(c, "8 bytes!", NULL, UPDATE(DELETE, .update.want_old = true)), "8 bytes!");
	assert_true(c->result.update.existed);
	returns(c, NULL, first_try(c, "8 bytes!", NULL, UPDATE(DELETE, .if_present = true)), "");
	assert_true(c->result.update.existed);
	returns(c, NULL, first_try(c, "8 bytes!", NULL, UPDATE(KEEP, .update.want_old = true)), "8 bytes!");
	returns(c, "cd", first_try(c, "ab", "cd", UPDATE(APPEND, NO_MORE)), "4");

	struct msg_request again = first_try(c, "-9223372036854775807", NULL, UPDATE(INCR, .delta = -1));
	returns(c, NULL, again, "-9223372036854775808");
	returns(c, NULL, UPDATE(INCR, .delta = 2), "-9223372036854775806");
	is_lost(c, NULL, again);

	again = first_try(c, "1000000", "0.25", UPDATE(INCR_FLOAT, NO_MORE));
	returns(c, "0.25", again, "1000000.25");
	returns(c, "1", UPDATE(INCR_FLOAT, NO_MORE), "1000001.25");
	returns(c, "0.25", again, "1000000.25");
	assert_reads(c, 2, "k", "1000001.25");

	/* The record has no room for so long a result. */
	again = first_try(c, "1000000000000", "0.25", UPDATE(INCR_FLOAT, NO_MORE));
	returns(c, "1", UPDATE(INCR_FLOAT, NO_MORE), "1000000000001.25");
	returns(c, "0.25", again, "1000000000000.25");
	assert_reads(c, 2, "k", "1000000000001.25");
	cluster_free(c);
}

static void a_coordinator_remembers_what_its_own_attempt_replaced(void **state)
{
	struct cluster *c = cluster_with_updates();
	returns(c, "longer than a result", UPDATE(SET, NO_MORE), "");
	pass(c, USEC_PER_SEC);
	uint32_t answers = c->answers;
	drop(c, ANY, 0, OP_ACCEPT, FOR_REPLIES);
	ask(c, 0, OP_UPDATE, "k", "new", UPDATE(SET, .update.want_old = true, .deadline_ms = 5000));
	assert_int_equal(c->answers, answers);
	heal(c);
	pass(c, 3 * USEC_PER_SEC);
	assert_int_equal(c->result.status, KV_OK);
	assert_slice_equal(buf_slice(&c->value), slice_str("longer than a result"));
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_needs_consistent_fields),
		cmocka_unit_test(it_returns_and_compares_the_previous_value),
		cmocka_unit_test(it_sets_keeps_and_clears_the_expiry),
		cmocka_unit_test(it_computes_on_bytes_and_numbers),
		cmocka_unit_test(a_retry_returns_the_same_result_or_says_that_it_is_lost),
		cmocka_unit_test(a_coordinator_remembers_what_its_own_attempt_replaced),
	};
	return test_run("change_update", tests);
}

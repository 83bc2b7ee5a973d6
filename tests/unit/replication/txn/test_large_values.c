/* SPDX-License-Identifier: Apache-2.0 */
/* Writes on large values, on whole cores: which of those are stored again, and what time they get. */
#include "tests/support/test.h"

#include "replication/model/rewrite.h"
#include "replication/txn/txns.h"
#include "tests/unit/replication/txn/bank.h"

enum { KEYS = 130, LARGE_SIZE = 130 << 10, OUTSIDER = 3 };

_Static_assert(KEYS > TXN_FOUND_MAX / LARGE_SIZE && KEYS > TXN_RECORD_KEYS_MAX,
	       "all keys are too much, and need parts");

static char names[KEYS][8];
static struct version versions[KEYS];

static struct cluster *bank_with_large_values(uint32_t count)
{
	static char value[LARGE_SIZE + 1];
	struct cluster *c = bank_in(cluster_make(OUTSIDER + 1));

	memset(value, 'x', LARGE_SIZE);
	for (uint32_t i = 0; i < KEYS; i++)
		snprintf(names[i], sizeof names[i], "k%u", i);
	for (uint32_t i = 0; i < count; i++) {
		assert_int_equal(call(c, 0, OP_PUT, names[i], value, strong), KV_OK);
		versions[i] = on_disk(c, 0, names[i]).ver;
	}
	return c;
}

/** Deletes the first COUNT keys. Unless it is BLIND, it looks at their values. */
static struct msg_request deleting(const struct cluster *c, uint32_t count, bool blind)
{
	static struct txn_step steps[KEYS];

	for (uint32_t i = 0; i < count; i++)
		steps[i] =
			(struct txn_step){STEP_UPDATE, .key = slice_str(names[i]), .update.action = UPDATE_DELETE,
					  .if_present = !blind, .optional = !blind};
	return request(c, (struct msg_txn){count, steps});
}

static void values_beyond_the_limit_are_not_stored_again_and_can_be_deleted_blindly(void **state)
{
	struct cluster *c = bank_with_large_values(KEYS);

	for (node_id node = 0; node <= OUTSIDER; node += OUTSIDER) {
		assert_int_equal(call(c, node, OP_TXN, "", NULL, deleting(c, KEYS, /* blind= */ false)),
				 KV_TOO_LARGE);
		assert_true(ilist_is_empty(&c->nodes[node].core->txns->releases));
	}
	for (uint32_t i = 0; i < KEYS; i++)
		assert_true(version_equal(on_disk(c, 0, names[i]).ver, versions[i]));

	assert_int_equal(call(c, 0, OP_TXN, "", NULL, deleting(c, KEYS, /* blind= */ true)), KV_OK);
	pass(c, USEC_PER_SEC);
	for (uint32_t i = 0; i < KEYS; i++)
		assert_true(on_disk(c, 0, names[i]).tombstone);
	assert_clean(c);
	cluster_free(c);
}

static void a_large_value_within_the_limit_is_part_of_the_transaction(void **state)
{
	struct cluster *c = bank_with_large_values(1);
	assert_int_equal(call(c, OUTSIDER, OP_TXN, "", NULL, deleting(c, KEYS, /* blind= */ false)), KV_OK);
	assert_int_equal(call(c, 1, OP_GET, names[0], NULL, strong), KV_NOT_FOUND);
	cluster_free(c);
}

static enum kv_status lock(struct cluster *c, hlc_t t0, uint32_t value_max)
{
	static uint64_t last_id;
	const struct rewrite cmd = {
		.kind = REWRITE_LOCK, .name = {{1, 1}, t0, version_of_node(t0, 1)}, .value_max = value_max};
	struct blob *bytes = rewrite_encode(&cmd);
	const struct msg m = {.opcode = OP_REWRITE,
			      .id = ++last_id,
			      .epoch = c->map.epoch,
			      .request = {.key = slice_str("a"),
					  .value = blob_slice(bytes),
					  .level = LEVEL_STRONG,
					  .forwarded = true}};
	struct arena arena;

	keep(c, 0, OUTSIDER, OP_REWRITE, FOR_REPLIES);
	tell(c, OUTSIDER, 0, &m);
	pass(c, TXN_PATIENCE_US / 2);
	heal(c);
	assert_int_equal(kept_count(c), 1);
	enum kv_status status = kept_msg(c, &arena).result.status;

	arena_release(&arena);
	frames_free(&c->kept);
	blob_unref(bytes);
	return status;
}

/* With its intent, the value is larger than the LOCK allows. */
static void a_lock_that_is_sent_again_is_not_declined(void **state)
{
	struct cluster *c = bank_with_large_values(0);
	hlc_t t0 = clock_of(c, 0);

	assert_int_equal(lock(c, t0, /* value_max= */ 1), KV_CONDITION_FAILED);
	assert_int_equal(on_disk(c, 0, "a").intent, INTENT_NONE);
	assert_int_equal(lock(c, t0, /* value_max= */ 2), KV_OK);
	assert_int_equal(lock(c, t0, /* value_max= */ 2), KV_OK);
	cluster_free(c);
}

static void a_patient_sender_gets_the_time_that_a_large_value_takes(void **state)
{
	static char value[TXN_BYTES_PER_SEC / 2 + 1];
	memset(value, 'x', sizeof value - 1);

	for (uint16_t wishes = 0; wishes <= WISH_PATIENT; wishes += WISH_PATIENT) {
		struct cluster *c = bank();
		const struct msg_request splice = {.level = LEVEL_STRONG,
						   .deadline_ms = 200,
						   .update.action = UPDATE_SPLICE,
						   .local.wishes = wishes};
		assert_int_equal(call(c, 0, OP_PUT, "a", value, strong), KV_OK);

		uint32_t answers = c->answers;
		keep(c, 0, ANY, OP_ACCEPT, FOR_REQUESTS);
		ask(c, 0, OP_UPDATE, "a", "y", splice);
		pass(c, 300 * USEC_PER_MSEC);
		heal(c);
		release_kept(c);

		assert_int_equal(c->answers, answers + 1);
		assert_int_equal(c->result.status, wishes == WISH_PATIENT ? KV_OK : KV_IN_DOUBT);
		cluster_free(c);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		WITH_JOURNAL(values_beyond_the_limit_are_not_stored_again_and_can_be_deleted_blindly),
		WITH_BOTH(a_large_value_within_the_limit_is_part_of_the_transaction),
		WITH_INTENTS(a_lock_that_is_sent_again_is_not_declined),
		WITH_BOTH(a_patient_sender_gets_the_time_that_a_large_value_takes),
	};
	return test_run("large_values", tests);
}

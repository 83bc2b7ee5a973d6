/* SPDX-License-Identifier: Apache-2.0 */
/* Conditions, sums, sessions, and what became of a write. */
#include "tests/support/test.h"

#include <kv/admin.h>
#include <kv/catalog.h>
#include <kv/types.h>
#include <kv/update.h>
#include <pthread.h>

#include "base/bytes.h"
#include "proto/keyhash.h"
#include "tests/support/bed.h"

static const struct kv_options defaults = KV_OPTIONS_INIT;

static enum kv_status put(struct bed *b, const struct kv_options *o, const char *value, struct kv_item *ret_item)
{
	return kv_put(b->client, o, kv_slice_str("k"), kv_slice_str(value), ret_item, &b->err);
}

static void assert_item(struct kv_item *item, const char *value, struct kv_version version)
{
	assert_non_null(item->value.data);
	assert_int_equal(item->value.size, strlen(value));
	assert_memory_equal(item->value.data, value, strlen(value));
	assert_int_equal(kv_version_compare(item->version, version), 0);
	kv_item_release(item);
}

/* ---- Conditions ---- */

static void a_refusal_that_a_node_has_retried_does_not_call_the_key_absent(void **state)
{
	struct bed b = bed_make(1, "20000");
	struct kv_item item;
	assert_int_equal(put(&b, &defaults, "v", &item), KV_OK);
	const struct kv_version version = item.version;
	kv_item_release(&item);

	fake_script(b.f, 0,
		    (struct fake_step){FAKE_STATUS, 1, KV_CONDITION_FAILED,
				       .update = {REFUSAL_CONDITION, .lost = true}});
	const struct kv_slice other = kv_slice_str("other");
	struct kv_update update = KV_UPDATE_INIT(KV_UPDATE_DELETE);
	update.if_value = &other;
	assert_int_equal(kv_update(b.client, NULL, kv_slice_str("k"), &update, &item, &b.err), KV_CONDITION_FAILED);

	assert_true(kv_item_existed(&item));
	assert_item(&item, "v", version);
	bed_free(&b);
}

static void a_condition_is_sent_as_such_and_strong(void **state)
{
	struct bed b = bed_make(1, "20000");
	struct kv_options o = defaults;
	o.if_absent = true;
	o.fence = 4;
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	assert_int_equal(fake_request(b.f, 0).opcode, OP_CAS);
	assert_int_equal(fake_request(b.f, 0).level, LEVEL_STRONG);
	assert_int_equal(fake_request(b.f, 0).fence, 4);
	assert_true(fake_request(b.f, 0).has_expected);
	o = defaults;
	o.if_present = true;
	assert_int_equal(kv_del(b.client, &o, kv_slice_str("k"), NULL, &b.err), KV_OK);
	assert_int_equal(fake_request(b.f, 1).opcode, OP_DEL);
	assert_int_equal(fake_request(b.f, 1).level, LEVEL_STRONG);
	assert_true(fake_request(b.f, 1).if_present);
	bed_free(&b);
}

static void a_condition_that_fails_tells_what_is_there(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	struct kv_item item, there;
	o.if_present = true;
	assert_int_equal(put(&b, &o, "v", &item), KV_CONDITION_FAILED);
	assert_false(b.err.in_doubt);
	assert_int_equal(kv_version_compare(item.version, (struct kv_version){0}), 0);
	assert_null(item.value.data);
	kv_item_release(&item);

	o = defaults;
	o.if_absent = true;
	assert_int_equal(put(&b, &o, "", &there), KV_OK);
	assert_int_equal(put(&b, &o, "w", &item), KV_CONDITION_FAILED);
	assert_item(&item, "", there.version);
	kv_item_release(&there);
	bed_free(&b);
}

static void a_value_is_compared_by_its_hash(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	uint64_t hash = kv_hash(kv_slice_str("old"));
	o.expected_hash = &hash;
	assert_int_equal(put(&b, &defaults, "old", NULL), KV_OK);
	assert_int_equal(put(&b, &o, "new", NULL), KV_OK);
	assert_int_equal(put(&b, &o, "newer", NULL), KV_CONDITION_FAILED);
	bed_free(&b);
}

static void compare_and_set_takes_the_version_read_or_none(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_item first, second;
	struct kv_slice key = kv_slice_str("k");
	assert_int_equal(kv_cas(b.client, NULL, key, NULL, kv_slice_str("1"), &first, &b.err), KV_OK);
	assert_int_equal(kv_cas(b.client, NULL, key, NULL, kv_slice_str("2"), &second, &b.err),
			 KV_CONDITION_FAILED);
	assert_item(&second, "1", first.version);
	assert_int_equal(kv_cas(b.client, NULL, key, &first.version, kv_slice_str("2"), NULL, &b.err), KV_OK);
	assert_int_equal(kv_cas(b.client, NULL, key, &first.version, kv_slice_str("3"), NULL, &b.err),
			 KV_CONDITION_FAILED);
	struct kv_options o = defaults;
	o.if_absent = true;
	assert_int_equal(kv_cas(b.client, &o, key, NULL, kv_slice_str("4"), NULL, &b.err), KV_INVALID);
	kv_item_release(&first);
	bed_free(&b);
}

static void each_key_of_a_batch_has_its_condition(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	struct kv_outcome outcomes[2];
	struct kv_pair pairs[2] = {{kv_slice_str("k"), kv_slice_str("v")}, {kv_slice_str("l"), kv_slice_str("v")}};
	assert_int_equal(put(&b, &o, "old", NULL), KV_OK);
	o.if_absent = true;
	assert_int_equal(kv_mput(b.client, &o, pairs, 2, outcomes, &b.err), KV_CONDITION_FAILED);
	assert_int_equal(outcomes[0].error.status, KV_CONDITION_FAILED);
	assert_int_equal(outcomes[0].item.value.size, 3);
	assert_int_equal(outcomes[1].error.status, KV_OK);
	kv_outcomes_release(outcomes, 2);
	struct kv_write_id id = {.t0 = 1, .client = 1};
	o.write = &id;
	assert_int_equal(kv_mput(b.client, &o, pairs, 2, outcomes, &b.err), KV_INVALID);
	bed_free(&b);
}

/* ---- Sums and sizes ---- */

static void sums_and_sizes_come_back(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_slice key = kv_slice_str("n");
	struct kv_item item;
	int64_t sum;
	uint64_t size;
	assert_int_equal(kv_add(b.client, NULL, key, 5, &sum, NULL, &b.err), KV_OK);
	assert_int_equal(sum, 5);
	assert_int_equal(kv_add(b.client, NULL, key, -12, &sum, &item, &b.err), KV_OK);
	assert_int_equal(sum, -7);
	assert_int_equal(item.write.seq, fake_request(b.f, 1).rid.seq);
	kv_item_release(&item);
	assert_int_equal(kv_append(b.client, NULL, key, kv_slice_str("00"), &size, NULL, &b.err), KV_OK);
	assert_int_equal(size, 4);
	assert_int_equal(kv_get(b.client, NULL, key, &item, &b.err), KV_OK);
	int64_t number;
	assert_true(kv_item_number(&item, &number));
	assert_int_equal(number, -700);
	kv_item_release(&item);
	assert_int_equal(fake_request(b.f, 2).level, LEVEL_STRONG);
	bed_free(&b);
}

static void a_sum_whose_answer_was_lost_is_added_once(void **state)
{
	struct bed b = bed_make(3, "20000");
	int64_t sum;
	bed_script(&b, "n", FAKE_APPLY_DROP, 1);
	assert_int_equal(kv_add(b.client, NULL, kv_slice_str("n"), 5, &sum, NULL, &b.err), KV_OK);
	assert_int_equal(sum, 5);
	assert_int_equal(fake_request_count(b.f), 2);
	assert_int_equal(fake_request(b.f, 1).attempt, 1);
	assert_true(fake_request(b.f, 0).t0 == fake_request(b.f, 1).t0);
	bed_free(&b);
}

static bool reads_as(const char *text, int64_t expected)
{
	struct kv_item item = {.value = kv_slice_str(text)};
	int64_t number = 0;
	return kv_item_number(&item, &number) && number == expected;
}

static void only_decimal_numbers_of_64_bits_are_numbers(void **state)
{
	static const char *const others[] = {
		"", "-", "+1", " 1", "1 ", "1.0", "0x1", "9223372036854775808", "-9223372036854775809", "--1"};
	int64_t number;
	assert_true(reads_as("0", 0));
	assert_true(reads_as("9223372036854775807", INT64_MAX));
	assert_true(reads_as("-9223372036854775808", INT64_MIN));
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		struct kv_item item = {.value = kv_slice_str(others[i])};
		assert_false(kv_item_number(&item, &number));
	}
	assert_false(kv_item_number(&(struct kv_item){0}, &number));
}

/* ---- What became of a write ---- */

static void a_write_in_doubt_has_an_id_that_tells_what_became_of_it(void **state)
{
	struct bed b = bed_make(1, "300");
	struct kv_slice key = kv_slice_str("k");
	enum kv_write_outcome outcome;
	struct kv_item item;
	char text[KV_WRITE_TEXT_SIZE(1)];
	int64_t number;
	/* One carried out, whose answers are lost. */
	bed_script(&b, "k", FAKE_APPLY_DROP, 1);
	bed_script(&b, "k", FAKE_IGNORE, 5);
	assert_int_not_equal(kv_add(b.client, NULL, key, 3, NULL, NULL, &b.err), KV_OK);
	assert_true(b.err.in_doubt);
	struct kv_write_id id = b.err.write;
	assert_true(id.attempt > 0);
	kv_close(b.client, 0);
	fake_stop(b.f);

	b = bed_make(3, "20000");
	struct kv_options o = defaults;
	id.attempt = 0;
	o.write = &id;
	assert_int_equal(kv_add(b.client, &o, key, 3, NULL, NULL, &b.err), KV_OK);
	assert_int_equal(kv_outcome(b.client, NULL, key, &id, &outcome, &item, &b.err), KV_OK);
	assert_int_equal(outcome, KV_WRITE_COMMITTED);
	assert_true(kv_item_number(&item, &number));
	assert_int_equal(number, 3);
	assert_true(item.version.hlc != 0);
	kv_item_release(&item);
	kv_write_id_format(&id, key, text, sizeof text);
	assert_int_equal(kv_outcome_text(b.client, NULL, text, &outcome, NULL, &b.err), KV_OK);
	assert_int_equal(outcome, KV_WRITE_COMMITTED);
	assert_int_equal(kv_outcome_text(b.client, NULL, "what", &outcome, NULL, &b.err), KV_INVALID);
	bed_free(&b);
}

static void a_write_found_not_applied_never_is(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_write_id id;
	enum kv_write_outcome outcome;
	assert_int_equal(kv_write_id_new(b.client, 0, &id, &b.err), KV_OK);
	assert_int_equal(id.attempt, 0);
	assert_true(id.t0 >= FAKE_HLC);
	assert_int_equal(kv_outcome(b.client, NULL, kv_slice_str("k"), &id, &outcome, NULL, &b.err), KV_OK);
	assert_int_equal(outcome, KV_WRITE_NOT_APPLIED);
	assert_string_equal(kv_write_outcome_name(outcome), "not_applied");
	struct kv_options o = defaults;
	o.level = KV_LEVEL_STRONG;
	o.write = &id;
	assert_int_equal(put(&b, &o, "v", NULL), KV_CONDITION_FAILED);
	assert_false(b.err.in_doubt);
	bed_free(&b);
}

/** Another write in its lane says that it is over: it was in doubt for ever, and never made. */
static void an_id_given_away_keeps_its_lane(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_write_id id;
	struct kv_options o = defaults;
	assert_int_equal(kv_write_id_new(b.client, 0, &id, &b.err), KV_OK);
	o.level = KV_LEVEL_STRONG;
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	assert_int_not_equal(fake_request(b.f, 0).rid.client, id.client);
	bed_free(&b);
}

/** What the session saw was written with a clock that this client has not heard of. */
static void a_write_in_a_session_is_newer_than_what_the_session_saw(void **state)
{
	struct bed b = bed_make(3, "20000");
	uint8_t token[26] = {1};
	hlc_t seen = FAKE_HLC + hlc_from_ms(200);
	store_le64(token + 2, session_key_hash(0, slice_str("k")));
	store_le64(token + 10, seen);
	struct kv_options o = defaults;
	o.session = kv_session_new();
	assert_int_equal(kv_session_import(o.session, kv_slice_of(token, sizeof token), NULL), KV_OK);
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	assert_true(fake_request(b.f, 0).t0 > seen);
	/* A damaged token from far ahead had all writes of the client refused. */
	store_le64(token + 10, FAKE_HLC + hlc_from_ms(3600000));
	assert_int_equal(kv_session_import(o.session, kv_slice_of(token, sizeof token), NULL), KV_OK);
	fake_script(b.f, fake_owner(b.f, "k"), (struct fake_step){FAKE_STATUS, .count = 1, .status = KV_INVALID});
	assert_int_equal(put(&b, &o, "v", NULL), KV_INVALID);
	assert_int_equal(put(&b, &defaults, "v", NULL), KV_OK);
	assert_true(fake_request(b.f, 2).t0 < FAKE_HLC + hlc_from_ms(3600000));
	kv_session_free(o.session);
	bed_free(&b);
}

static void a_write_with_an_id_given_is_sent_as_that_write(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_write_id id;
	struct kv_options o = defaults;
	struct kv_item item;
	assert_int_equal(kv_write_id_new(b.client, 0, &id, &b.err), KV_OK);
	o.level = KV_LEVEL_STRONG;
	o.write = &id;
	assert_int_equal(put(&b, &o, "v", &item), KV_OK);
	assert_true(item.write.t0 == id.t0 && item.write.seq == id.seq && item.write.client == id.client);
	assert_int_equal(item.write.attempt, 1);
	kv_item_release(&item);
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK); /* as after a crash */
	for (uint32_t i = 0; i < 2; i++) {
		struct fake_request r = fake_request(b.f, i);
		assert_true(r.t0 == id.t0 && r.rid.seq == id.seq && r.rid.client == id.client);
		assert_int_equal(r.attempt, 1);
	}
	id.client = 0;
	assert_int_equal(put(&b, &o, "v", NULL), KV_INVALID);
	bed_free(&b);
}

static void a_failure_under_a_given_id_keeps_its_status_and_is_in_doubt_unless_all_tries_fail(void **state)
{
	const enum kv_status refusals[] = {KV_UNAVAILABLE, KV_OVERLOADED, KV_DENIED,
					   KV_REFUSED,     KV_NO_SPACE,   KV_INVALID};
	for (size_t i = 0; i < ARRAY_SIZE(refusals); i++) {
		struct bed b = bed_make(1, "20000");
		struct kv_write_id id;
		struct kv_options o = defaults;
		bool definite = refusals[i] == KV_INVALID;
		assert_int_equal(kv_write_id_new(b.client, 0, &id, &b.err), KV_OK);
		o.write = &id;
		bed_script_status(&b, "k", refusals[i], /* in_doubt= */ false, 100);
		assert_int_equal(put(&b, &o, "v", NULL), refusals[i]);
		assert_int_equal(b.err.in_doubt, !definite);
		assert_int_equal(b.err.write.seq, definite ? 0 : id.seq);
		bed_free(&b);
	}
}

static void a_refusal_keeps_its_status_unless_a_try_of_the_same_call_is_in_doubt(void **state)
{
	for (int lost = 0; lost < 2; lost++) {
		struct bed b = bed_make(1, "20000");
		struct kv_write_id id;
		struct kv_options o = defaults;
		assert_int_equal(kv_write_id_new(b.client, 0, &id, &b.err), KV_OK);
		o.write = &id;
		if (lost)
			bed_script(&b, "k", FAKE_APPLY_DROP, 1);
		bed_script_status(&b, "k", KV_NO_SPACE, /* in_doubt= */ true, 100); /* as for every retry */
		assert_int_equal(put(&b, &o, "v", NULL), lost ? KV_IN_DOUBT : KV_NO_SPACE);
		assert_true(b.err.in_doubt);
		bed_free(&b);
	}
}

static void a_write_under_a_given_id_is_in_doubt_even_if_it_is_not_sent(void **state)
{
	struct bed b = bed_make(1, "20000");
	struct kv_write_id id;
	struct kv_options o = defaults;
	assert_int_equal(kv_write_id_new(b.client, 0, &id, &b.err), KV_OK);
	fake_freeze(b.f, 0);
	kv_close(b.client, 0);
	b.client = bed_open_client(fake_endpoints(b.f), "50");
	o.write = &id;
	assert_int_not_equal(put(&b, &o, "v", NULL), KV_OK);
	assert_true(b.err.in_doubt);
	assert_int_equal(fake_request_count(b.f), 0);
	bed_free(&b);
}

static void no_id_is_made_without_a_cluster(void **state)
{
	struct fake_server *f = fake_start_empty(1);
	struct bed b = {.f = f, .client = bed_open_client(fake_endpoints(f), "20000")};
	struct kv_write_id id;
	assert_int_equal(kv_write_id_new(b.client, 0, &id, &b.err), KV_NOT_READY);
	bed_free(&b);
}

/* ---- Sessions and bounds ---- */

static void a_session_sends_what_it_saw_of_the_key(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_session *session = kv_session_new();
	struct kv_options o = defaults;
	struct kv_item wrote;
	o.session = session;
	assert_int_equal(put(&b, &o, "v", &wrote), KV_OK);
	assert_int_equal(fake_request(b.f, 0).level, LEVEL_SESSION);
	assert_int_equal(fake_request(b.f, 0).session_size, 2 + 24);
	assert_int_equal(kv_get(b.client, &o, kv_slice_str("k"), NULL, &b.err), KV_OK);
	struct fake_request read = fake_request(b.f, 1);
	assert_int_equal(read.session_size, 2 + 2 * 24);
	assert_true(load_le64(read.session + 2) == session_key_hash(0, slice_str("k")));
	assert_true(load_le64(read.session + 10) == wrote.version.hlc);
	assert_true(load_le64(read.session + 18) == wrote.version.id);
	assert_int_equal(kv_get(b.client, &o, kv_slice_str("other"), NULL, &b.err), KV_NOT_FOUND);
	assert_int_equal(fake_request(b.f, 2).session_size, 2 + 24);
	kv_item_release(&wrote);
	kv_session_free(session);
	bed_free(&b);
}

static void a_session_sees_what_is_done_at_other_levels(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_session *session = kv_session_new();
	struct kv_options o = defaults;
	o.session = session;
	o.level = KV_LEVEL_STRONG;
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	assert_int_equal(fake_request(b.f, 0).level, LEVEL_STRONG);
	o.level = KV_LEVEL_SESSION;
	assert_int_equal(kv_get(b.client, &o, kv_slice_str("k"), NULL, &b.err), KV_OK);
	assert_int_equal(fake_request(b.f, 1).session_size, 2 + 2 * 24);
	kv_session_free(session);
	bed_free(&b);
}

static void without_a_session_the_client_has_one(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	o.level = KV_LEVEL_SESSION;
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	assert_int_equal(kv_get(b.client, &o, kv_slice_str("k"), NULL, &b.err), KV_OK);
	assert_int_equal(fake_request(b.f, 1).session_size, 2 + 2 * 24);
	bed_free(&b);
}

static void a_bounded_read_tells_how_old_it_may_be(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	struct kv_item item;
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	o.level = KV_LEVEL_BOUNDED;
	o.staleness_ms = 250;
	assert_int_equal(kv_get(b.client, &o, kv_slice_str("k"), &item, &b.err), KV_OK);
	assert_int_equal(item.staleness_ms, 7);
	assert_int_equal(fake_request(b.f, 1).staleness_ms, 250);
	kv_item_release(&item);
	o.staleness_ms = 0;
	assert_int_equal(kv_get(b.client, &o, kv_slice_str("k"), NULL, &b.err), KV_OK);
	assert_int_equal(fake_request(b.f, 2).staleness_ms, 1000);
	assert_int_equal(put(&b, &o, "v", NULL), KV_INVALID);
	bed_free(&b);
}

/* ---- Not waiting ---- */

struct seen {
	pthread_mutex_t lock;
	pthread_cond_t changed;
	int count;
	enum kv_status status[8];
	int64_t number[8];
	enum kv_write_outcome outcome;
};

struct slot {
	struct seen *seen;
	int at;
};

static void on_answer(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	struct slot *slot = arg;
	struct seen *seen = slot->seen;
	pthread_mutex_lock(&seen->lock);
	seen->status[slot->at] = error->status;
	if (!kv_item_number(item, &seen->number[slot->at]))
		seen->number[slot->at] = -1;
	if (kv_item_outcome(item))
		seen->outcome = kv_item_outcome(item);
	seen->count++;
	pthread_cond_signal(&seen->changed);
	pthread_mutex_unlock(&seen->lock);
}

static void wait_for(struct seen *seen, int count)
{
	pthread_mutex_lock(&seen->lock);
	while (seen->count < count)
		pthread_cond_wait(&seen->changed, &seen->lock);
	pthread_mutex_unlock(&seen->lock);
}

static void every_update_has_a_form_that_does_not_wait(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_client *c = b.client;
	struct kv_slice key = kv_slice_str("k"), one = kv_slice_str("1");
	struct seen seen = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};
	struct slot slots[5];
	struct kv_session *session = kv_session_new();
	struct kv_options o = defaults;
	struct kv_write_id id;
	for (int i = 0; i < 5; i++)
		slots[i] = (struct slot){&seen, i};
	assert_int_equal(kv_write_id_new(c, 0, &id, NULL), KV_OK);
	assert_int_equal(kv_cas_async(c, NULL, key, NULL, one, on_answer, &slots[0], NULL), KV_OK);
	wait_for(&seen, 1);
	assert_int_equal(kv_add_async(c, NULL, key, 2, on_answer, &slots[1], NULL), KV_OK);
	wait_for(&seen, 2);
	assert_int_equal(kv_append_async(c, NULL, key, one, on_answer, &slots[2], NULL), KV_OK);
	wait_for(&seen, 3);
	assert_int_equal(kv_outcome_async(c, NULL, key, &id, on_answer, &slots[3], NULL), KV_OK);
	o.session = session;
	assert_int_equal(kv_get_async(c, &o, key, on_answer, &slots[4], NULL), KV_OK);
	kv_session_free(session); /* the request has what it needs */
	wait_for(&seen, 5);
	for (int i = 0; i < 5; i++)
		assert_int_equal(seen.status[i], KV_OK);
	assert_int_equal(seen.number[1], 3);
	assert_int_equal(seen.number[2], 2);
	assert_int_equal(seen.outcome, KV_WRITE_NOT_APPLIED);
	assert_int_equal(kv_cas_async(c, NULL, key, NULL, one, NULL, NULL, NULL), KV_INVALID);
	assert_int_equal(kv_outcome_async(c, NULL, key, NULL, on_answer, NULL, NULL), KV_INVALID);
	bed_free(&b);
}

/* ---- Retries and the policy of the bucket ---- */

/** It records no level. */
static const struct kv_write_id unlabelled = {.t0 = 1, .client = 7, .seq = REQUEST_LANE | REQUEST_LANE_SETTLED | 1};

static struct fake_request last_request(struct bed *b) { return fake_request(b->f, fake_request_count(b->f) - 1); }

static void a_retry_takes_the_acks_of_its_bucket_and_stays_the_same_write(void **state)
{
	const enum msg_level levels[] = {LEVEL_EVENTUAL, LEVEL_SESSION};
	for (size_t i = 0; i < ARRAY_SIZE(levels); i++) {
		struct bed b = bed_make(3, "20000");
		fake_set_policy(b.f, (struct bucket_policy){.acks = ACKS_ONE});
		assert_int_equal(put(&b, NULL, "v", NULL), KV_OK);
		uint32_t before = fake_request_count(b.f);

		fake_set_policy(b.f, (struct bucket_policy){.level = levels[i], .acks = ACKS_ALL});
		bed_script(&b, "k", FAKE_DROP, 1);
		assert_int_equal(put(&b, NULL, "v", NULL), KV_OK);
		struct fake_request first = fake_request(b.f, before), last = last_request(&b);
		assert_int_equal(last.acks, ACKS_ALL);
		assert_int_equal(last.level, levels[i]);
		assert_true(last.t0 == first.t0 && last.rid.seq == first.rid.seq && last.attempt > 0);
		bed_free(&b);
	}
}

static void an_unanswered_eventual_write_to_a_strong_bucket_ends_in_doubt(void **state)
{
	const struct bucket_policy policies[] = {{.level = LEVEL_STRONG}, {.strong_writes = true}};
	for (size_t i = 0; i < 2 * ARRAY_SIZE(policies); i++) {
		struct bed b = bed_make(3, "20000");
		struct kv_options o = defaults;
		const struct kv_write_id id = unlabelled;
		o.write = i % 2 ? &id : NULL;
		o.acks = KV_ACKS_ONE;
		fake_set_policy(b.f, policies[i / 2]);
		bed_script(&b, "k", FAKE_DROP, 1);
		assert_int_equal(put(&b, &o, "v", NULL), KV_IN_DOUBT);
		assert_true(b.err.in_doubt);
		assert_int_equal(fake_request_count(b.f), 2);
		assert_int_equal(put(&b, NULL, "v", NULL), KV_OK);
		assert_int_equal(fake_request(b.f, 2).level, LEVEL_STRONG);
		bed_free(&b);
	}
}

static void a_plain_write_has_the_level_strong_unless_its_bucket_has_chosen(void **state)
{
	const struct bucket_policy policies[] = {
		{0}, {.ttl_ms = 1000}, {.acks = ACKS_ONE}, {.replies = REPLIES_ALL}};
	for (size_t i = 0; i < ARRAY_SIZE(policies); i++) {
		struct bed b = bed_make(3, "20000");
		enum msg_level level = i < 2 ? LEVEL_STRONG : LEVEL_EVENTUAL;
		fake_set_policy(b.f, policies[i]);

		assert_int_equal(put(&b, NULL, "v", NULL), KV_OK);
		assert_int_equal(last_request(&b).level, level);
		assert_int_equal(kv_get(b.client, NULL, kv_slice_str("k"), NULL, NULL), KV_OK);
		assert_int_equal(last_request(&b).level, level);
		bed_free(&b);
	}
}

static void an_unanswered_first_write_stays_strong_unless_that_is_too_little(void **state)
{
	const struct bucket_policy policies[] = {{0},
						 {.strong_writes = true},
						 {.level = LEVEL_EVENTUAL},
						 {.level = LEVEL_SESSION},
						 {.acks = ACKS_ALL}};
	for (size_t i = 0; i < ARRAY_SIZE(policies); i++) {
		struct bed b = bed_make(3, "20000");
		fake_set_policy(b.f, policies[i]);
		bed_script(&b, "k", FAKE_DROP, 1);

		assert_int_equal(put(&b, NULL, "v", NULL), policies[i].acks == ACKS_ALL ? KV_IN_DOUBT : KV_OK);
		assert_int_equal(last_request(&b).level, LEVEL_STRONG);
		assert_int_equal(last_request(&b).session_size > 0, policies[i].level == LEVEL_SESSION);
		bed_free(&b);
	}
}

static void the_first_write_after_a_lookup_has_the_level_of_its_bucket(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	fake_set_policy(b.f, (struct bucket_policy){.strong_writes = true});
	assert_int_equal(kv_bucket_find(b.client, "orders", 0, &o.bucket, &b.err), KV_OK);

	for (uint32_t node = 0; node < 2; node++)
		fake_script(b.f, node, (struct fake_step){.action = FAKE_DROP, .count = 1});
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	assert_int_equal(fake_request(b.f, 0).level, LEVEL_STRONG);
	bed_free(&b);
}

static void a_strong_write_stays_strong_in_its_retries_when_the_policy_is_relaxed(void **state)
{
	for (int by_caller = 0; by_caller < 2; by_caller++) {
		struct bed b = bed_make(3, "20000");
		struct kv_options o = defaults;
		struct kv_item item;
		fake_set_policy(b.f, (struct bucket_policy){.level = LEVEL_STRONG});
		assert_int_equal(put(&b, NULL, "v", &item), KV_OK);
		fake_set_policy(b.f, (struct bucket_policy){0});
		if (by_caller)
			o.write = &item.write;
		else
			bed_script(&b, "k", FAKE_DROP, 1);
		assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
		assert_int_equal(last_request(&b).level, LEVEL_STRONG);
		assert_true(last_request(&b).attempt > 0);
		kv_item_release(&item);
		bed_free(&b);
	}
}

static void a_new_client_repeats_a_write_by_its_id_at_the_level_of_the_bucket(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	const struct kv_write_id id = unlabelled;
	o.write = &id;
	fake_set_policy(b.f, (struct bucket_policy){.level = LEVEL_STRONG});
	assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	struct fake_request last = last_request(&b);
	assert_int_equal(last.level, LEVEL_STRONG);
	assert_true(last.t0 == id.t0 && last.attempt == 1);
	bed_free(&b);
}

static void an_eventual_write_is_never_repeated_as_a_strong_one(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	enum kv_write_outcome outcome;
	fake_set_policy(b.f, (struct bucket_policy){.level = LEVEL_STRONG});
	bed_script(&b, "k", FAKE_DROP, 1);
	o.acks = KV_ACKS_ONE;
	assert_int_equal(put(&b, &o, "v", NULL), KV_IN_DOUBT);
	const struct kv_write_id id = b.err.write;
	o = defaults;
	o.write = &id;
	assert_int_equal(put(&b, &o, "v", NULL), KV_IN_DOUBT);
	kv_close(b.client, 0);
	b.client = bed_open_client(fake_endpoints(b.f), "20000"); /* it has yet to learn the policy */
	assert_int_equal(put(&b, &o, "v", NULL), KV_IN_DOUBT);
	o.level = KV_LEVEL_STRONG;
	assert_int_equal(put(&b, &o, "v", NULL), KV_IN_DOUBT);
	for (uint32_t i = 0; i < fake_request_count(b.f); i++)
		assert_int_equal(fake_request(b.f, i).level, LEVEL_EVENTUAL);
	assert_int_equal(kv_outcome(b.client, NULL, kv_slice_str("k"), &id, &outcome, NULL, &b.err), KV_OK);
	assert_int_equal(outcome, KV_WRITE_EXPIRED);
	bed_free(&b);
}

static void the_id_of_a_strong_write_keeps_it_strong_under_any_policy(void **state)
{
	struct bed b = bed_make(3, "20000");
	struct kv_options o = defaults;
	struct kv_write_id ids[2];
	struct kv_item item;
	assert_int_equal(kv_write_id_new(b.client, 0, &ids[0], &b.err), KV_OK);
	o.level = KV_LEVEL_STRONG;
	assert_int_equal(put(&b, &o, "v", &item), KV_OK);
	ids[1] = item.write;
	kv_item_release(&item);
	o.level = KV_LEVEL_DEFAULT;
	for (o.write = ids; o.write != ids + ARRAY_SIZE(ids); o.write++)
		assert_int_equal(put(&b, &o, "v", NULL), KV_OK);
	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(fake_request(b.f, i).level, LEVEL_STRONG);
	bed_free(&b);
}

/* ---- Pipelines ---- */

static void on_nothing(struct kv_client *client, const struct kv_error *err, const struct kv_item *item, void *arg)
{
}

/** In a callback, so that the first has not left when the second is submitted. */
static void submit_pair(struct kv_client *client, const struct kv_error *err, const struct kv_item *item, void *arg)
{
	const char *line = *(const char **)arg;
	struct kv_slice words[16];
	size_t count = 0;
	for (const char *at = line; *at; at += *at == ' ') {
		words[count] = kv_slice_of(at, strcspn(at, " "));
		at += words[count++].size;
	}

	for (int i = 0; i < 2; i++)
		KV_ASSERT(kv_command_async(client, NULL, words, count, on_nothing, NULL, NULL) == KV_OK);
}

/** True if the command in LINE forms a chain with an equal one. */
static bool is_pipelined(const char *line)
{
	struct bed b = {.f = fake_start(1)};
	struct kv_cluster_info info;
	b.client = bed_open_client(fake_endpoints(b.f), "20000");
	assert_int_equal(kv_cluster_info(b.client, &info, NULL), KV_OK);

	assert_int_equal(kv_get_async(b.client, NULL, kv_slice_str("k"), submit_pair, &line, NULL), KV_OK);
	assert_true(fake_wait_requests(b.f, 2));
	bool is_chained = fake_request(b.f, 1).is_chained;
	bed_free(&b);
	return is_chained;
}

static void a_command_is_pipelined_if_a_retry_can_return_its_reply(void **state)
{
	assert_true(is_pipelined("SADD k a"));
	assert_true(is_pipelined("XADD k * f v"));
	assert_true(is_pipelined("BITFIELD k INCRBY u32 #0 1"));
	assert_true(is_pipelined("BITFIELD k INCRBY i64 #0 1"));
	assert_true(is_pipelined("BITFIELD k OVERFLOW FAIL SET u16 #0 1 GET i16 #1"));

	assert_false(is_pipelined("LPOP k"));
	assert_false(is_pipelined("XCLAIM k group consumer 0 1-1"));
	assert_false(is_pipelined("BITFIELD k SET i64 #0 1"));
	assert_false(is_pipelined("BITFIELD k INCRBY u32 #0 1 INCRBY u32 #1 1"));
	assert_false(is_pipelined("BITFIELD k INCRBY u32"));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_refusal_that_a_node_has_retried_does_not_call_the_key_absent),
		cmocka_unit_test(a_condition_is_sent_as_such_and_strong),
		cmocka_unit_test(a_condition_that_fails_tells_what_is_there),
		cmocka_unit_test(a_value_is_compared_by_its_hash),
		cmocka_unit_test(compare_and_set_takes_the_version_read_or_none),
		cmocka_unit_test(each_key_of_a_batch_has_its_condition),
		cmocka_unit_test(sums_and_sizes_come_back),
		cmocka_unit_test(a_sum_whose_answer_was_lost_is_added_once),
		cmocka_unit_test(only_decimal_numbers_of_64_bits_are_numbers),
		cmocka_unit_test(a_write_in_doubt_has_an_id_that_tells_what_became_of_it),
		cmocka_unit_test(a_write_found_not_applied_never_is),
		cmocka_unit_test(an_id_given_away_keeps_its_lane),
		cmocka_unit_test(a_write_in_a_session_is_newer_than_what_the_session_saw),
		cmocka_unit_test(a_write_with_an_id_given_is_sent_as_that_write),
		cmocka_unit_test(a_failure_under_a_given_id_keeps_its_status_and_is_in_doubt_unless_all_tries_fail),
		cmocka_unit_test(a_refusal_keeps_its_status_unless_a_try_of_the_same_call_is_in_doubt),
		cmocka_unit_test(a_write_under_a_given_id_is_in_doubt_even_if_it_is_not_sent),
		cmocka_unit_test(no_id_is_made_without_a_cluster),
		cmocka_unit_test(a_session_sends_what_it_saw_of_the_key),
		cmocka_unit_test(a_session_sees_what_is_done_at_other_levels),
		cmocka_unit_test(without_a_session_the_client_has_one),
		cmocka_unit_test(a_bounded_read_tells_how_old_it_may_be),
		cmocka_unit_test(every_update_has_a_form_that_does_not_wait),
		cmocka_unit_test(a_retry_takes_the_acks_of_its_bucket_and_stays_the_same_write),
		cmocka_unit_test(an_unanswered_eventual_write_to_a_strong_bucket_ends_in_doubt),
		cmocka_unit_test(a_plain_write_has_the_level_strong_unless_its_bucket_has_chosen),
		cmocka_unit_test(an_unanswered_first_write_stays_strong_unless_that_is_too_little),
		cmocka_unit_test(the_first_write_after_a_lookup_has_the_level_of_its_bucket),
		cmocka_unit_test(a_strong_write_stays_strong_in_its_retries_when_the_policy_is_relaxed),
		cmocka_unit_test(a_new_client_repeats_a_write_by_its_id_at_the_level_of_the_bucket),
		cmocka_unit_test(an_eventual_write_is_never_repeated_as_a_strong_one),
		cmocka_unit_test(the_id_of_a_strong_write_keeps_it_strong_under_any_policy),
		cmocka_unit_test(a_command_is_pipelined_if_a_retry_can_return_its_reply),
	};
	return test_run("client_updates", tests);
}

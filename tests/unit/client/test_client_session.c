/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <pthread.h>

#include "base/bytes.h"
#include "client/engine/session.h"

static struct version ver(uint64_t hlc) { return (struct version){.hlc = hlc, .id = 5}; }

static size_t key_token(struct kv_session *s, uint64_t key_hash, uint8_t token[SESSION_ASK_SIZE])
{
	uint64_t since;
	return session_key_token(s, key_hash, /* is_bound= */ true, /* batch_size= */ 1, token, &since);
}

static uint64_t token_hlc(struct kv_session *s, uint64_t key_hash)
{
	uint8_t token[SESSION_ASK_SIZE];
	size_t size = key_token(s, key_hash, token);
	assert_int_equal(token[0], SESSION_FORMAT);
	uint64_t hlc = session_token_hlc(slice_of(token, size));
	if (hlc == 0)
		return 0;
	assert_int_equal(load_le64(token + 2), key_hash);
	assert_int_equal(load_le64(token + 10), hlc);
	assert_int_equal(load_le64(token + 18), 5);
	return hlc;
}

static bool is_overflowed(struct kv_session *s)
{
	uint8_t token[SESSION_ASK_SIZE];
	key_token(s, 0, token);
	return token[1] == SESSION_OVERFLOWED;
}

static bool batch_prefers_quorum(struct kv_session *s, size_t batch_size)
{
	uint8_t token[SESSION_ASK_SIZE];
	uint64_t since;
	struct session_past past;
	size_t size = session_key_token(s, 1, /* is_bound= */ true, batch_size, token, &since);
	return session_ask_decode(slice_of(token, size), &past).prefers_quorum;
}

static void only_a_batch_that_a_token_cannot_list_waits_for_a_quorum(void **state)
{
	struct kv_session *s = kv_session_new();
	assert_false(batch_prefers_quorum(s, SESSION_BATCH_LARGE));
	assert_true(batch_prefers_quorum(s, SESSION_BATCH_LARGE + 1));

	s->is_private = true;
	assert_false(batch_prefers_quorum(s, 1000));
	kv_session_free(s);
}

static void a_key_keeps_the_newest_version_seen(void **state)
{
	struct kv_session *s = kv_session_new();
	assert_int_equal(token_hlc(s, 1), 0);
	session_note(s, 1, ver(10));
	session_note(s, 1, ver(8));
	session_note(s, 2, ver(3));
	session_note(s, 3, (struct version){0});
	assert_int_equal(token_hlc(s, 1), 10);
	assert_int_equal(token_hlc(s, 2), 3);
	assert_int_equal(token_hlc(s, 3), 0);
	assert_int_equal(s->memory.count, 2);
	kv_session_free(s);
}

static void the_key_used_longest_ago_makes_room_and_that_is_remembered(void **state)
{
	struct kv_session *s = kv_session_new();
	for (uint64_t i = 1; i <= SESSION_MEMORY_KEYS; i++)
		session_note(s, i, ver(i));
	assert_false(is_overflowed(s));
	session_note(s, 1, ver(1)); /* used again */
	session_note(s, 1000, ver(9));
	assert_true(is_overflowed(s));
	assert_int_equal(token_hlc(s, 1), 1);
	assert_int_equal(token_hlc(s, 2), 0);
	assert_int_equal(token_hlc(s, 3), 3);
	assert_int_equal(token_hlc(s, 1000), 9);
	kv_session_free(s);
}

/* The answer to a read of KEY_HASH that began at SINCE evictions. */
static void answer(struct kv_session *s, uint64_t key_hash, uint64_t hlc, uint64_t since)
{
	uint8_t token[SESSION_KEY_SIZE];
	size_t size = session_encode(key_hash, (struct session){.seen = ver(hlc)}, token);
	assert_true(session_absorb(s, slice_of(token, size), since));
}

static void a_late_answer_does_not_take_the_place_of_a_newer_entry_that_made_room(void **state)
{
	struct kv_session *s = kv_session_new();
	uint64_t since = s->memory.evictions;
	session_note(s, 1, ver(500));
	for (uint64_t i = 2; i <= SESSION_MEMORY_KEYS + 1; i++)
		session_note(s, i, ver(i));
	assert_int_equal(token_hlc(s, 1), 0);
	answer(s, 1, 400, since);
	assert_int_equal(token_hlc(s, 1), 0);
	session_note(s, 1, ver(400));
	assert_int_equal(token_hlc(s, 1), 0);
	/* What was asked for since then is no older than what was forgotten, and what is newer than all that was forgotten is newer. */
	answer(s, 1, 500, s->memory.evictions);
	assert_int_equal(token_hlc(s, 1), 500);
	answer(s, 2000, 501, since);
	assert_int_equal(token_hlc(s, 2000), 501);
	kv_session_free(s);
}

static void a_session_goes_on_elsewhere_by_its_token(void **state)
{
	static uint8_t token[KV_SESSION_TOKEN_SIZE_MAX], again[KV_SESSION_TOKEN_SIZE_MAX];
	struct kv_session *a = kv_session_new(), *b = kv_session_new();
	for (uint64_t i = 1; i <= SESSION_MEMORY_KEYS + 1; i++)
		session_note(a, i, ver(i));
	size_t size = kv_session_export(a, token);
	assert_int_equal(size, SESSION_HEAD_SIZE + (SESSION_ENTRIES_MAX - 1) * SESSION_ENTRY_SIZE);
	assert_int_equal(kv_session_import(b, kv_slice_of(token, size), NULL), KV_OK);
	assert_int_equal(kv_session_export(b, again), size);
	assert_memory_equal(token, again, size);
	assert_true(is_overflowed(b));
	/* What both saw counts. */
	session_note(b, 250, ver(300));
	assert_int_equal(kv_session_import(b, kv_slice_of(token, size), NULL), KV_OK);
	assert_int_equal(token_hlc(b, 250), 300);
	kv_session_free(a);
	kv_session_free(b);
}

static void bytes_that_are_no_token_are_refused_and_change_nothing(void **state)
{
	struct kv_session *s = kv_session_new();
	uint8_t token[SESSION_KEY_SIZE + 1] = {SESSION_FORMAT};
	struct kv_error err;
	assert_int_equal(kv_session_import(s, kv_slice_of(NULL, 0), &err), KV_OK);
	assert_int_equal(kv_session_import(s, kv_slice_of(token, 2), &err), KV_OK);
	assert_int_equal(kv_session_import(s, kv_slice_of(token, 1), &err), KV_INVALID);
	assert_int_equal(kv_session_import(s, kv_slice_of(token, 25), &err), KV_INVALID);
	assert_int_equal(kv_session_import(s, kv_slice_of(token, 27), &err), KV_INVALID);
	token[1] = 2;
	assert_int_equal(kv_session_import(s, kv_slice_of(token, 26), &err), KV_INVALID);
	token[0] = 2;
	token[1] = 0;
	assert_int_equal(kv_session_import(s, kv_slice_of(token, 26), &err), KV_INVALID);
	assert_true(strlen(err.message) > 0);
	assert_int_equal(s->memory.count, 0);
	kv_session_free(s);
}

static void *note_many(void *arg)
{
	for (uint64_t i = 1; i <= 20000; i++)
		session_note(arg, i % 300 + 1, ver(i));
	return NULL;
}

static void threads_share_a_session(void **state)
{
	struct kv_session *s = kv_session_new();
	pthread_t threads[4];
	for (int i = 0; i < 4; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, note_many, s), 0);
	for (int i = 0; i < 4; i++)
		pthread_join(threads[i], NULL);
	assert_int_equal(s->memory.count, SESSION_MEMORY_KEYS);
	assert_int_equal(token_hlc(s, 20000 % 300 + 1), 20000);
	kv_session_free(s);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_batch_that_a_token_cannot_list_waits_for_a_quorum),
		cmocka_unit_test(a_key_keeps_the_newest_version_seen),
		cmocka_unit_test(the_key_used_longest_ago_makes_room_and_that_is_remembered),
		cmocka_unit_test(a_late_answer_does_not_take_the_place_of_a_newer_entry_that_made_room),
		cmocka_unit_test(a_session_goes_on_elsewhere_by_its_token),
		cmocka_unit_test(bytes_that_are_no_token_are_refused_and_change_nothing),
		cmocka_unit_test(threads_share_a_session),
	};
	return test_run("client_session", tests);
}

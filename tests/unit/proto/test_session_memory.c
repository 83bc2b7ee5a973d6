/* SPDX-License-Identifier: Apache-2.0 */
/* What a session remembers, what it sums up, and how that passes through tokens and through libraries that know no annex. */
#include "tests/support/test.h"

#include "proto/session_memory.h"

enum { EPOCH = 4, NODES = 3 };

struct token {
	size_t size;
	uint8_t bytes[SESSION_TOKEN_SIZE_MAX];
};

static struct slice bytes_of(const struct token *t) { return slice_of(t->bytes, t->size); }

static struct version ver(uint64_t hlc) { return (struct version){.hlc = hlc, .id = 5}; }

static struct session_source alone(node_id node, uint64_t position)
{
	return (struct session_source){.spread = SPREAD_ALONE, .node = node, .position = position, .epoch = EPOCH};
}

static struct session_memory *memory_new(uint32_t capacity)
{
	struct session_memory *m = xmalloc(sizeof *m);
	session_memory_init(m, capacity, /* reserve_max= */ 0);
	return m;
}

/** A node responds with version HLC of the key. */
static void see(struct session_memory *m, uint64_t key, uint64_t hlc, struct session_source source)
{
	uint8_t token[SESSION_REPLY_SIZE];
	size_t size = session_encode(key, (struct session){.seen = ver(hlc)}, token);
	if (source.spread != SPREAD_UNKNOWN)
		size = session_source_append(source, token, size);
	assert_true(session_memory_absorb(m, slice_of(token, size), SESSION_SINCE_EVER));
}

/** Key I has version I and position I, from the nodes in turn. */
static void see_many(struct session_memory *m, uint64_t first, uint64_t last)
{
	for (uint64_t i = first; i <= last; i++)
		see(m, i, i, alone((node_id)(i % NODES), i));
}

/** What a node learns from a session get of a key. */
struct asked {
	struct session session;
	struct session_ask ask;
	struct session_past past;
};

static struct asked ask(const struct session_memory *m, uint64_t key)
{
	uint8_t bytes[SESSION_ASK_SIZE];
	struct slice token = slice_of(bytes, session_memory_ask(m, key, /* is_bound= */ true, bytes));
	struct asked asked = {0};
	const char *why;
	assert_int_equal(session_decode(token, key, &asked.session, &why), KV_OK);
	asked.ask = session_ask_decode(token, &asked.past);
	return asked;
}

static uint64_t forgotten_of(const struct session_memory *m, node_id node)
{
	struct asked asked = ask(m, /* key= */ 0);
	assert_true(asked.ask.has_past);
	return session_past_node(&asked.past, node)->alone;
}

static bool needs_all_replicas(const struct session_memory *m)
{
	struct asked asked = ask(m, /* key= */ 0);
	return asked.session.overflowed && !asked.ask.has_past;
}

/** Every key of see_many up to LAST is remembered or summed up. */
static void assert_covers(const struct session_memory *m, uint64_t first, uint64_t last)
{
	for (uint64_t i = first; i <= last; i++) {
		if (ask(m, i).session.seen.hlc != i)
			assert_true(forgotten_of(m, (node_id)(i % NODES)) >= i);
	}
}

static struct token export(struct session_memory *m)
{
	struct token t;
	t.size = session_memory_export(m, t.bytes);
	assert_null(session_flaw(bytes_of(&t)));
	return t;
}

static void move(struct session_memory *m)
{
	struct token t = export(m);
	session_memory_init(m, SESSION_MEMORY_KEYS, /* reserve_max= */ 0);
	assert_true(session_memory_import(m, bytes_of(&t)));
}

static void a_million_keys_fit_one_token(void **state)
{
	enum { KEYS = 1000000, KEYS_PER_CLIENT = 50000 };
	CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
	for (uint64_t first = 1; first < KEYS; first += KEYS_PER_CLIENT) {
		see_many(m, first, first + KEYS_PER_CLIENT - 1);
		move(m);
	}

	assert_covers(m, 1, 10);
	assert_covers(m, KEYS - 1000, KEYS);
	assert_int_equal(ask(m, KEYS - 100).session.seen.hlc, KEYS - 100);
	assert_int_equal(ask(m, 1).past.first_epoch, EPOCH);
}

static void a_session_that_moves_after_every_key_keeps_its_positions(void **state)
{
	enum { KEYS = 400 };
	CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
	for (uint64_t i = 1; i <= KEYS; i++) {
		see_many(m, i, i);
		move(m);
	}

	assert_covers(m, 1, KEYS);
	for (node_id node = 0; node < NODES; node++)
		assert_true(forgotten_of(m, node) < KEYS - 100);
}

static void the_last_copies_of_a_silent_node_are_not_forgotten(void **state)
{
	enum { SILENT = 2, BEFORE = 1000 };
	CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
	see_many(m, 1, BEFORE);
	for (uint64_t i = BEFORE + 1; i < 10 * (uint64_t)BEFORE; i++)
		see(m, i, i, alone((node_id)(i % SILENT), i));

	assert_true(forgotten_of(m, SILENT) < BEFORE - 200);
	assert_covers(m, 1, BEFORE);
}

static void a_copy_without_a_source_is_forgotten_last_and_then_needs_all_replicas(void **state)
{
	CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
	see(m, 1, 1, (struct session_source){0});
	see_many(m, 2, 1000);
	assert_false(ask(m, 1).ask.has_source);
	assert_false(needs_all_replicas(m));

	session_memory_forget_all(m);
	assert_true(needs_all_replicas(m));
	move(m);
	assert_true(needs_all_replicas(m));
}

static void more_sources_than_fit_need_all_replicas(void **state)
{
	CLEANUP(free_ptr) struct session_memory *m = memory_new(1);
	for (node_id node = 0; node <= SESSION_NODES_MAX; node++)
		see(m, node + 1u, node + 1u, alone(node, 1));
	assert_int_equal(ask(m, 0).past.count, SESSION_NODES_MAX);

	see_many(m, 100, 100);
	assert_true(needs_all_replicas(m));
}

static void a_late_response_is_summed_up_and_hides_no_newer_copy(void **state)
{
	CLEANUP(free_ptr) struct session_memory *m = memory_new(1);
	see(m, 1, 50, alone(0, 1));
	see(m, 2, 60, alone(0, 2));
	see(m, 1, 40, alone(1, 3));

	assert_int_equal(ask(m, 1).session.seen.hlc, 0);
	assert_int_equal(forgotten_of(m, 0), 1);
	assert_int_equal(forgotten_of(m, 1), 3);
}

static void an_import_evicts_what_the_other_session_may_have_seen_newer(void **state)
{
	CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
	CLEANUP(free_ptr) struct session_memory *other = memory_new(1);
	see(m, 1, 40, alone(0, 1));
	see(other, 1, 50, alone(1, 2));
	see(other, 2, 60, alone(1, 3));

	struct token t = export(other);
	assert_true(session_memory_import(m, bytes_of(&t)));
	assert_int_equal(ask(m, 1).session.seen.hlc, 0);
	assert_int_equal(ask(m, 2).session.seen.hlc, 60);
	assert_int_equal(forgotten_of(m, 1), 2);
}

static void a_token_of_0_9_0_stays_valid_and_passes_through_unchanged(void **state)
{
	struct session_entry entries[SESSION_ENTRIES_MAX];
	for (uint64_t i = 0; i < SESSION_ENTRIES_MAX; i++)
		entries[i] = (struct session_entry){i + 1, ver(i + 1)};

	for (int overflowed = 0; overflowed <= 1; overflowed++) {
		CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
		struct token old;
		old.size = session_write(overflowed, entries, SESSION_ENTRIES_MAX, old.bytes);
		assert_true(session_memory_import(m, bytes_of(&old)));

		struct token again = export(m);
		assert_slice_equal(bytes_of(&again), bytes_of(&old));
		assert_int_equal(ask(m, 1).session.seen.hlc, 1);
		assert_int_equal(needs_all_replicas(m), overflowed);
	}
}

/** A library of 0.9.0 raises an entry, or adds one. It may have forgotten any key meanwhile. */
static void an_annex_does_not_count_once_an_older_library_has_changed_the_keys(void **state)
{
	for (int adds = 0; adds <= 1; adds++) {
		CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
		see_many(m, 1, 1000);
		struct token t = export(m);
		assert_true(session_entry_count(bytes_of(&t)) < SESSION_ENTRIES_MAX);

		t.size += adds ? SESSION_ENTRY_SIZE : 0;
		session_entry_store((struct session_entry){adds ? 2000 : 1000, ver(2000)},
				    t.bytes + t.size - SESSION_ENTRY_SIZE);
		session_memory_init(m, SESSION_MEMORY_KEYS, /* reserve_max= */ 0);
		assert_true(session_memory_import(m, bytes_of(&t)));

		assert_true(needs_all_replicas(m));
		assert_int_equal(ask(m, 999).session.seen.hlc, 999);
	}
}

/** What a library of 0.9.0 finds in T for KEY. */
static struct session entry_in(const struct token *t, uint64_t key)
{
	struct session session;
	const char *why;
	assert_int_equal(session_decode(bytes_of(t), key, &session, &why), KV_OK);
	return session;
}

static void a_token_lists_up_to_170_keys_and_keeps_their_sources(void **state)
{
	CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
	for (uint64_t count = 1; count <= SESSION_ENTRIES_MAX; count++) {
		see_many(m, count, count);
		struct token t = export(m);
		assert_false(session_is_overflowed(bytes_of(&t)));
		for (uint64_t key = 1; key <= count; key++)
			assert_int_equal(entry_in(&t, key).seen.hlc, key);
		move(m);
	}

	session_memory_forget_all(m);
	assert_covers(m, 1, SESSION_ENTRIES_MAX);
}

/** With positions as large as those of a node that has run for a year. */
static void a_full_token_keeps_the_unreported_sources_of_a_larger_cluster(void **state)
{
	enum { SOURCES = 9 };
	const uint64_t start = UINT64_C(9) << 40 | UINT64_C(1) << 35;
	CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
	for (uint64_t i = 1; i <= SESSION_ENTRIES_MAX; i++) {
		struct session_source source = alone((node_id)(i % SOURCES), start + i);
		source.spread = i % 2 ? SPREAD_SHARED : SPREAD_ALONE;
		see(m, i, i, source);
	}
	move(m);
	assert_false(m->overflowed);

	session_memory_forget_all(m);
	assert_int_equal(forgotten_of(m, SESSION_ENTRIES_MAX % SOURCES), start + SESSION_ENTRIES_MAX);
}

static void the_order_of_the_keys_says_nothing_once_an_older_library_has_raised_one(void **state)
{
	CLEANUP(free_ptr) struct session_memory *m = memory_new(SESSION_MEMORY_KEYS);
	see_many(m, 1, SESSION_ENTRIES_MAX);
	struct token t = export(m);
	struct session_entry last = session_entry_at(bytes_of(&t), SESSION_ENTRIES_MAX - 1);
	last.ver.id++;
	session_entry_store(last, t.bytes + t.size - SESSION_ENTRY_SIZE);

	session_memory_init(m, SESSION_MEMORY_KEYS, /* reserve_max= */ 0);
	assert_true(session_memory_import(m, bytes_of(&t)));
	session_memory_forget_all(m);
	assert_true(needs_all_replicas(m));
}

static bool needs_source(const struct session_memory *m, node_id node)
{
	struct asked asked = ask(m, /* key= */ 0);
	return asked.ask.has_past && session_past_node(&asked.past, node)->unreported;
}

static void unreported_copies_stay_in_the_reserve_until_it_is_full(void **state)
{
	enum { RESERVE = 1024, KEYS = RESERVE + SESSION_MEMORY_KEYS };
	struct session_memory m;
	session_memory_init(&m, SESSION_MEMORY_KEYS, RESERVE);
	see_many(&m, 1, KEYS);
	see(&m, 1, 0, alone(0, 1)); /* an older response */
	assert_int_equal(ask(&m, 1).session.seen.hlc, 1);
	assert_covers(&m, 1, KEYS);

	CLEANUP(free_ptr) struct session_memory *other = memory_new(SESSION_MEMORY_KEYS);
	struct token t = export(&m);
	assert_true(session_memory_import(other, bytes_of(&t)));
	assert_covers(other, 1, KEYS);

	see_many(&m, KEYS + 1, KEYS + 100);
	assert_true(needs_source(&m, 0));
	assert_covers(&m, 1, KEYS + 100);
	session_memory_release(&m);
}

static void a_session_with_a_reserve_forgets_only_reported_copies(void **state)
{
	enum { KEYS = 20000, LAG = 1000 };
	struct session_memory m;
	session_memory_init(&m, SESSION_MEMORY_KEYS, 4096);
	for (uint64_t i = 1; i <= KEYS; i++) {
		struct session_source source = alone((node_id)(i % NODES), i);
		source.on_quorum = i - MIN(i, (uint64_t)LAG);
		see(&m, i, i, source);
	}

	assert_covers(&m, 1, KEYS);
	for (node_id node = 0; node < NODES; node++)
		assert_false(needs_source(&m, node));

	session_memory_forget(&m, KEYS - LAG / 2, KEYS);
	assert_int_equal(ask(&m, KEYS - LAG / 2).session.seen.hlc, 0);
	assert_true(needs_source(&m, (KEYS - LAG / 2) % NODES));
	session_memory_release(&m);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_million_keys_fit_one_token),
		cmocka_unit_test(a_session_that_moves_after_every_key_keeps_its_positions),
		cmocka_unit_test(the_last_copies_of_a_silent_node_are_not_forgotten),
		cmocka_unit_test(a_copy_without_a_source_is_forgotten_last_and_then_needs_all_replicas),
		cmocka_unit_test(more_sources_than_fit_need_all_replicas),
		cmocka_unit_test(a_late_response_is_summed_up_and_hides_no_newer_copy),
		cmocka_unit_test(an_import_evicts_what_the_other_session_may_have_seen_newer),
		cmocka_unit_test(a_token_of_0_9_0_stays_valid_and_passes_through_unchanged),
		cmocka_unit_test(an_annex_does_not_count_once_an_older_library_has_changed_the_keys),
		cmocka_unit_test(a_token_lists_up_to_170_keys_and_keeps_their_sources),
		cmocka_unit_test(a_full_token_keeps_the_unreported_sources_of_a_larger_cluster),
		cmocka_unit_test(the_order_of_the_keys_says_nothing_once_an_older_library_has_raised_one),
		cmocka_unit_test(unreported_copies_stay_in_the_reserve_until_it_is_full),
		cmocka_unit_test(a_session_with_a_reserve_forgets_only_reported_copies),
	};
	return test_run("session_memory", tests);
}

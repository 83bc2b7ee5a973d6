/* SPDX-License-Identifier: Apache-2.0 */
/* Logins, with a clock that only the test moves and with a hash that is the password itself. */
#include "tests/support/test.h"

#include <pthread.h>
#include <stdatomic.h>

#include "replication/model/catalog_rules.h"
#include "server/access/login.h"

static _Atomic usec_t now_us = USEC_PER_SEC;
static _Atomic uint32_t verifications;
static pthread_t loop_thread;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses the names */
enum password_verdict __real_password_verify(struct slice password, struct slice hash);
enum password_verdict __wrap_password_verify(struct slice password, struct slice hash);
usec_t __wrap_clock_mono_us(void);

enum password_verdict __wrap_password_verify(struct slice password, struct slice hash)
{
	KV_ASSERT(!pthread_equal(pthread_self(), loop_thread));
	verifications++;
	return hash.size > 0 && slice_equal(password, hash) ? PASSWORD_RIGHT : PASSWORD_WRONG;
}

usec_t __wrap_clock_mono_us(void) { return now_us; }
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

struct bed {
	struct loop loop;
	struct caller caller;
	const struct catalog *catalog;
	uint32_t waiting, accepted;
	struct login_result last;
	uint32_t rehash_count;
	struct login_result rehashed;
};

static int setup(void **state)
{
	struct bed *b = *state = xcalloc(1, sizeof *b);
	const struct catalog_change add = {
		.kind = CATALOG_USER_ADD, .name = slice_str("ann"), .hash = slice_str("right")};
	b->catalog = catalog_apply(catalog_empty(), &add, 1);
	b->caller = (struct caller){.access = access_new(false), .is_private = true};
	loop_thread = pthread_self();
	verifications = 0;
	return loop_init(&b->loop, NULL) != KV_OK;
}

static int teardown(void **state)
{
	struct bed *b = *state;
	access_free(b->caller.access);
	loop_release(&b->loop);
	catalog_unref(b->catalog);
	free(b);
	return 0;
}

static void on_done(void *owner, uint64_t handle, const struct login_result *result)
{
	struct bed *b = owner;
	b->last = *result;
	b->accepted += result->status == KV_OK;
	b->waiting--;
}

static void start(struct bed *b, const char *name, const char *password)
{
	b->waiting++;
	login_start(&b->caller, b->catalog, slice_str(name), slice_str(password),
		    &(struct login_reply_to){.loop = &b->loop, .done = on_done, .owner = b});
}

static enum kv_status log_in(struct bed *b, const char *name, const char *password)
{
	start(b, name, password);
	while (b->waiting > 0)
		event_base_loop(b->loop.base, EVLOOP_ONCE);
	return b->last.status;
}

static void a_hash_is_salted_and_matches_only_its_password(void **state)
{
	char hash[PASSWORD_HASH_MAX + 1], other[PASSWORD_HASH_MAX + 1];
	assert_true(password_hash(slice_str("secret"), 1, hash));
	assert_true(password_hash(slice_str("secret"), 1, other));
	assert_string_not_equal(hash, other);
	assert_int_equal(__real_password_verify(slice_str("secret"), slice_str(hash)), PASSWORD_RIGHT);
	assert_int_equal(__real_password_verify(slice_str("Secret"), slice_str(hash)), PASSWORD_WRONG);
	assert_int_equal(__real_password_verify(slice_str(""), slice_str("")), PASSWORD_WRONG);
}

static void a_thousand_equal_logins_cost_one_verification(void **state)
{
	struct bed *b = *state;
	for (int i = 1; i < 1000; i++)
		start(b, "ann", "right");
	assert_int_equal(log_in(b, "ann", "right"), KV_OK);
	assert_int_equal(b->accepted, 1000);
	assert_int_equal(verifications, 1);
}

static void after_many_guesses_even_a_remembered_password_must_wait(void **state)
{
	struct bed *b = *state;
	assert_int_equal(log_in(b, "ann", "right"), KV_OK);
	for (uint32_t i = 0; i < LOGIN_GUESSES; i++)
		assert_int_equal(log_in(b, "ann", (char[]){(char)('a' + i), '\0'}), KV_DENIED);
	assert_int_equal(log_in(b, "ann", "right"), KV_THROTTLED);
	now_us += b->last.retry_after_ms * USEC_PER_MSEC;
	assert_int_equal(log_in(b, "ann", "right"), KV_OK);
}

static void a_client_with_an_old_password_locks_out_only_itself(void **state)
{
	struct bed *b = *state;
	for (uint32_t i = 0; i < 100; i++)
		assert_int_equal(log_in(b, "ann", "old"), i < LOGIN_GUESSES ? KV_DENIED : KV_THROTTLED);
	assert_int_equal(log_in(b, "ann", "right"), KV_OK);
	assert_int_equal(verifications, 2);
}

static void invented_names_get_a_limited_number_of_verifications(void **state)
{
	struct bed *b = *state;
	assert_int_equal(log_in(b, "ann", "right"), KV_OK);
	for (uint32_t i = 0; i < 2 * LOGIN_FAILURES; i++) {
		char name[16];
		snprintf(name, sizeof name, "user%u", i);
		assert_int_equal(log_in(b, name, "right"), i < LOGIN_FAILURES ? KV_DENIED : KV_THROTTLED);
	}
	assert_int_equal(verifications, 1 + LOGIN_FAILURES);
	assert_int_equal(log_in(b, "ann", "right"), KV_OK);
}

static void a_connection_that_can_be_overheard_cannot_log_in(void **state)
{
	struct bed *b = *state;
	caller_init(&b->caller, b->caller.access, &(struct transport){.fd = -1});
	assert_int_equal(log_in(b, "ann", "right"), KV_DENIED);
	assert_int_equal(verifications, 0);
	b->caller.access->network_is_trusted = true;
	caller_init(&b->caller, b->caller.access, &(struct transport){.fd = -1});
	assert_int_equal(log_in(b, "ann", "right"), KV_OK);
}

static void on_rehashed(void *owner, uint64_t handle, const struct login_result *result)
{
	struct bed *b = owner;
	b->rehashed = *result;
	b->rehash_count++;
}

/** A guess waits behind everything that earlier logins have queued. */
static uint32_t rehashes_after_login(struct bed *b, const char *name, const char *password)
{
	assert_int_equal(log_in(b, name, password), KV_OK);
	char guess[16];
	snprintf(guess, sizeof guess, "guess%u", b->accepted);
	assert_int_equal(log_in(b, guess, guess), KV_DENIED);
	return b->rehash_count;
}

static void a_cheap_hash_is_replaced_after_a_login(void **state)
{
	struct bed *b = *state;
	char cheap[PASSWORD_HASH_MAX + 1];
	password_format(&(struct password_parts){.cost = PASSWORD_COST, .passes = 1}, cheap);
	const struct catalog *before = b->catalog;
	b->catalog = catalog_apply(
		before, &(struct catalog_change){CATALOG_USER_ADD, slice_str("bob"), .hash = slice_str(cheap)}, 2);
	catalog_unref(before);
	logins_replace_cheap(b->caller.access->logins,
			     &(struct login_reply_to){.loop = &b->loop, .done = on_rehashed, .owner = b});
	assert_int_equal(log_in(b, "bob", "wrong"), KV_DENIED);
	assert_int_equal(rehashes_after_login(b, "ann", "right"), 0);
	assert_int_equal(rehashes_after_login(b, "bob", cheap), 1);
	assert_string_equal(b->rehashed.name, "bob");
	assert_string_equal(b->rehashed.replaced, cheap);
	assert_false(password_is_cheap(slice_str(b->rehashed.hash)));
	assert_int_equal(__real_password_verify(slice_str(cheap), slice_str(b->rehashed.hash)), PASSWORD_RIGHT);
	assert_int_equal(rehashes_after_login(b, "bob", cheap), 1);
	now_us += LOGIN_REHASH_US; /* and the catalog still has the cheap one */
	assert_int_equal(rehashes_after_login(b, "bob", cheap), 2);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_hash_is_salted_and_matches_only_its_password),
		cmocka_unit_test_setup_teardown(a_thousand_equal_logins_cost_one_verification, setup, teardown),
		cmocka_unit_test_setup_teardown(after_many_guesses_even_a_remembered_password_must_wait, setup,
						teardown),
		cmocka_unit_test_setup_teardown(a_client_with_an_old_password_locks_out_only_itself, setup,
						teardown),
		cmocka_unit_test_setup_teardown(invented_names_get_a_limited_number_of_verifications, setup,
						teardown),
		cmocka_unit_test_setup_teardown(a_connection_that_can_be_overheard_cannot_log_in, setup, teardown),
		cmocka_unit_test_setup_teardown(a_cheap_hash_is_replaced_after_a_login, setup, teardown),
	};
	return test_run("login", tests);
}

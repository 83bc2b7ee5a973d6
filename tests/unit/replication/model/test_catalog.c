/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of the catalog: grants, the last admin, bucket numbers and the limits. */
#include "tests/support/test.h"

#include "replication/model/catalog_entry.h"
#include "replication/model/catalog_image.h"
#include "replication/model/catalog_rules.h"

#define S(text)                slice_str(text)
#define TRY(kind_, name_, ...) try((struct catalog_change){.kind = CATALOG_##kind_, .name = S(name_), __VA_ARGS__})
#define MUST(...)              assert_int_equal(TRY(__VA_ARGS__), KV_OK)

static const struct catalog *c;
static struct error err;

static void become(const struct catalog *next)
{
	assert_non_null(next);
	catalog_unref(c);
	c = next;
}

static enum kv_status try(struct catalog_change change)
{
	enum kv_status status = catalog_check(c, &change, &err);
	if (status == KV_OK)
		become(catalog_apply(c, &change, c->version + 1));
	return status;
}

static bool allows(uint32_t bucket, const char *key, uint32_t access)
{
	return catalog_allows(c, catalog_user_named(c, S("ann")), bucket, S(key), access);
}

static void grants_follow_their_role_and_bucket(void **state)
{
	become(catalog_empty());
	MUST(BUCKET_CREATE, "orders", .number = 7);
	MUST(USER_ADD, "ann");
	MUST(ROLE_ADD, "m");
	MUST(USER_GRANT, "ann", .role = S("m"));
	MUST(ROLE_GRANT, "m", .access = ACCESS_ALL, .bucket = S("orders"), .prefix = S("eu/"));
	MUST(ROLE_ADD, "a"); /* shifts the index of m */
	MUST(ROLE_GRANT, "a", .access = ACCESS_READ, .all_buckets = true);
	assert_true(allows(7, "eu/1", ACCESS_ALL));
	assert_false(allows(7, "eu", ACCESS_READ));
	assert_false(allows(8, "eu/1", ACCESS_READ));
	MUST(USER_GRANT, "ann", .role = S("a"));
	assert_true(allows(8, "x", ACCESS_READ));
	MUST(ROLE_REMOVE, "a");
	assert_false(allows(8, "x", ACCESS_READ));
	MUST(ROLE_REVOKE, "m", .access = ACCESS_WRITE, .number = 7, .prefix = S("eu/"));
	assert_false(allows(7, "eu/1", ACCESS_WRITE));
	assert_true(allows(7, "eu/1", ACCESS_READ));
	MUST(BUCKET_DROP, "orders");
	assert_false(allows(7, "eu/1", ACCESS_READ));
}

static void assert_has_new_hash(void *data, const struct catalog_change *change)
{
	assert_int_equal(change->kind, CATALOG_USER_ADD);
	assert_true(slice_equal(change->hash, S("new")));
}

static void an_old_password_is_stored_until_the_next_change_and_not_backed_up(void **state)
{
	become(catalog_empty());
	MUST(USER_ADD, "ann", .hash = S("old"));
	assert_int_equal(TRY(USER_ROTATE, "ann", .hash = S("new")), KV_INVALID);
	assert_int_equal(TRY(USER_ROTATE, "ann", .policy.ttl_ms = 5), KV_INVALID);
	MUST(USER_ROTATE, "ann", .hash = S("new"), .policy.ttl_ms = 5, .bound = hlc_from_ms(1000));
	MUST(USER_ADD, "bob", .hash = S("other"));
	const struct old_password *old = &c->users[0].old;
	assert_true(slice_equal(old->hash, S("old")) && old->since == 1 && old->until_ms == 1005);
	assert_int_equal(c->image.data[0], 4);
	catalog_entry_changes(c, CATALOG_USERS, 0, assert_has_new_hash, NULL);
	MUST(USER_PASSWORD, "ann", .hash = S("newer"));
	assert_int_equal(c->users[0].old.hash.size, 0);
	assert_int_equal(c->image.data[0], 1);
}

static void the_last_admin_stays(void **state)
{
	become(catalog_empty());
	MUST(USER_ADD, "ann");
	assert_int_equal(TRY(AUTH_ENABLE, ""), KV_REFUSED);
	MUST(USER_GRANT, "ann", .role = S(ROLE_ADMIN));
	MUST(AUTH_ENABLE, "");
	assert_int_equal(TRY(USER_REMOVE, "ann"), KV_REFUSED);
	assert_int_equal(TRY(USER_REVOKE, "ann", .role = S(ROLE_ADMIN)), KV_REFUSED);
	assert_int_equal(TRY(ROLE_REMOVE, ROLE_ADMIN), KV_REFUSED);
	MUST(ADMIN_RESET, "bob", .hash = S("hash"));
	MUST(USER_REMOVE, "ann");
}

static void available_needs_strong_writes_and_ends_with_its_level_or_acks(void **state)
{
	const struct bucket_policy wanted = {.level = LEVEL_EVENTUAL, .acks = ACKS_ANY, .available = true};
	const uint32_t both = POLICY_LEVEL | POLICY_ACKS;
	become(catalog_empty());
	assert_int_equal(TRY(BUCKET_CREATE, "plain", .number = 6, .policy = wanted), KV_INVALID);
	MUST(BUCKET_CREATE, "plain", .number = 6);
	assert_int_equal(TRY(BUCKET_SET, "plain", .fields = both, .policy = wanted), KV_REFUSED);
	MUST(BUCKET_CREATE, "a", .number = 7, .policy.strong_writes = true);
	assert_int_equal(TRY(BUCKET_SET, "a", .fields = POLICY_LEVEL, .policy = wanted), KV_INVALID);
	assert_int_equal(TRY(BUCKET_SET, "a", .fields = both, .policy.available = true), KV_INVALID);
	MUST(BUCKET_SET, "a", .fields = both, .policy = wanted);
	MUST(BUCKET_SET, "a", .fields = POLICY_RATE | POLICY_ACKS, .policy = {.rate = 9, .acks = ACKS_ANY});
	assert_true(catalog_bucket_numbered(c, 7)->policy.available);
	MUST(BUCKET_SET, "a", .fields = POLICY_ACKS, .policy.acks = ACKS_ALL);
	assert_false(catalog_bucket_numbered(c, 7)->policy.available);
	MUST(BUCKET_SET, "a", .fields = both, .policy = wanted);
	MUST(BUCKET_SET, "a", .fields = POLICY_LEVEL, .policy.level = LEVEL_EVENTUAL);
	assert_false(catalog_bucket_numbered(c, 7)->policy.available);
}

static void a_number_is_never_used_again(void **state)
{
	become(catalog_empty());
	MUST(BUCKET_CREATE, "a", .number = 7, .policy = {.ttl_ms = 5, .strong_writes = true});
	MUST(BUCKET_SET, "a", .fields = POLICY_RATE, .policy.rate = 9);
	const struct bucket_policy *policy = &catalog_bucket_numbered(c, 7)->policy;
	assert_true(policy->ttl_ms == 5 && policy->rate == 9 && policy->strong_writes);
	assert_int_equal(TRY(BUCKET_CREATE, "b", .number = 7), KV_CONDITION_FAILED);
	MUST(BUCKET_DROP, "a");
	assert_true(catalog_is_dropped(c, 7));
	assert_int_equal(TRY(BUCKET_CREATE, "a", .number = 7), KV_CONDITION_FAILED);
	MUST(BUCKET_CREATE, "a", .number = 0);
	assert_int_equal(TRY(BUCKET_DROP, "a"), KV_REFUSED);
}

static void the_limits_are_reached_and_named(void **state)
{
	static char names[USERS_MAX][8];
	static struct catalog_user users[USERS_MAX];
	static struct catalog_bucket buckets[BUCKETS_MAX];
	for (uint32_t i = 0; i < USERS_MAX; i++) {
		snprintf(names[i], sizeof names[i], "n%05u", i);
		users[i].name = S(names[i]);
		if (i < BUCKETS_MAX)
			buckets[i] = (struct catalog_bucket){.name = S(names[i]), .number = i};
	}
	CLEANUP(buf_release) struct buf image = BUF_INIT;
	catalog_encode(&(struct catalog){.users = users,
					 .user_count = USERS_MAX - 1,
					 .buckets = buckets,
					 .bucket_count = BUCKETS_MAX - 1},
		       &image);
	become(catalog_decode(buf_slice(&image)));
	MUST(USER_ADD, "last");
	MUST(BUCKET_CREATE, "last", .number = BUCKETS_MAX);
	assert_int_equal(TRY(USER_ADD, "more"), KV_TOO_LARGE);
	assert_non_null(strstr(err.message, "at most 10000 users"));
	assert_int_equal(TRY(BUCKET_CREATE, "more", .number = BUCKETS_MAX + 1), KV_TOO_LARGE);
	assert_non_null(strstr(err.message, "at most 1000 named buckets"));
	become(catalog_empty());
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(grants_follow_their_role_and_bucket),
		cmocka_unit_test(the_last_admin_stays),
		cmocka_unit_test(available_needs_strong_writes_and_ends_with_its_level_or_acks),
		cmocka_unit_test(a_number_is_never_used_again),
		cmocka_unit_test(an_old_password_is_stored_until_the_next_change_and_not_backed_up),
		cmocka_unit_test(the_limits_are_reached_and_named),
	};
	return test_run("catalog", tests);
}

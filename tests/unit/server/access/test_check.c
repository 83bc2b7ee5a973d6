/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/model/catalog_rules.h"
#include "server/access/check.h"
#include "tests/support/msg_gen.h"

enum { BUCKET = 7, SAMPLES = 40 };

static const struct catalog *catalog;

static void change(const char *name, struct catalog_change c)
{
	c.name = slice_str(name);
	const struct catalog *next = catalog_apply(catalog, &c, catalog->version + 1);
	assert_non_null(next);
	catalog_unref(catalog);
	catalog = next;
}

static void add_user(const char *name, const char *role)
{
	change(name, (struct catalog_change){.kind = CATALOG_USER_ADD});
	if (role)
		change(name, (struct catalog_change){.kind = CATALOG_USER_GRANT, .role = slice_str(role)});
}

/** A user with a role of the same name, on the prefix "a/". */
static void add_tenant(const char *name, uint32_t access, bool all_buckets)
{
	change(name, (struct catalog_change){.kind = CATALOG_ROLE_ADD});
	change(name, (struct catalog_change){.kind = CATALOG_ROLE_GRANT,
					     .access = access,
					     .all_buckets = all_buckets,
					     .number = all_buckets ? 0 : BUCKET,
					     .prefix = slice_str("a/")});
	add_user(name, name);
}

static void build_catalog(void)
{
	catalog_unref(catalog);
	catalog = catalog_empty();
	add_user("root", ROLE_ADMIN);
	add_user("watcher", ROLE_MONITOR);
	add_user("archiver", ROLE_BACKUP);
	add_user("nobody", NULL);
	add_tenant("reader", ACCESS_READ, false);
	add_tenant("writer", ACCESS_WRITE, false);
	add_tenant("both", ACCESS_ALL, false);
	add_tenant("everywhere", ACCESS_READ, true);
	change("", (struct catalog_change){.kind = CATALOG_AUTH_ENABLE});
}

static struct caller caller_of(const char *name)
{
	struct caller caller = {0};
	if (name)
		caller_log_in(&caller, name, catalog_user_named(catalog, slice_str(name))->since);
	return caller;
}

static bool may(const char *name, const struct msg *m)
{
	struct caller caller = caller_of(name);
	enum kv_status status = access_check(&caller, catalog, m, NULL);
	assert_true(status == KV_OK || status == KV_DENIED);
	return status == KV_OK;
}

/* These lists repeat the table on purpose: opening an opcode to more clients must take a second edit. */
static bool is_for_anyone(const struct msg *m)
{
	uint16_t op = m->opcode;
	return op == OP_HELLO || op == OP_AUTH || op == OP_PING || op == OP_GOAWAY || op == OP_ERROR;
}

static bool is_for_users(const struct msg *m)
{
	return is_for_anyone(m) || m->opcode == OP_MAP || m->opcode == OP_TXN_OUTCOME ||
	       (m->opcode == OP_CATALOG_LIST && m->catalog_list.section == CATALOG_BUCKETS);
}

static bool is_for_monitors(const struct msg *m)
{
	uint16_t op = m->opcode;
	return is_for_users(m) || op == OP_STATUS || op == OP_CLUSTER_PLAN || op == OP_CHANGE_PLAN ||
	       op == OP_MOVE_LIST || op == OP_CONFIG_GET || op == OP_HOT_KEYS || op == OP_BUCKET_USAGE ||
	       op == OP_TRACES || op == OP_CLIENT_LIST || (op == OP_ARCHIVE && m->archive.work == ARCHIVE_INFO) ||
	       op == OP_CATALOG_LIST || (op == OP_REPAIR && !m->repair.run && !m->repair.scrub);
}

static bool is_for_archivers(const struct msg *m)
{
	uint16_t op = m->opcode;
	bool reads = op == OP_GET || op == OP_WAIT || op == OP_EXPLAIN || op == OP_SCAN || op == OP_RANGE ||
		     op == OP_LEDGER || op == OP_WATCH;
	return is_for_monitors(m) || reads || op == OP_CATALOG_EXPORT ||
	       (op == OP_BACKUP && m->backup.work != BACKUP_REMOVE) ||
	       (op == OP_ARCHIVE && (m->archive.work == ARCHIVE_REPORT || m->archive.work == ARCHIVE_UNLOCK)) ||
	       (op == OP_CATALOG_CHANGE && m->catalog_change.change.kind == CATALOG_ARCHIVE_LOCK) ||
	       (op == OP_TXN && m->request.txn.count > 0 && !txn_writes(&m->request.txn));
}

static void check_everyone(const struct msg *m)
{
	if (may("archiver", m) && !is_for_archivers(m))
		fail_msg("%s is open to the role backup", opcode_name(m->opcode));
	if (may(NULL, m) != is_for_anyone(m) || may("nobody", m) != is_for_users(m) ||
	    may("both", m) != is_for_users(m) || may("watcher", m) != is_for_monitors(m))
		fail_msg("%s is open to the wrong clients", opcode_name(m->opcode));
	if (!opcode_accepts(m->opcode, SENDER_CLIENT))
		assert_false(may("root", m));
	struct caller anonymous = {0};
	assert_int_equal(access_check(&anonymous, catalog_empty(), m, NULL), KV_OK);
	assert_int_equal(access_check(&anonymous, NULL, m, NULL), is_for_anyone(m) ? KV_OK : KV_NOT_READY);
}

static void no_opcode_is_open_to_anonymous_or_unprivileged_clients(void **state)
{
	build_catalog();
	struct rng rng;
	rng_init(&rng, 1);
	for (size_t i = 0; i < msg_kind_count * SAMPLES; i++) {
		CLEANUP(arena_release) struct arena arena = ARENA_INIT(MSG_GEN_ARENA_MAX);
		struct msg m;
		if (msg_kinds[i / SAMPLES].reply)
			continue;
		msg_gen(&rng, msg_kinds[i / SAMPLES], &arena, &m);
		check_everyone(&m);
	}
	for (uint32_t op = 0; op <= UINT16_MAX; op++)
		check_everyone(&(struct msg){.opcode = (uint16_t)op});
}

static void a_missing_role_is_explained_without_the_name_of_the_opcode(void **state)
{
	build_catalog();
	struct rng rng;
	rng_init(&rng, 1);
	unsigned explained = 0;
	for (size_t i = 0; i < msg_kind_count * SAMPLES; i++) {
		CLEANUP(arena_release) struct arena arena = ARENA_INIT(MSG_GEN_ARENA_MAX);
		struct caller caller = caller_of("nobody");
		struct error err;
		struct msg m;
		if (msg_kinds[i / SAMPLES].reply || !opcode_accepts(msg_kinds[i / SAMPLES].opcode, SENDER_CLIENT))
			continue;
		msg_gen(&rng, msg_kinds[i / SAMPLES], &arena, &m);
		if (access_check(&caller, catalog, &m, &err) == KV_OK || !strstr(err.message, "needs the role"))
			continue;
		if (strstr(err.message, opcode_name(m.opcode)))
			fail_msg("%s", err.message);
		explained++;
	}
	assert_true(explained > 10 * SAMPLES);
}

static struct msg about(uint16_t opcode, const char *key, const char *prefix)
{
	return (struct msg){.opcode = opcode,
			    .request = {.bucket = BUCKET, .key = slice_str(key), .prefix = slice_str(prefix)}};
}

static void a_write_that_reveals_the_value_needs_read_access_too(void **state)
{
	build_catalog();
	for (size_t i = 0; i < msg_kind_count; i++) {
		uint16_t op = msg_kinds[i].opcode;
		struct msg m = about(op, "a/k", "");
		if (!opcode_has(op, IS_OPERATION | HAS_KEY) || !opcode_accepts(op, SENDER_CLIENT))
			continue;
		assert_true(may("both", &m));
		assert_int_equal(may("reader", &m), op == OP_GET);
		assert_int_equal(may("writer", &m), op == OP_PUT || op == OP_DEL);
		for (int condition = 0; condition < 6; condition++) {
			m.request.has_expected = condition == 0;
			m.request.has_expected_hash = condition == 1;
			m.request.if_present = condition == 2;
			m.request.fence = condition == 3;
			m.request.update.want_old = condition == 4;
			m.request.update.if_match = condition == 5;
			assert_false(may("writer", &m));
		}
		m = about(op, "b/k", "a/");
		m.request.forwarded = true;
		assert_false(may("both", &m));
	}
}

static void a_page_needs_read_access_to_all_it_could_hold(void **state)
{
	build_catalog();
	static const uint16_t pages[] = {OP_SCAN, OP_LEDGER, OP_RANGE, OP_WATCH};
	for (size_t i = 0; i < ARRAY_SIZE(pages); i++) {
		struct msg m = about(pages[i], "", "a/x");
		assert_true(may("reader", &m));
		assert_false(may("writer", &m));
		m.request.all_buckets = true;
		assert_false(may("reader", &m));
		assert_int_equal(may("everywhere", &m), pages[i] != OP_WATCH); /* that one can pause transactions */
		assert_true(may("archiver", &m));
		m.request.prefix = slice_str("a");
		assert_false(may("everywhere", &m));
		assert_true(may("root", &m));
		m = about(pages[i], "a/k", "");
		assert_int_equal(may("reader", &m), pages[i] == OP_LEDGER);
	}
	struct msg m = {.opcode = OP_EXPLAIN, .explain = {.bucket = BUCKET, .key = slice_str("a/k")}};
	assert_true(may("reader", &m));
	assert_false(may("writer", &m));
	m.explain.bucket = 0;
	assert_false(may("reader", &m));
}

static void a_transaction_needs_access_to_the_key_of_every_step(void **state)
{
	build_catalog();
	const struct txn_step put = {STEP_UPDATE, BUCKET, slice_str("a/k"), .update.action = UPDATE_SET};
	struct txn_step steps[] = {put, put};
	const struct msg m = {.opcode = OP_TXN, .request.txn = {ARRAY_SIZE(steps), steps}};
	assert_true(may("writer", &m));
	assert_false(may("reader", &m));
	for (int way = 0; way < 8; way++) {
		steps[1] = put;
		steps[1].kind = way == 0 ? STEP_CHECK : way == 1 ? STEP_READ : STEP_UPDATE;
		steps[1].update.action = way == 2 ? UPDATE_INCR : UPDATE_SET;
		steps[1].if_present = way == 3;
		steps[1].update.want_old = way == 4;
		steps[1].update.if_match = way == 5;
		steps[1].has_expected = way == 6;
		steps[1].copies = way == 7;
		assert_false(may("writer", &m));
		assert_true(may("both", &m));
	}
	steps[0].kind = steps[1].kind = STEP_READ;
	assert_true(may("reader", &m));
	steps[1].key = slice_str("b/k");
	assert_false(may("both", &m));
	steps[1] = put;
	steps[1].bucket = BUCKET + 1;
	assert_false(may("both", &m));
}

static void users_may_change_only_their_own_password(void **state)
{
	build_catalog();
	struct msg m = {.opcode = OP_CATALOG_CHANGE,
			.catalog_change = {.change.name = slice_str("nobody"), .password = slice_str("new")}};
	for (int kind = 1; kind < CATALOG_KINDS; kind++) {
		m.catalog_change.change.kind = (enum catalog_kind)kind;
		assert_int_equal(may("nobody", &m), kind == CATALOG_USER_PASSWORD || kind == CATALOG_USER_ROTATE);
		assert_false(may("watcher", &m));
	}
}

static void a_login_does_not_pass_to_a_new_user_of_the_same_name(void **state)
{
	build_catalog();
	struct caller caller = caller_of("reader");
	const struct msg m = about(OP_GET, "a/k", "");
	assert_int_equal(access_check(&caller, catalog, &m, NULL), KV_OK);
	assert_false(caller_must_log_in_again(&caller, catalog));
	change("reader", (struct catalog_change){.kind = CATALOG_USER_REMOVE});
	add_user("reader", ROLE_ADMIN);
	assert_int_equal(access_check(&caller, catalog, &m, NULL), KV_DENIED);
	assert_true(caller_must_log_in_again(&caller, catalog));
}

static bool can_rehash(const char *old)
{
	const struct catalog_change c = {CATALOG_USER_REHASH, slice_str("reader"), .hash = slice_str("late"),
					 .prefix = slice_str(old)};
	return catalog_check(catalog, &c, NULL) == KV_OK;
}

static void a_new_hash_keeps_logins_and_replaces_only_the_hash_it_names(void **state)
{
	build_catalog();
	assert_false(can_rehash(""));
	change("reader", (struct catalog_change){.kind = CATALOG_USER_PASSWORD, .hash = slice_str("cheap")});
	struct caller caller = caller_of("reader");
	change("reader", (struct catalog_change){.kind = CATALOG_USER_REHASH,
						 .hash = slice_str("costly"),
						 .prefix = slice_str("cheap")});
	assert_true(slice_equal(caller_user(&caller, catalog)->hash, slice_str("costly")));
	assert_false(can_rehash("cheap"));
	assert_true(can_rehash("costly"));
	change("reader", (struct catalog_change){.kind = CATALOG_USER_PASSWORD, .hash = slice_str("changed")});
	assert_false(can_rehash("costly"));
	change("reader", (struct catalog_change){.kind = CATALOG_USER_REMOVE});
	assert_false(can_rehash("changed"));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_opcode_is_open_to_anonymous_or_unprivileged_clients),
		cmocka_unit_test(a_missing_role_is_explained_without_the_name_of_the_opcode),
		cmocka_unit_test(a_write_that_reveals_the_value_needs_read_access_too),
		cmocka_unit_test(a_page_needs_read_access_to_all_it_could_hold),
		cmocka_unit_test(a_transaction_needs_access_to_the_key_of_every_step),
		cmocka_unit_test(users_may_change_only_their_own_password),
		cmocka_unit_test(a_login_does_not_pass_to_a_new_user_of_the_same_name),
		cmocka_unit_test(a_new_hash_keeps_logins_and_replaces_only_the_hash_it_names),
	};
	return test_run("access_check", tests);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* <kv/archive.h> against real nodes. The tests share one cluster, and each builds on those before it. */
#include "tests/cluster/harness.h"

#include <kv/admin.h>
#include <kv/archive.h>
#include <kv/catalog.h>
#include <kv/txn.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "tests/cluster/cluster.h"

enum { PATIENCE_MS = 60000, BANK = 7, UNNAMED = 123456, ACCOUNTS = 8, MOVERS = 3, MARKS = 10, ROWS_MAX = 32 };

static struct cluster *cluster;
static struct kv_client *client;
static uint64_t token;

#define MUST(call)                                                                                                 \
	do {                                                                                                       \
		struct kv_error err = {0};                                                                         \
		if ((call) != KV_OK)                                                                               \
			fail_msg("%s: %s", #call, err.message);                                                    \
	} while (0)

static struct kv_client *open_as(const char *user)
{
	struct kv_client *opened = NULL;
	struct kv_config *config = kv_config_new();
	MUST(kv_config_set(config, "endpoints", cluster->endpoints, &err));
	MUST(kv_config_set(config, "timeout_ms", "30000", &err));
	if (user) {
		MUST(kv_config_set(config, "user", user, &err));
		MUST(kv_config_set(config, "password", "a secret", &err));
	}
	MUST(kv_open(config, &opened, &err));
	kv_config_free(config);
	return opened;
}

static void close_client(void *arg) { kv_close(arg, 0); }

static int form(void **state)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	policy.strong_writes = 1;
	cluster = cluster_new(&(struct cluster_options){.shards = 2, .partitions = 16});
	client = open_as(NULL);
	harness_at_teardown(close_client, client);
	MUST(kv_bucket_adopt(client, "bank", BANK, &policy, 0, &err));
	return 0;
}

static struct kv_options strongly(uint32_t bucket, uint64_t fence)
{
	struct kv_options options = KV_OPTIONS_INIT;
	options.level = KV_LEVEL_STRONG;
	options.bucket = bucket;
	options.fence = fence;
	return options;
}

static enum kv_status put(struct kv_client *by, uint32_t bucket, const char *key, struct kv_error *err)
{
	const struct kv_options options = strongly(bucket, 0);
	return kv_put(by, &options, kv_slice_str(key), kv_slice_str("v"), NULL, err);
}

static struct kv_archive_info info_now(void)
{
	struct kv_archive_info info = {.size = sizeof info};
	MUST(kv_archive_info(client, &info, &err));
	return info;
}

/* ---- A copy, as an archive would restore it ---- */

struct row {
	uint32_t bucket;
	char key[16], value[32];
	bool deleted;
	enum kv_type type;
	uint64_t expires_ms, fence;
};

static struct copy {
	struct row rows[ROWS_MAX];
	size_t count;
	unsigned resyncs;
	struct buf cursor;
	uint64_t ended_ms;
} copy;

static struct row *row_of(struct copy *c, uint32_t bucket, const char *key)
{
	for (struct row *r = c->rows; r < c->rows + c->count; r++) {
		if (r->bucket == bucket && strcmp(r->key, key) == 0)
			return r;
	}
	assert_true(c->count < ROWS_MAX);
	struct row *r = &c->rows[c->count++];
	*r = (struct row){.bucket = bucket, .deleted = true};
	snprintf(r->key, sizeof r->key, "%s", key);
	return r;
}

static void apply(struct copy *c, const struct kv_change *change)
{
	char key[16];
	snprintf(key, sizeof key, "%.*s", (int)change->key.size, (const char *)change->key.data);
	struct row *r = row_of(c, change->bucket, key);
	r->deleted = change->kind == KV_CHANGE_DELETE;
	snprintf(r->value, sizeof r->value, "%.*s", (int)change->value.size,
		 r->deleted ? "" : (const char *)change->value.data);
	r->type = change->type;
	r->expires_ms = change->expires_ms;
	r->fence = change->fence;
}

static void read_base(struct kv_client *by, struct copy *c)
{
	struct kv_base *base = NULL;
	const struct kv_change *change;
	enum kv_status status;
	MUST(kv_base_open(by, &base, &err));
	while ((status = kv_base_next(base, &change, NULL)) == KV_OK)
		apply(c, change);
	assert_int_equal(status, KV_NOT_FOUND);
	kv_base_close(base);
}

/** Follows CHANGES up to a mark that began after the last base. */
static void follow_to_mark(struct kv_client *by, struct kv_changes *changes)
{
	uint64_t wanted = kv_changes_mark(changes);
	const struct kv_change *change = NULL;
	while (!change || change->kind != KV_CHANGE_MARK || change->mark != wanted) {
		MUST(kv_changes_next(changes, harness_ms(PATIENCE_MS), &change, &err));
		if (change->kind == KV_CHANGE_RESYNC) {
			copy.count = 0;
			copy.resyncs++;
			read_base(by, &copy);
			wanted = kv_changes_mark(changes);
		} else if (change->kind != KV_CHANGE_MARK) {
			apply(&copy, change);
		}
	}
	assert_true(change->began_ms <= change->ended_ms && change->ended_ms >= copy.ended_ms);
	copy.ended_ms = change->ended_ms;
	buf_clear(&copy.cursor);
	buf_append(&copy.cursor, change->cursor.data, change->cursor.size);
}

static struct kv_changes *resume(struct kv_client *by)
{
	struct kv_changes *changes = NULL;
	MUST(kv_changes_open(by, kv_slice_of(copy.cursor.data, copy.cursor.size), &changes, &err));
	return changes;
}

static void take_mark(struct kv_client *by)
{
	struct kv_changes *changes = resume(by);
	follow_to_mark(by, changes);
	kv_changes_close(changes);
}

/* ---- Tests ---- */

static bool is_unlocked(void *arg) { return !info_now().locked; }

static void only_one_archiver_holds_the_lock(void **state)
{
	struct kv_archive_options options = KV_ARCHIVE_OPTIONS_INIT;
	struct kv_changes *changes = NULL;
	struct kv_error why;
	uint64_t first = 0;
	assert_int_equal(kv_changes_open(client, kv_slice_of(NULL, 0), &changes, NULL), KV_REFUSED);
	options.name = "two\nlines";
	assert_int_equal(kv_archive_lock(client, &options, &first, NULL), KV_INVALID);
	options.name = "the first";
	MUST(kv_archive_lock(client, &options, &first, &err));
	assert_int_equal(kv_archive_lock(client, NULL, &token, &why), KV_CONDITION_FAILED);
	assert_non_null(strstr(why.message, "the first"));
	assert_int_equal(kv_archive_end(client, NULL), KV_CONDITION_FAILED);
	MUST(kv_archive_unlock(client, first, &err));
	for (unsigned tries = 1; kv_archive_lock(client, NULL, &token, NULL) != KV_OK; tries++) {
		assert_true(tries < 10);
		harness_await(is_unlocked, NULL, PATIENCE_MS, "the lock to be free");
	}
	assert_true(token > first);
	assert_int_equal(kv_archive_report(client, first, 0, NULL), KV_CONDITION_FAILED);
	assert_int_equal(kv_archive_report(client, token, UINT64_MAX / 2, NULL), KV_INVALID);
}

static void write_every_kind(uint32_t bucket)
{
	const struct kv_member member = {.name = kv_slice_str("m")};
	struct kv_options options = strongly(bucket, /* fence= */ 5);
	struct kv_slice set;
	MUST(kv_put(client, &options, kv_slice_str("gone"), kv_slice_str("v"), NULL, &err));
	MUST(kv_del(client, &options, kv_slice_str("gone"), NULL, &err));
	options.ttl_ms = 3600000;
	MUST(kv_put(client, &options, kv_slice_str("lease"), kv_slice_str("held"), NULL, &err));
	options = strongly(bucket, 0);
	MUST(kv_collection_encode(KV_TYPE_SET, &member, 1, &set, &err));
	MUST(kv_put_typed(client, &options, kv_slice_str("set"), KV_TYPE_SET, set, NULL, &err));
	free((void *)(uintptr_t)set.data);
}

static void check_every_kind(uint32_t bucket)
{
	const struct row *gone = row_of(&copy, bucket, "gone"), *lease = row_of(&copy, bucket, "lease");
	assert_true(gone->deleted && gone->fence == 5);
	assert_string_equal(lease->value, "held");
	assert_true(lease->fence == 5 && lease->expires_ms > copy.ended_ms);
	assert_int_equal(row_of(&copy, bucket, "set")->type, KV_TYPE_SET);
}

static void bases_and_changes_have_types_expiry_and_fencing_tokens_of_all_buckets(void **state)
{
	write_every_kind(0);
	take_mark(client);
	check_every_kind(0);
	write_every_kind(UNNAMED);
	take_mark(client);
	check_every_kind(UNNAMED);
	assert_int_equal(copy.resyncs, 1);
}

static void a_dropped_bucket_holds_up_no_mark(void **state)
{
	char *text = NULL;
	MUST(kv_bucket_adopt(client, "brief", 99, NULL, 0, &err));
	MUST(put(client, 99, "k", &err));
	MUST(kv_bucket_drop(client, "brief", 99, 0, &err));
	take_mark(client);
	MUST(kv_archive_catalog(client, &text, &err));
	assert_non_null(strstr(text, "{\"type\":\"dropped\",\"number\":99}\n"));
	assert_non_null(strstr(text, "\"bank\""));
	free(text);
}

static atomic_bool stopping;
static atomic_uint transfers;

static void *move_money(void *arg)
{
	static const char *const names[ACCOUNTS] = {"0", "1", "2", "3", "4", "5", "6", "7"};
	struct kv_txn *txn = kv_txn_new();
	for (unsigned i = *(unsigned *)arg; !stopping; i++) {
		kv_txn_clear(txn);
		kv_txn_add(txn, BANK, kv_slice_str(names[i % ACCOUNTS]), -(int64_t)i);
		kv_txn_add(txn, BANK, kv_slice_str(names[(i + 1 + i / ACCOUNTS % 3) % ACCOUNTS]), i);
		kv_txn_add(txn, BANK, kv_slice_str("count"), 1);
		transfers += kv_txn_commit(client, NULL, txn, NULL, NULL) == KV_OK;
	}
	kv_txn_free(txn);
	return NULL;
}

static void stop_movers(void *threads)
{
	stopping = true;
	for (unsigned i = 0; i < MOVERS; i++)
		pthread_join(((pthread_t *)threads)[i], NULL);
}

static bool has_transferred(void *since) { return transfers > *(unsigned *)since; }

static void check_marks(struct kv_changes *changes)
{
	for (unsigned i = 0; i < MARKS; i++) {
		unsigned acknowledged = transfers;
		harness_await(has_transferred, &acknowledged, PATIENCE_MS, "a transfer");
		acknowledged = transfers;
		follow_to_mark(client, changes);
		long long sum = 0, count = strtoll(row_of(&copy, BANK, "count")->value, NULL, 10);
		for (const struct row *r = copy.rows; r < copy.rows + copy.count; r++)
			sum += r->bucket == BANK ? strtoll(r->value, NULL, 10) : 0;
		assert_int_equal(sum, count);
		assert_true(count >= acknowledged);
	}
}

static void marks_hold_whole_transactions_also_while_a_node_is_down(void **state)
{
	static pthread_t threads[MOVERS];
	static unsigned firsts[MOVERS] = {1, 1000, 2000};
	struct kv_changes *changes = resume(client);
	for (unsigned i = 0; i < MOVERS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, move_money, &firsts[i]), 0);
	harness_at_teardown(stop_movers, threads);
	check_marks(changes);
	process_kill(&cluster->nodes[0]);
	check_marks(changes);
	cluster_restart(cluster, 0);
	process_kill(&cluster->nodes[1]);
	check_marks(changes);
	harness_end_now(stop_movers, threads);
	kv_changes_close(changes);
	cluster_restart(cluster, 1);
	assert_int_equal(copy.resyncs, 1);
}

/** The age is at least that of the mark, which no restart can make younger, and less than that of the archive. */
static bool all_know_the_mark(void *arg)
{
	for (unsigned i = 0; i < cluster->count; i++) {
		struct kv_archive_info before = info_now();
		uint64_t age_ms = cluster_counter_of(cluster, i, "archive_age_ms");
		if (before.mark_ms != copy.ended_ms || age_ms + 100 < before.now_ms - copy.ended_ms ||
		    age_ms > info_now().now_ms - copy.ended_ms + 100)
			return false;
	}
	return true;
}

static void the_newest_mark_and_a_standby_outlast_a_restart_of_all_nodes(void **state)
{
	struct kv_client *writer = open_as(NULL);
	struct kv_error why;
	MUST(kv_archive_report(client, token, copy.ended_ms, &err));
	harness_await(all_know_the_mark, NULL, PATIENCE_MS, "the mark to spread");
	MUST(kv_standby_begin(writer, "file:///primary", &err));
	MUST(kv_standby_report(writer, 1234, &err));
	for (unsigned i = 0; i < cluster->count; i++)
		process_terminate(&cluster->nodes[i]);
	for (unsigned i = 0; i < cluster->count; i++)
		assert_int_equal(process_wait(&cluster->nodes[i], PATIENCE_MS), 0);
	for (unsigned i = 0; i < cluster->count; i++)
		cluster_start(cluster, i);
	cluster_await_together(cluster);
	harness_await(all_know_the_mark, NULL, PATIENCE_MS, "the mark to be read from disk");
	assert_int_equal(put(client, 0, "k", &why), KV_REFUSED);
	assert_non_null(strstr(why.message, "read-only standby"));
	assert_false(why.in_doubt);
	MUST(put(writer, 0, "k", &err));
	kv_close(writer, 0);
}

static bool knows_the_applied_mark(void *arg) { return info_now().standby_mark_ms == 1234; }

static void a_standby_has_one_writer_until_it_is_promoted(void **state)
{
	struct kv_client *first = open_as(NULL), *second = open_as(NULL);
	struct kv_txn *txn = kv_txn_new();
	kv_txn_get(txn, BANK, kv_slice_str("count"));
	MUST(kv_txn_commit(client, NULL, txn, NULL, &err));
	kv_txn_del(txn, BANK, kv_slice_str("count"));
	assert_int_equal(kv_txn_commit(client, NULL, txn, NULL, NULL), KV_REFUSED);
	kv_txn_free(txn);
	MUST(kv_standby_begin(first, "file:///primary", &err));
	MUST(kv_standby_begin(second, "file:///primary", &err));
	harness_await(knows_the_applied_mark, NULL, PATIENCE_MS, "the mark of the same source");
	assert_int_equal(put(first, 0, "k", NULL), KV_REFUSED);
	assert_int_equal(kv_standby_report(first, 2000, NULL), KV_CONDITION_FAILED);
	assert_int_equal(kv_standby_end(first, NULL), KV_CONDITION_FAILED);
	MUST(kv_standby_end(second, &err));
	assert_false(info_now().standby);
	MUST(put(client, 0, "k", &err));
	MUST(put(second, 0, "k", &err));
	assert_int_equal(put(first, 0, "k", NULL), KV_REFUSED);
	kv_close(first, 0);
	kv_close(second, 0);
}

static void a_role_of_ones_own_may_be_named_backup(void **state)
{
	MUST(kv_user_add(client, "archiver", "a secret", 0, &err));
	MUST(kv_role_add(client, "backup", 0, &err));
	MUST(kv_role_grant(client, "backup", KV_ACCESS_WRITE, "*", kv_slice_str("own/"), 0, &err));
	MUST(kv_user_grant(client, "archiver", "backup", 0, &err));
	MUST(kv_user_add(client, "root", "a secret", 0, &err));
	MUST(kv_user_grant(client, "root", "admin", 0, &err));
	MUST(kv_auth_set(client, true, 0, &err));
	struct kv_client *user = open_as("archiver"), *root = open_as("root");
	char *text = NULL;
	MUST(put(user, 0, "own/k", &err));
	assert_int_equal(kv_archive_catalog(user, &text, NULL), KV_DENIED);
	MUST(kv_role_remove(root, "backup", 0, &err));
	assert_int_equal(kv_archive_catalog(user, &text, NULL), KV_DENIED);
	MUST(kv_user_grant(root, "archiver", "backup", 0, &err));
	assert_int_equal(kv_role_add(root, "backup", 0, NULL), KV_REFUSED);
	kv_close(user, 0);
	kv_close(root, 0);
}

static bool takes_the_lock(void *by) { return kv_archive_lock(by, NULL, &token, NULL) == KV_OK; }

static bool ends_archiving(void *by) { return kv_archive_end(by, NULL) == KV_OK; }

static void the_role_backup_runs_an_archiver_and_changes_nothing(void **state)
{
	struct kv_client *user = open_as("archiver"), *root = open_as("root");
	char *text = NULL;
	MUST(kv_archive_unlock(user, token, &err));
	harness_await(takes_the_lock, user, PATIENCE_MS, "the lock");
	buf_clear(&copy.cursor);
	take_mark(user);
	check_every_kind(UNNAMED);
	MUST(kv_archive_report(user, token, copy.ended_ms, &err));
	MUST(kv_archive_catalog(user, &text, &err));
	assert_non_null(strstr(text, "\"hash\":"));
	free(text);
	assert_int_equal(put(user, 0, "own/k", NULL), KV_DENIED);
	assert_int_equal(kv_standby_begin(user, "x", NULL), KV_DENIED);
	MUST(kv_archive_unlock(user, token, &err));
	harness_await(ends_archiving, root, PATIENCE_MS, "the end of archiving");
	assert_int_equal(kv_archive_report(user, token, 0, NULL), KV_CONDITION_FAILED);
	kv_close(user, 0);
	kv_close(root, 0);
	buf_release(&copy.cursor);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_one_archiver_holds_the_lock),
		cmocka_unit_test(bases_and_changes_have_types_expiry_and_fencing_tokens_of_all_buckets),
		cmocka_unit_test(a_dropped_bucket_holds_up_no_mark),
		cmocka_unit_test(marks_hold_whole_transactions_also_while_a_node_is_down),
		cmocka_unit_test(the_newest_mark_and_a_standby_outlast_a_restart_of_all_nodes),
		cmocka_unit_test(a_standby_has_one_writer_until_it_is_promoted),
		cmocka_unit_test(a_role_of_ones_own_may_be_named_backup),
		cmocka_unit_test(the_role_backup_runs_an_archiver_and_changes_nothing),
	};
	return harness_run_shared(argc, argv, "marks", tests, form);
}

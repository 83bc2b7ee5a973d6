/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog on real nodes: changes reach every node, survive restarts, and follow the cluster's membership. */
#include "tests/cluster/harness.h"

#include <kv/catalog.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/cluster/change.h"

enum { ALL = KV_CATALOG_BUCKETS | KV_CATALOG_USERS | KV_CATALOG_ROLES, USERS = 70, CALL_MS = 20000 };

#define MUST(call)                                                                                                 \
	do {                                                                                                       \
		if ((call) != KV_OK)                                                                               \
			fail_msg("%s: %s", #call, err.message);                                                    \
	} while (0)

static struct kv_error err;

/** What node INDEX itself serves by. Asked on a bare connection, since the library may choose any node. */
static uint64_t version_at(struct cluster *c, unsigned index)
{
	struct wire w;
	cluster_connect(&w, c->nodes[index].client);
	struct msg list = {.opcode = OP_CATALOG_LIST, .catalog_list.section = CATALOG_BUCKETS}, reply;
	assert_int_equal(wire_hello(&w, HELLO_CLIENT), KV_OK);
	assert_true(wire_call(&w, &list, &reply));
	assert_int_equal(reply.catalog_list.status, KV_OK);
	uint64_t version = reply.catalog_list.version;
	wire_close(&w);
	return version;
}

static void a_change_is_everywhere_when_it_returns(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.shards = 2});
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	struct kv_catalog *catalog;
	uint32_t number;
	policy.ttl_ms = 5000;
	MUST(kv_bucket_create(c->client, "orders", &policy, CALL_MS, &number, &err));
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(version_at(c, i), 1);
	assert_int_equal(kv_bucket_create(c->client, "orders", NULL, CALL_MS, NULL, &err), KV_CONDITION_FAILED);
	assert_int_equal(kv_bucket_create(c->client, "7up", NULL, CALL_MS, NULL, &err), KV_INVALID);
	assert_int_equal(kv_auth_set(c->client, true, CALL_MS, &err), KV_REFUSED);
	MUST(kv_role_add(c->client, "reader", CALL_MS, &err));
	MUST(kv_role_grant(c->client, "reader", KV_ACCESS_READ, "orders", kv_slice_str("eu/"), CALL_MS, &err));
	MUST(kv_user_import(c->client, "ann", "a-hash", CALL_MS, &err));
	MUST(kv_user_grant(c->client, "ann", "reader", CALL_MS, &err));
	MUST(kv_role_add(c->client, "auditor", CALL_MS, &err));

	MUST(kv_catalog_get(c->client, ALL, NULL, CALL_MS, &catalog, &err));
	assert_int_equal(catalog->bucket_count, 1);
	assert_int_equal(catalog->buckets[0].number, number);
	assert_int_equal(catalog->buckets[0].policy->ttl_ms, 5000);
	assert_int_equal(catalog->user_count, 1);
	assert_true(catalog->users[0].has_password);
	assert_string_equal(catalog->users[0].roles[0], "reader");
	assert_int_equal(catalog->role_count, 2);
	assert_string_equal(catalog->roles[1].grants[0].bucket, "orders");
	kv_catalog_free(catalog);

	MUST(kv_bucket_drop(c->client, "orders", number, CALL_MS, &err));
	assert_int_equal(kv_bucket_adopt(c->client, "again", number, NULL, CALL_MS, &err), KV_CONDITION_FAILED);
	MUST(kv_catalog_get(c->client, ALL, "reader", CALL_MS, &catalog, &err));
	assert_int_equal(catalog->role_count, 1);
	assert_int_equal(catalog->roles[0].grant_count, 0);
	kv_catalog_free(catalog);
}

static void nodes_that_return_or_join_have_it_before_they_serve(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.partitions = 16});
	process_kill(&c->nodes[2]);
	for (unsigned i = 0; i < USERS; i++) {
		char name[16];
		snprintf(name, sizeof name, "user%u", i);
		MUST(kv_user_import(c->client, name, "a-hash", CALL_MS, &err));
	}
	cluster_restart(c, 2);
	assert_int_equal(version_at(c, 2), USERS);

	unsigned added = change_add(c, CHANGE_NOBODY);
	change_commit(c);
	change_await_done(c);
	cluster_await_ready(c, added);
	assert_int_equal(version_at(c, added), USERS);

	for (unsigned i = 0; i < c->count; i++)
		process_kill(&c->nodes[i]);
	cluster_restart(c, 0); /* alone, from its image and the changes after it */
	assert_int_equal(version_at(c, 0), USERS);
}

static enum kv_status put_at(struct cluster *c, unsigned index, uint32_t bucket, enum msg_level level)
{
	struct wire w;
	cluster_connect(&w, c->nodes[index].client);
	struct msg put = {.opcode = OP_PUT, .request = {.bucket = bucket, .key = slice_str("key"), .level = level}};
	struct msg reply;
	put.request.deadline_ms = 5000;
	assert_int_equal(wire_hello(&w, HELLO_CLIENT), KV_OK);
	assert_true(wire_call(&w, &put, &reply));
	enum kv_status status = reply.result.status;
	wire_close(&w);
	return status;
}

static bool third_has_version_2(void *c) { return version_at(c, 2) == 2; }

static void a_node_that_is_cut_off_serves_by_the_last_one_it_knew(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.partitions = 16, .proxied = true});
	MUST(kv_bucket_adopt(c->client, "before", 7, NULL, CALL_MS, &err));
	for (unsigned i = 0; i < 2; i++) {
		proxy_set(c->net, i, 2, &(struct proxy_weather){.cut = true});
		proxy_set(c->net, 2, i, &(struct proxy_weather){.cut = true});
	}
	struct wire w;
	struct msg create = {.opcode = OP_CATALOG_CHANGE}, reply;
	create.catalog_change.change =
		(struct catalog_change){.kind = CATALOG_BUCKET_CREATE, .name = slice_str("after"), .number = 8};
	cluster_connect(&w, c->nodes[0].client);
	assert_int_equal(wire_hello(&w, HELLO_CLIENT), KV_OK);
	assert_true(wire_call(&w, &create, &reply));
	assert_int_equal(reply.result.status, KV_OK);
	wire_close(&w);
	assert_int_equal(version_at(c, 1), 2);
	assert_int_equal(version_at(c, 2), 1);
	assert_int_equal(put_at(c, 2, 7, LEVEL_EVENTUAL), KV_OK);
	proxy_heal(c->net);
	harness_await(third_has_version_2, c, CALL_MS, "the node to catch up");
}

/* By default there are just enough buckets for two pages of a list. KV_CLUSTER_ROUNDS=10000 reaches both limits. */
static void a_large_one_is_listed_whole_after_a_restart(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.nodes = 1, .partitions = 16});
	struct kv_catalog *catalog;
	char name[32];
	unsigned users = MIN(harness_rounds(1), USERS_MAX);
	unsigned buckets = users == USERS_MAX ? BUCKETS_MAX : CATALOG_PAGE_ITEMS + 1;
	for (unsigned i = 0; i < buckets; i++) {
		snprintf(name, sizeof name, "bucket%u", i);
		MUST(kv_bucket_adopt(c->client, name, i, NULL, CALL_MS, &err));
	}
	for (unsigned i = 0; i < users; i++) {
		snprintf(name, sizeof name, "user%u", i);
		MUST(kv_user_import(c->client, name, "a-hash", CALL_MS, &err));
	}
	if (users == USERS_MAX) {
		assert_int_equal(kv_bucket_create(c->client, "more", NULL, CALL_MS, NULL, &err), KV_TOO_LARGE);
		assert_non_null(strstr(err.message, "at most 1000 named buckets"));
		assert_int_equal(kv_user_import(c->client, "more", "a-hash", CALL_MS, &err), KV_TOO_LARGE);
		assert_non_null(strstr(err.message, "at most 10000 users"));
	}
	process_kill(&c->nodes[0]);
	cluster_restart(c, 0);
	MUST(kv_catalog_get(c->client, ALL, NULL, CALL_MS, &catalog, &err));
	assert_int_equal(catalog->bucket_count, buckets);
	assert_int_equal(catalog->user_count, users);
	kv_catalog_free(catalog);
}

/** Runs kvctl against C and fails the test unless it succeeds. */
static void backup(struct cluster *c, const char *verb, const char *operand)
{
	const char *argv[] = {harness_argument(1), "backup", verb, operand, "--endpoints", c->endpoints, NULL};
	pid_t child;
	int ended;
	posix_spawn_file_actions_t actions;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
	setenv("KVD", harness_kvd(), 1);
	assert_int_equal(posix_spawn(&child, argv[0], &actions, NULL, (char *const *)(uintptr_t)argv, environ), 0);
	posix_spawn_file_actions_destroy(&actions);
	assert_int_equal(waitpid(child, &ended, 0), child);
	assert_int_equal(ended, 0);
}

static enum kv_status use_key(struct cluster *c, uint32_t bucket, bool put)
{
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = bucket;
	options.level = KV_LEVEL_STRONG;
	options.if_present = !put;
	return kv_put(c->client, &options, kv_slice_str("key"), kv_slice_str("value"), NULL, &err);
}

static void a_restore_brings_it_back(void **state)
{
	const struct cluster_options options = {.nodes = 1, .partitions = 16};
	struct cluster *c = cluster_new(&options);
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	struct kv_catalog *catalog;
	uint32_t kept, dropped;
	char path[1024];
	policy.quota_bytes = 1 << 20;
	policy.no_index = 1;
	MUST(kv_bucket_create(c->client, "kept", &policy, CALL_MS, &kept, &err));
	assert_int_equal(kv_bucket_set(c->client, "kept", &policy, KV_POLICY_QUOTA, CALL_MS, &err), KV_INVALID);
	MUST(kv_bucket_create(c->client, "dropped", NULL, CALL_MS, &dropped, &err));
	MUST(use_key(c, kept, true));
	MUST(use_key(c, dropped, true));
	MUST(kv_bucket_drop(c->client, "dropped", 0, CALL_MS, &err));
	MUST(kv_role_add(c->client, "reader", CALL_MS, &err));
	MUST(kv_role_grant(c->client, "reader", KV_ACCESS_READ, "kept", kv_slice_str("\xff/"), CALL_MS, &err));
	MUST(kv_user_import(c->client, "ann", "a-hash", CALL_MS, &err));
	MUST(kv_user_grant(c->client, "ann", "reader", CALL_MS, &err));
	backup(c, "create", "one");
	snprintf(path, sizeof path, "%s/backups/one", c->nodes[0].data_dir);

	struct cluster *fresh = cluster_new(&options);
	backup(fresh, "restore", path);
	backup(fresh, "restore", path);
	MUST(use_key(fresh, kept, false));
	assert_int_equal(use_key(fresh, dropped, false), KV_CONDITION_FAILED);
	MUST(kv_catalog_get(fresh->client, ALL, NULL, CALL_MS, &catalog, &err));
	assert_int_equal(catalog->bucket_count, 1);
	assert_int_equal(catalog->buckets[0].number, kept);
	assert_int_equal(catalog->buckets[0].policy->quota_bytes, 1 << 20);
	assert_true(catalog->buckets[0].policy->no_index);
	assert_true(catalog->users[0].has_password);
	assert_string_equal(catalog->users[0].roles[0], "reader");
	assert_memory_equal(catalog->roles[0].grants[0].prefix.data, "\xff/", 2);
	kv_catalog_free(catalog);
}

static bool is_gone(void *path) { return access(path, F_OK) != 0; }

static void a_file_in_the_data_directory_makes_an_admin(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.nodes = 1, .partitions = 16});
	struct kv_catalog *catalog;
	char path[1024];
	snprintf(path, sizeof path, "%s/reset-admin", c->nodes[0].data_dir);
	process_kill(&c->nodes[0]);
	FILE *file = fopen(path, "w");
	assert_non_null(file);
	fputs("root\nnew password\n", file);
	fclose(file);
	assert_int_equal(chmod(path, 0600), 0);
	cluster_restart(c, 0);
	harness_await(is_gone, path, CALL_MS, "the node to remove the file");
	MUST(kv_catalog_get(c->client, KV_CATALOG_USERS, "root", CALL_MS, &catalog, &err));
	assert_int_equal(catalog->user_count, 1);
	assert_true(catalog->users[0].has_password);
	assert_string_equal(catalog->users[0].roles[0], "admin");
	kv_catalog_free(catalog);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(a_change_is_everywhere_when_it_returns),
		harness_test(nodes_that_return_or_join_have_it_before_they_serve),
		harness_test(a_node_that_is_cut_off_serves_by_the_last_one_it_knew),
		harness_test(a_large_one_is_listed_whole_after_a_restart),
		harness_test(a_restore_brings_it_back),
		harness_test(a_file_in_the_data_directory_makes_an_admin),
	};
	return harness_run(argc, argv, "catalog", tests);
}

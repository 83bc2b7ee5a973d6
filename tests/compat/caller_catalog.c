/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A user of the calls that release 0.2.0 added, compiled against the headers of a release.
 *
 * usage: caller_catalog ENDPOINTS      of a cluster without named buckets
 */
#include <kv/catalog.h>
#include <kv/recipes.h>
#include <kv/txn.h>
#include <kv/watch.h>

#include "tests/compat/caller.h"

enum { PATIENCE_MS = 60000, HOUR_MS = 3600000 };

static struct kv_options *options;

static void the_catalog(void)
{
	struct kv_bucket_policy *policy = GUARDED(struct kv_bucket_policy);
	*policy = (struct kv_bucket_policy)KV_BUCKET_POLICY_INIT;
	policy->strong_writes = 1;
	policy->retention_ms = HOUR_MS;
	CHECK(kv_bucket_create(client, "first", NULL, 0, &options->bucket, err) == KV_OK);
	CHECK(kv_bucket_create(client, "second", policy, 0, &options->bucket, err) == KV_OK);
	CHECK(kv_role_add(client, "readers", 0, err) == KV_OK);
	CHECK(kv_role_grant(client, "readers", KV_ACCESS_READ, "first", S("a"), 0, err) == KV_OK);
	CHECK(kv_role_grant(client, "readers", KV_ACCESS_READ, "first", S("b"), 0, err) == KV_OK);
	CHECK(kv_user_add(client, "ann", NULL, 0, err) == KV_OK &&
	      kv_user_add(client, "bob", NULL, 0, err) == KV_OK);
	CHECK(kv_user_grant(client, "bob", "readers", 0, err) == KV_OK);

	/* The second element of each array lies where the released size says. */
	struct kv_catalog *c;
	CHECK(kv_catalog_get(client, KV_CATALOG_BUCKETS | KV_CATALOG_USERS | KV_CATALOG_ROLES, NULL, 0, &c, err) ==
	      KV_OK);
	CHECK(c->bucket_count == 2 && strcmp(c->buckets[1].name, "second") == 0);
	CHECK(c->buckets[1].number == options->bucket && c->buckets[1].policy->retention_ms == HOUR_MS);
	CHECK(c->user_count == 2 && strcmp(c->users[1].roles[0], "readers") == 0);
	CHECK(c->role_count == 1 && c->roles[0].grant_count == 2 && is(c->roles[0].grants[1].prefix, "b"));

	/* A listed policy may be copied and passed back, so its size must not exceed the caller's struct. */
	*policy = *c->buckets[0].policy;
	CHECK(kv_bucket_set(client, "first", policy, KV_POLICY_RATE, 0, err) == KV_OK);
	kv_catalog_free(c);
}

static void an_update(void)
{
	struct kv_update *update = GUARDED(struct kv_update);
	*update = (struct kv_update)KV_UPDATE_INIT(KV_UPDATE_SET);
	update->value = S("7");
	update->return_old = true;
	CHECK(kv_put(client, options, S("n"), S("old"), NULL, err) == KV_OK);
	CHECK(kv_update(client, options, S("n"), update, item, err) == KV_OK && is(item->value, "old"));
	kv_item_release(item);
}

static void a_transaction_repeated_under_its_id(void)
{
	struct kv_txn *txn = kv_txn_new();
	struct kv_txn_result *result = GUARDED(struct kv_txn_result);
	struct kv_write_id *id = GUARDED(struct kv_write_id);
	kv_txn_if_present(txn, options->bucket, S("n"));
	size_t step = kv_txn_add(txn, options->bucket, S("n"), 3);
	CHECK(kv_write_id_new(client, 0, id, err) == KV_OK);
	options->write = id;
	for (; id->attempt < 2; id->attempt++) {
		CHECK(kv_txn_commit(client, options, txn, item, err) == KV_OK);
		CHECK(kv_txn_result(item, step, result) && result->number == 10);
		kv_item_release(item);
	}
	options->write = NULL;
	enum kv_write_outcome outcome;
	CHECK(kv_txn_outcome(client, NULL, id, &outcome, err) == KV_OK && outcome == KV_WRITE_COMMITTED);
	kv_txn_free(txn);
}

static void a_watch(void)
{
	struct kv_watch_options *wanted = GUARDED(struct kv_watch_options);
	struct kv_event *event = GUARDED(struct kv_event);
	struct kv_watch *watch;
	*wanted = (struct kv_watch_options)KV_WATCH_OPTIONS_INIT;
	wanted->bucket = options->bucket;
	wanted->initial = true;
	CHECK(kv_watch_open(client, wanted, &watch, err) == KV_OK);
	CHECK(kv_watch_next(watch, PATIENCE_MS, event, err) == KV_OK && is(event->value, "10"));
	CHECK(kv_watch_next(watch, PATIENCE_MS, event, err) == KV_OK && event->type == KV_EVENT_SYNCED);
	CHECK(event->cursor.size > 0 && event->cursor.size <= KV_WATCH_CURSOR_SIZE_MAX);
	CHECK(kv_del(client, options, S("n"), NULL, err) == KV_OK);
	do /* an event may repeat */
		CHECK(kv_watch_next(watch, PATIENCE_MS, event, err) == KV_OK && is(event->key, "n"));
	while (event->type != KV_EVENT_DELETE);
	kv_watch_close(watch);
}

static enum kv_status count_calls(struct kv_attempt *attempt, void *calls)
{
	++*(int *)calls;
	CHECK(kv_attempt_set_result(attempt, S("done")));
	return KV_OK;
}

static void recipes(void)
{
	struct kv_lock_options *locking = GUARDED(struct kv_lock_options);
	struct kv_lock *lock;
	*locking = (struct kv_lock_options)KV_LOCK_OPTIONS_INIT;
	locking->ttl_ms = PATIENCE_MS;
	CHECK(kv_lock_acquire(client, locking, S("lock"), 0, &lock, err) == KV_OK && kv_lock_fence(lock) > 0);
	CHECK(kv_lock_release(lock, err) == KV_OK);

	struct kv_rate_options *rate = GUARDED(struct kv_rate_options);
	struct kv_rate_decision *decision = GUARDED(struct kv_rate_decision);
	*rate = (struct kv_rate_options)KV_RATE_OPTIONS_INIT(5, HOUR_MS);
	CHECK(kv_rate_take(client, rate, S("rate"), 2, decision, err) == KV_OK && decision->remaining == 3);

	struct kv_once_options *once = GUARDED(struct kv_once_options);
	int calls = 0;
	*once = (struct kv_once_options)KV_ONCE_OPTIONS_INIT;
	for (int i = 0; i < 2; i++) {
		CHECK(kv_once(client, once, S("once"), 0, count_calls, &calls, item, err) == KV_OK);
		CHECK(calls == 1 && is(item->value, "done"));
		kv_item_release(item);
	}
}

int main(int argc, char **argv)
{
	open_client(argc, argv);
	options = GUARDED(struct kv_options);
	*options = (struct kv_options)KV_OPTIONS_INIT;
	options->level = KV_LEVEL_STRONG;
	the_catalog();
	an_update();
	a_transaction_repeated_under_its_id();
	a_watch();
	recipes();
	kv_close(client, 0);
	puts("all calls worked");
	return 0;
}

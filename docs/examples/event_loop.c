/* SPDX-License-Identifier: Apache-2.0 */
/* A client in the program's libevent loop: it finds a bucket, commits a transaction there, and lists the keys. */
#include <event2/event.h>
#include <kv/catalog.h>
#include <kv/txn.h>
#include <stdio.h>

struct app {
	struct event_base *base;
	uint32_t bucket;
	struct kv_error result;
};

static void stop(struct app *app, const struct kv_error *result)
{
	app->result = *result;
	event_base_loopbreak(app->base);
}

/* A scan blocks, so kv_work_async runs this function on another thread. */
static enum kv_status list_keys(struct kv_client *client, void *arg, struct kv_error *err)
{
	const struct app *app = arg;
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.bucket = app->bucket;
	options.level = KV_LEVEL_STRONG;
	options.order = KV_SCAN_ASCENDING;
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	if (kv_scan_open(client, &options, &scan, err) != KV_OK)
		return err->status;
	while (kv_scan_next(scan, &entry, err) == KV_OK)
		printf("%.*s\n", (int)entry.key.size, (const char *)entry.key.data);
	kv_scan_close(scan);
	return err->status == KV_NOT_FOUND ? KV_OK : err->status;
}

static void on_listed(struct kv_client *client, const struct kv_error *result, const struct kv_item *item,
		      void *arg)
{
	(void)client, (void)item;
	stop(arg, result);
}

static void on_committed(struct kv_client *client, const struct kv_error *result, const struct kv_item *item,
			 void *arg)
{
	(void)item;
	struct kv_error err = *result;
	if (err.status != KV_OK || kv_work_async(client, list_keys, on_listed, arg, &err) != KV_OK)
		stop(arg, &err);
}

static void on_found(struct kv_client *client, const struct kv_error *result, uint32_t bucket, void *arg)
{
	struct app *app = arg;
	struct kv_error err = *result;
	struct kv_txn *txn = kv_txn_new();
	app->bucket = bucket;
	kv_txn_add(txn, bucket, kv_slice_str("alice"), -10);
	kv_txn_add(txn, bucket, kv_slice_str("bob"), 10);
	if (err.status != KV_OK || kv_txn_commit_async(client, NULL, txn, on_committed, app, &err) != KV_OK)
		stop(app, &err);
	kv_txn_free(txn);
}

int main(int argc, char **argv)
{
	if (argc != 3) {
		fputs("usage: event_loop ENDPOINTS BUCKET\n", stderr);
		return 2;
	}
	struct app app = {.base = event_base_new()};
	struct kv_client *client = NULL;
	struct kv_config *config = kv_config_new();
	kv_config_set_event_base(config, app.base);
	if (kv_config_set(config, "endpoints", argv[1], &app.result) == KV_OK &&
	    kv_config_set(config, "timeout_ms", "10000", &app.result) == KV_OK &&
	    kv_open(config, &client, &app.result) == KV_OK &&
	    kv_bucket_find_async(client, argv[2], 0, on_found, &app, &app.result) == KV_OK)
		event_base_dispatch(app.base);
	kv_close(client, 0);
	kv_config_free(config);
	event_base_free(app.base);
	if (app.result.status != KV_OK)
		fprintf(stderr, "%s\n", app.result.message);
	return app.result.status != KV_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes a report while it holds a lock.
 *
 *     cc lock.c $(pkg-config --cflags --libs kvclient) -o lock
 *     ./lock 127.0.0.1:7001
 */
#include <inttypes.h>
#include <stdio.h>

#include <kv/recipes.h>

static void on_lost(const struct kv_error *why, void *arg)
{
	(void)arg;
	fprintf(stderr, "lock: %s\n", why->message);
}

static enum kv_status write_report(struct kv_client *client, struct kv_error *err)
{
	struct kv_lock_options options = KV_LOCK_OPTIONS_INIT;
	struct kv_lock *lock;
	options.on_lost = on_lost;
	enum kv_status status = kv_lock_acquire(client, &options, kv_slice_str("locks/report"), 30000, &lock, err);
	if (status != KV_OK)
		return status;

	/* With the fencing token, this write is refused once a later holder has written. */
	struct kv_options fenced = KV_OPTIONS_INIT;
	fenced.fence = kv_lock_fence(lock);
	status = kv_put(client, &fenced, kv_slice_str("report"), kv_slice_str("all is well"), NULL, err);
	if (status == KV_OK)
		printf("wrote the report with token %" PRIu64 "\n", fenced.fence);
	kv_lock_release(lock, NULL);
	return status;
}

int main(int argc, char **argv)
{
	struct kv_client *client = NULL;
	struct kv_error err;
	if (argc != 2) {
		fprintf(stderr, "usage: lock ENDPOINTS\n");
		return 2;
	}
	struct kv_config *config = kv_config_new();
	bool ok = kv_config_set(config, "endpoints", argv[1], &err) == KV_OK &&
		  kv_config_set(config, "timeout_ms", "5000", &err) == KV_OK &&
		  kv_open(config, &client, &err) == KV_OK && write_report(client, &err) == KV_OK;
	if (!ok)
		fprintf(stderr, "lock: %s\n", err.message);
	kv_close(client, 0);
	kv_config_free(config);
	return ok ? 0 : 1;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Becomes the leader, looks who leads as any other process can, and resigns.
 *
 *     cc elect.c $(pkg-config --cflags --libs kvclient) -o elect
 *     ./elect 127.0.0.1:7001 alice
 */
#include <stdio.h>

#include <kv/recipes.h>

static enum kv_status lead(struct kv_client *client, const char *name, struct kv_error *err)
{
	const struct kv_slice key = kv_slice_str("scheduler/leader"), nobody = {NULL, 0};
	struct kv_lock *leadership;
	struct kv_item leader;
	enum kv_status status =
		kv_elect_campaign(client, NULL, key, kv_slice_str(name), KV_WAIT_FOREVER, &leadership, err);
	if (status != KV_OK)
		return status;

	/* A real leader works while kv_lock_remaining_ms(leadership) > 0. A follower passes the name that it knows. */
	status = kv_elect_observe(client, NULL, key, nobody, KV_WAIT_FOREVER, &leader, err);
	if (status == KV_OK)
		printf("%.*s leads\n", (int)leader.value.size, (const char *)leader.value.data);
	kv_item_release(&leader);
	kv_elect_resign(leadership, NULL);
	return status;
}

int main(int argc, char **argv)
{
	struct kv_client *client = NULL;
	struct kv_error err;
	if (argc != 3) {
		fprintf(stderr, "usage: elect ENDPOINTS NAME\n");
		return 2;
	}
	struct kv_config *config = kv_config_new();
	bool ok = kv_config_set(config, "endpoints", argv[1], &err) == KV_OK &&
		  kv_config_set(config, "timeout_ms", "5000", &err) == KV_OK &&
		  kv_open(config, &client, &err) == KV_OK && lead(client, argv[2], &err) == KV_OK;
	if (!ok)
		fprintf(stderr, "elect: %s\n", err.message);
	kv_close(client, 0);
	kv_config_free(config);
	return ok ? 0 : 1;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Charges for an order once. Run it again, and it prints the first receipt.
 *
 *     cc once.c $(pkg-config --cflags --libs kvclient) -o once
 *     ./once 127.0.0.1:7001 order-17
 */
#include <inttypes.h>
#include <stdio.h>

#include <kv/recipes.h>

static enum kv_status charge(struct kv_attempt *attempt, void *order)
{
	char receipt[64];
	printf("charging for %s\n", (const char *)order);
	snprintf(receipt, sizeof receipt, "receipt %" PRIu64, kv_attempt_fence(attempt));
	return kv_attempt_set_result(attempt, kv_slice_str(receipt)) ? KV_OK : KV_TOO_LARGE;
}

static enum kv_status pay(struct kv_client *client, char *order, struct kv_error *err)
{
	struct kv_once_options options = KV_ONCE_OPTIONS_INIT;
	struct kv_item result;
	char key[128];
	snprintf(key, sizeof key, "payments/%s", order);
	options.request = kv_slice_str("25 EUR");
	enum kv_status status = kv_once(client, &options, kv_slice_str(key), 30000, charge, order, &result, err);
	if (status == KV_OK)
		printf("%.*s\n", (int)result.value.size, (const char *)result.value.data);
	kv_item_release(&result);
	return status;
}

int main(int argc, char **argv)
{
	struct kv_client *client = NULL;
	struct kv_error err;
	if (argc != 3) {
		fprintf(stderr, "usage: once ENDPOINTS ORDER\n");
		return 2;
	}
	struct kv_config *config = kv_config_new();
	bool ok = kv_config_set(config, "endpoints", argv[1], &err) == KV_OK &&
		  kv_config_set(config, "timeout_ms", "5000", &err) == KV_OK &&
		  kv_open(config, &client, &err) == KV_OK && pay(client, argv[2], &err) == KV_OK;
	if (!ok)
		fprintf(stderr, "once: %s\n", err.message);
	kv_close(client, 0);
	kv_config_free(config);
	return ok ? 0 : 1;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Allows each user three password resets a day, however many processes ask.
 *
 *     cc rate.c $(pkg-config --cflags --libs kvclient) -o rate
 *     ./rate 127.0.0.1:7001 alice
 */
#include <stdio.h>

#include <kv/recipes.h>

static enum kv_status reset_password(struct kv_client *client, const char *user, struct kv_error *err)
{
	const struct kv_rate_options three_a_day = KV_RATE_OPTIONS_INIT(3, 24 * 3600 * 1000);
	struct kv_rate_decision decision;
	char key[128];
	snprintf(key, sizeof key, "resets/%s", user);
	enum kv_status status = kv_rate_take(client, &three_a_day, kv_slice_str(key), 1, &decision, err);
	if (status == KV_OK && decision.allowed)
		printf("allowed, %u left\n", (unsigned)decision.remaining);
	else if (status == KV_OK)
		printf("refused, retry in %u s\n", (unsigned)decision.reset_ms / 1000 + 1);
	return status;
}

int main(int argc, char **argv)
{
	struct kv_client *client = NULL;
	struct kv_error err;
	if (argc != 3) {
		fprintf(stderr, "usage: rate ENDPOINTS USER\n");
		return 2;
	}
	struct kv_config *config = kv_config_new();
	bool ok = kv_config_set(config, "endpoints", argv[1], &err) == KV_OK &&
		  kv_config_set(config, "timeout_ms", "5000", &err) == KV_OK &&
		  kv_open(config, &client, &err) == KV_OK && reset_password(client, argv[2], &err) == KV_OK;
	if (!ok)
		fprintf(stderr, "rate: %s\n", err.message);
	kv_close(client, 0);
	kv_config_free(config);
	return ok ? 0 : 1;
}

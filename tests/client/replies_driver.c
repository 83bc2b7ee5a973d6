/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One read through the public library, for replies.py. Prints the value, or the name of the status and the message.
 *
 * usage: replies_driver ENDPOINT BUCKET CALL OPTION SETTING
 *   CALL     get, mget, hget, scan or range, which all read the counter; or strong, a strong get
 *   OPTION   the number of the request's enum kv_replies
 *   SETTING  the client's setting `replies`, or "none"
 */
#include <kv/types.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void print(struct kv_slice value) { printf("%.*s\n", (int)value.size, (const char *)value.data); }

static enum kv_status scan(struct kv_client *client, const struct kv_options *options, enum kv_scan_order order,
			   struct kv_error *err)
{
	struct kv_scan_options o = KV_SCAN_OPTIONS_INIT;
	o.bucket = options->bucket;
	o.replies = options->replies;
	o.prefix = kv_slice_str("counter");
	o.order = order;

	struct kv_scan *opened = NULL;
	struct kv_entry entry;
	enum kv_status status = kv_scan_open(client, &o, &opened, err);
	if (status == KV_OK && (status = kv_scan_next(opened, &entry, err)) == KV_OK)
		print(entry.value);
	kv_scan_close(opened);
	return status;
}

static enum kv_status read_once(struct kv_client *client, const char *call, struct kv_options *options,
				struct kv_error *err)
{
	if (strcmp(call, "scan") == 0)
		return scan(client, options, KV_SCAN_BY_PARTITION, err);
	if (strcmp(call, "range") == 0)
		return scan(client, options, KV_SCAN_ASCENDING, err);

	const struct kv_slice key = kv_slice_str("counter");
	const struct kv_slice words[] = {kv_slice_str("HGET"), kv_slice_str("hash"), kv_slice_str("field")};
	struct kv_outcome outcome = {0};
	enum kv_status status;
	if (strcmp(call, "strong") == 0)
		options->level = KV_LEVEL_STRONG;

	if (strcmp(call, "mget") == 0)
		status = kv_mget(client, options, &key, 1, &outcome, err);
	else if (strcmp(call, "hget") == 0)
		status = kv_command(client, options, words, 3, &outcome.item, err);
	else
		status = kv_get(client, options, key, &outcome.item, err);

	if (status == KV_OK)
		print(outcome.item.value);
	kv_item_release(&outcome.item);
	return status;
}

int main(int argc, char **argv)
{
	if (argc != 6)
		return 2;

	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = (uint32_t)strtoul(argv[2], NULL, 10);
	options.replies = (enum kv_replies)strtoul(argv[4], NULL, 10);
	options.acks = KV_ACKS_ALL; /* which reads ignore */

	struct kv_error err;
	struct kv_client *client = NULL;
	struct kv_config *config = kv_config_new();
	enum kv_status status = kv_config_set(config, "endpoints", argv[1], &err);
	if (status == KV_OK)
		status = kv_config_set(config, "route", "endpoint", &err);
	if (status == KV_OK)
		status = kv_config_set(config, "timeout_ms", "30000", &err);
	if (status == KV_OK && strcmp(argv[5], "none") != 0)
		status = kv_config_set(config, "replies", argv[5], &err);
	if (status == KV_OK)
		status = kv_open(config, &client, &err);
	if (status == KV_OK)
		status = read_once(client, argv[3], &options, &err);

	if (status != KV_OK)
		printf("%s %s\n", kv_status_name(status), err.message);
	kv_close(client, 0);
	kv_config_free(config);
	return status != KV_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* kv_usage_get. */
#include <kv/catalog.h>

#include "client/api/admin.h"

struct usage_listing {
	struct kv_usage usage; /* first: the caller's pointer is the listing's */
	struct kv_bucket_usage buckets[];
};

void kv_usage_free(struct kv_usage *usage) { free(usage); }

enum kv_status kv_usage_get(struct kv_client *client, unsigned timeout_ms, struct kv_usage **ret_usage,
			    struct kv_error *err)
{
	struct call call;
	enum kv_status status = admin_slow_call_init(client, &call, OP_BUCKET_USAGE, RETRY_READ, timeout_ms, err);
	if (status == KV_OK)
		status = call_run(client, &call, err);
	if (status != KV_OK)
		return status;
	const struct msg_usage *told = &call.request.reply->msg.usage;
	struct usage_listing *l = malloc(sizeof *l + told->rows.size / USAGE_ROW_SIZE * sizeof l->buckets[0]);
	if (!l) {
		reply_unref(call.request.reply);
		return client_no_memory(err);
	}
	l->usage = (struct kv_usage){.estimated = told->estimated, .buckets = l->buckets};
	struct reader in = reader_of(told->rows);
	struct usage_row row;
	while (usage_row_take(&in, &row))
		l->buckets[l->usage.count++] = (struct kv_bucket_usage){row.bucket, row.keys, row.bytes};
	reply_unref(call.request.reply);
	*ret_usage = &l->usage;
	return KV_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/new_bucket.h"

#include <kv/txn.h>

void new_bucket_warn_if_waiting(struct ctl *ctl, uint32_t bucket)
{
	struct kv_error err;
	struct kv_txn *txn = kv_txn_new();
	KV_ASSERT(ctl->client);
	kv_txn_get(txn, bucket, kv_slice_str("any"));
	enum kv_status status = kv_txn_commit(ctl->client, NULL, txn, NULL, &err);
	kv_txn_free(txn);
	if (status == KV_UNAVAILABLE || status == KV_NOT_READY)
		ctl_say(ctl, "warning: %s", err.message);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/new_bucket.h"

#include <kv/catalog.h>

void new_bucket_warn_if_waiting(struct ctl *ctl, uint32_t bucket)
{
	struct kv_catalog *catalog;
	KV_ASSERT(ctl->client);
	if (kv_catalog_get(ctl->client, KV_CATALOG_BUCKETS, NULL, ctl_timeout_ms(ctl), &catalog, NULL) != KV_OK)
		return;
	for (const struct kv_bucket *b = catalog->buckets; b != catalog->buckets + catalog->bucket_count; b++) {
		if (b->number == bucket && kv_bucket_is_unconfirmed(b))
			ctl_say(ctl,
				"warning: transactions cannot write in bucket %s until every node has confirmed it; "
				"'kvctl status' shows which are down",
				b->name);
	}
	kv_catalog_free(catalog);
}

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The names and policies of buckets by number, for commands that meet many buckets. One node is asked, at the first lookup.
 */
#ifndef KV_CLI_DATA_BUCKET_LIST_H
#define KV_CLI_DATA_BUCKET_LIST_H

#include "cli/ctl/ctl.h"

/** Zero-initialised is valid. */
struct bucket_list {
	struct kv_error error; /* read-only: why the list is empty although the cluster may have named buckets */
	bool fetched;          /* private, and all below */
	struct kv_catalog *catalog;
	struct kv_bucket *by_number;
	size_t count;
};

/** NULL if bucket NUMBER has no name, or after list->error. Borrowed from LIST. The client is open. */
const struct kv_bucket *bucket_list_find(struct bucket_list *list, const struct ctl *ctl, uint32_t number);

/** False only if bucket NUMBER is known to have no default TTL. */
bool bucket_list_may_have_ttl(struct bucket_list *list, const struct ctl *ctl, uint32_t number);

/** Leaves LIST zeroed. */
void bucket_list_release(struct bucket_list *list);

/** Looks for any key of BUCKET with a strong scan. KV_NOT_FOUND: it is empty. ERR may be NULL. */
enum kv_status bucket_list_find_key(struct ctl *ctl, uint32_t bucket, struct kv_error *err);

#endif

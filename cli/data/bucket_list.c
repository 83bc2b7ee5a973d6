/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/bucket_list.h"

static int compare_numbers(const void *left, const void *right)
{
	const struct kv_bucket *a = left, *b = right;
	return (a->number > b->number) - (a->number < b->number);
}

static void fetch(struct bucket_list *list, const struct ctl *ctl)
{
	KV_ASSERT(ctl->client);
	list->fetched = true;
	enum kv_status status = kv_catalog_get(ctl->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, /* name= */ NULL,
					       ctl_timeout_ms(ctl), &list->catalog, &list->error);
	list->count = status == KV_OK ? list->catalog->bucket_count : 0;
	list->by_number = xcalloc(list->count + 1, sizeof *list->by_number);
	for (size_t i = 0; i < list->count; i++)
		list->by_number[i] = list->catalog->buckets[i];
	qsort(list->by_number, list->count, sizeof *list->by_number, compare_numbers);
}

const struct kv_bucket *bucket_list_find(struct bucket_list *list, const struct ctl *ctl, uint32_t number)
{
	if (!list->fetched)
		fetch(list, ctl);
	const struct kv_bucket wanted = {.number = number};
	return bsearch(&wanted, list->by_number, list->count, sizeof wanted, compare_numbers);
}

bool bucket_list_may_have_ttl(struct bucket_list *list, const struct ctl *ctl, uint32_t number)
{
	const struct kv_bucket *bucket = bucket_list_find(list, ctl, number);
	return bucket ? bucket->policy->ttl_ms != 0 : list->error.status != KV_OK;
}

void bucket_list_release(struct bucket_list *list)
{
	kv_catalog_free(list->catalog);
	free(list->by_number);
	*list = (struct bucket_list){0};
}

enum kv_status bucket_list_find_key(struct ctl *ctl, uint32_t bucket, struct kv_error *err)
{
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	options.bucket = bucket;
	options.level = KV_LEVEL_STRONG;
	options.keys_only = true;
	options.timeout_ms = ctl_timeout_ms(ctl);
	enum kv_status status = kv_scan_open(ctl->client, &options, &scan, err);
	if (status == KV_OK)
		status = kv_scan_next(scan, &entry, err);
	kv_scan_close(scan);
	return status;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/scan_page.h"

#include "client/model/options.h"

void scan_page_release(struct scan_page *page)
{
	for (uint32_t i = 0; i < page->reply_count; i++)
		reply_unref(page->replies[i]);
	for (uint32_t i = 0; i < page->read_count; i++)
		kv_item_release(&page->reads[i]);
	free(page->items);
	free(page->reads);
	*page = (struct scan_page){0};
}

enum kv_status scan_page_check(const struct reply *reply, const struct msg_request *request, struct kv_error *err)
{
	if (!request->all_buckets || reply->msg.result.all_buckets)
		return KV_OK;
	return client_error(err, KV_UNSUPPORTED,
			    "a replica of partition %u runs an older release, which cannot list all buckets; "
			    "upgrade it, or scan one bucket at a time",
			    request->partition);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/scan_page.h"

#include "client/model/options.h"

void scan_page_release(struct scan_page *page)
{
	reply_unref(page->reply);
	scan_merge_release(&page->merge);
	buf_release(&page->merged_cursor);
	free(page->items);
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

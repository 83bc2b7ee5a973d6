/* SPDX-License-Identifier: Apache-2.0 */
/** The watch of all buckets, on which kv_changes is built. kv_watch_next and kv_watch_close apply to it. */
#ifndef KV_CLIENT_API_WATCH_H
#define KV_CLIENT_API_WATCH_H

#include <kv/watch.h>

#include "client/api/call.h"

/** As kv_watch_open. */
enum kv_status watch_open_all(struct kv_client *client, struct kv_slice cursor, struct kv_watch **ret_watch,
			      struct kv_error *err);

/** Has the following polls ask for a new archive mark, and returns its number. Any thread. */
uint64_t watch_want_mark(struct kv_watch *w);

/** What the last event of kv_watch_next was made of. It is valid as long as that. */
const struct scan_item *watch_last_item(const struct kv_watch *w);

#endif

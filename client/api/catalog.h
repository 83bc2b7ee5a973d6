/* SPDX-License-Identifier: Apache-2.0 */
/** Changes of the catalog, for the calls outside <kv/catalog.h> that make one. */
#ifndef KV_CLIENT_API_CATALOG_H
#define KV_CLIENT_API_CATALOG_H

#include "client/api/call.h"

/** Sends CHANGE once. PASSWORD may be NULL, and TIMEOUT_MS 0. Errors are as in <kv/catalog.h>. */
enum kv_status catalog_send_change(struct kv_client *client, struct catalog_change change, const char *password,
				   unsigned timeout_ms, struct kv_error *err);

/** The `size` of a listed policy (<kv/catalog.h>). */
#define POLICY_SHORT_SIZE offsetof(struct kv_bucket_policy, replies)

#endif

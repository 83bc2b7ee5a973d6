/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/listing.h"

#include <kv/catalog.h>

enum { QUORUM_WAIT_MS = 2000 }; /* a node that is cut off would try for the whole timeout */

int listing_get(struct ctl *ctl, unsigned section, struct kv_catalog **ret)
{
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	unsigned wait_ms = ctl->args.timeout_ms ? ctl->args.timeout_ms : QUORUM_WAIT_MS;
	enum kv_status status = kv_catalog_get(ctl->client, section, /* name= */ NULL, wait_ms, ret, &err);
	if (status != KV_UNAVAILABLE && status != KV_DEADLINE)
		return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
	if (kv_catalog_get(ctl->client, section | KV_CATALOG_LOCAL, /* name= */ NULL, ctl_timeout_ms(ctl), ret,
			   &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl, "no quorum responded, so this is one node's own catalog, which may lack recent changes");
	return 0;
}

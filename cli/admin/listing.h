/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The catalog for bucket ls, user ls and role ls. A quorum confirms that it is the newest. Without one, a node's own copy is
 * listed, because that is what the node serves by, and the user is told.
 */
#ifndef KV_CLI_ADMIN_LISTING_H
#define KV_CLI_ADMIN_LISTING_H

#include "cli/ctl/ctl.h"

/** Opens the client and gets SECTION (KV_CATALOG_*) for the caller to free. Returns 0, or the exit code of an error that it has reported. */
MUST_USE int listing_get(struct ctl *ctl, unsigned section, struct kv_catalog **ret);

#endif

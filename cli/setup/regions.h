/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether the hosts of a new cluster fit its regions. The nodes check that too, but only once they are all installed.
 */
#ifndef KV_CLI_SETUP_REGIONS_H
#define KV_CLI_SETUP_REGIONS_H

#include "cli/setup/site.h"

/** KV_INVALID, with the reason in ERR, if the nodes of PLAN would refuse its layout. PLAN has a host. */
enum kv_status regions_check_plan(const struct site_plan *plan, struct error *err);

/** Appends the layout that the nodes will form, or nothing without regions. PLAN has passed that check. */
void regions_append_layout(const struct site_plan *plan, struct buf *out);

#endif

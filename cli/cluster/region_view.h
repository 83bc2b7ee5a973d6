/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The nodes of the cluster map with their regions, for the commands that list them.
 */
#ifndef KV_CLI_REGION_VIEW_H
#define KV_CLI_REGION_VIEW_H

#include <jansson.h>
#include <kv/admin.h>

#include "cli/ctl/ctl.h"

/** Starts zeroed. */
struct region_view {
	struct kv_node *nodes;
	size_t node_count;
	struct kv_regions *regions; /* from the same map or a later one */
};

/** Errors as for kv_nodes. Release the view in any case. */
enum kv_status region_view_read(struct ctl *ctl, struct region_view *view, struct kv_error *err);

/** Fits CLEANUP. */
void region_view_release(struct region_view *view);

static inline bool region_view_has_regions(const struct region_view *view) { return view->regions->count > 0; }

/** How many of a table's COUNT columns to show, if the last one is for regions. */
static inline size_t region_view_columns(const struct region_view *view, size_t count)
{
	return region_view_has_regions(view) ? count : count - 1;
}

/** Empty if the node with that index has no region, or is unknown. */
const char *region_view_region_of(const struct region_view *view, uint16_t node);

/** A new JSON object with the name of REGION, its replicas, and the staged number if there is one. */
json_t *region_view_row(const struct kv_region *region);

/** Appends the replicas and nodes of each region to OUT, which is empty. False if the map cannot be read, as without a login. */
bool region_view_layout(struct ctl *ctl, struct buf *out);

#endif

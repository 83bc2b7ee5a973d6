/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/region_view.h"

#include "base/region_list.h"
#include "cli/text/json.h"

enum kv_status region_view_read(struct ctl *ctl, struct region_view *view, struct kv_error *err)
{
	KV_ASSERT(!view->nodes && !view->regions);
	enum kv_status status = kv_nodes(ctl->client, &view->nodes, &view->node_count, err);
	return status == KV_OK ? kv_regions_get(ctl->client, &view->regions, err) : status;
}

void region_view_release(struct region_view *view)
{
	kv_nodes_free(view->nodes);
	kv_regions_free(view->regions);
	*view = (struct region_view){0};
}

const char *region_view_region_of(const struct region_view *view, uint16_t node)
{
	return node < view->regions->node_count ? view->regions->node_regions[node] : "";
}

json_t *region_view_row(const struct kv_region *region)
{
	json_t *row = json_object();
	json_set_text(row, "name", region->name);
	json_set_number(row, "replicas", region->replicas);
	if (region->replicas_next != region->replicas)
		json_set_number(row, "replicas_staged", region->replicas_next);
	return row;
}

bool region_view_layout(struct ctl *ctl, struct buf *out)
{
	struct kv_regions *regions;
	if (kv_regions_get(ctl->client, &regions, NULL) != KV_OK)
		return false;

	for (size_t i = 0; i < regions->count; i++) {
		const struct kv_region *region = regions->regions[i];
		region_append_layout(out, region->name, region->replicas, region->node_count);
	}
	kv_regions_free(regions);
	return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* region ls, name, replicas, remove. */
#include "base/region_list.h"
#include "cli/admin/commands.h"
#include "cli/cluster/change.h"
#include "cli/cluster/region_view.h"
#include "cli/ctl/output.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

/* ---- region ls ---- */

static bool has_replica_in(const struct region_view *view, const struct kv_location *location, const char *region)
{
	for (uint16_t i = 0; i < location->node_count; i++) {
		bool is_member = location->members >> i & 1;
		if (is_member && strcmp(region_view_region_of(view, location->nodes[i]), region) == 0)
			return true;
	}
	return false;
}

/** A copy that is still on its way does not count. */
static enum kv_status count_partitions(struct ctl *ctl, const struct region_view *view, const char *region,
				       uint32_t *ret, struct kv_error *err)
{
	struct kv_cluster_info info;
	uint32_t count = 0;
	enum kv_status status = kv_cluster_info(ctl->client, &info, err);
	for (uint32_t p = 0; status == KV_OK && p < info.partitions; p++) {
		struct kv_location location;
		status = kv_locate_partition(ctl->client, p, &location, err);
		count += status == KV_OK && has_replica_in(view, &location, region);
	}
	*ret = count;
	return status;
}

static json_t *region_row(const struct region_view *view, const struct kv_region *region, uint32_t partitions)
{
	CLEANUP(buf_release) struct buf members = BUF_INIT;
	json_t *row = region_view_row(region), *names = json_array();
	for (const struct kv_node *node = view->nodes; node < view->nodes + view->node_count; node++) {
		if (node->state == KV_NODE_REMOVED ||
		    strcmp(region_view_region_of(view, node->index), region->name) != 0)
			continue;
		json_array_append_new(names, json_string(node->name));
		buf_printf(&members, "%s%s", members.size ? "," : "", node->name);
	}

	json_set_number(row, "partitions", partitions);
	json_set(row, "nodes", names);
	json_set_text(row, "nodes_text", buf_cstr(&members));
	return row;
}

int cmd_region_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"REGION", "name", COLUMN_RAW},
						       {"REPLICAS", "replicas", COLUMN_RIGHT | COLUMN_RAW},
						       {"STAGED", "replicas_staged", COLUMN_RIGHT},
						       {"PARTITIONS", "partitions", COLUMN_RIGHT},
						       {"NODES", "nodes_text", COLUMN_RAW}};
	CLEANUP(region_view_release) struct region_view view = {0};
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (region_view_read(ctl, &view, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);

	struct output out;
	int code = 0;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; code == 0 && i < view.regions->count; i++) {
		const struct kv_region *region = view.regions->regions[i];
		uint32_t partitions;
		if (count_partitions(ctl, &view, region->name, &partitions, &err) == KV_OK)
			output_add(&out, region_row(&view, region, partitions));
		else
			code = ctl_fail(ctl, NULL, &err);
	}
	output_end(&out);

	if (view.regions->count == 0)
		ctl_say(ctl, "the cluster has no regions; kvctl region name gives it its first");
	return code;
}

/* ---- Changes ---- */

/** Checks the first operand, and opens the client. Gives the exit code. */
static int open_for_region(struct ctl *ctl)
{
	struct slice name = slice_str(ctl->operands[0]);
	if (name.size == 0 || name.size > REGION_NAME_SIZE_MAX || !place_name_is_valid(name))
		return ctl_usage(ctl, "\"%s\" is not a region: expected 1 to %u letters, digits, '-', '_' or '.'",
				 ctl->operands[0], REGION_NAME_SIZE_MAX);
	return ctl_open(ctl, NULL) ? 0 : ctl_not_open();
}

/** Why the cluster would refuse NAME for its first region, or NULL. */
static const char *naming_obstacle(const struct kv_regions *regions, const char *name)
{
	for (size_t i = 0; i < regions->count; i++) {
		if (regions->regions[i]->replicas_next > 0 && strcmp(regions->regions[i]->name, name) != 0)
			return "the cluster already has regions; see kvctl region ls";
	}
	return NULL;
}

static int tell_naming_plan(struct ctl *ctl, const char *name)
{
	CLEANUP(region_view_release) struct region_view view = {0};
	struct kv_cluster_info info;
	struct kv_error err;
	if (kv_cluster_info(ctl->client, &info, &err) != KV_OK || region_view_read(ctl, &view, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);

	const char *obstacle = naming_obstacle(view.regions, name);
	if (obstacle) {
		ctl_say(ctl, "%s", obstacle);
		return status_exit_code(KV_REFUSED);
	}
	printf("dry run: all nodes form region %s, with %u replica%s; no data moves, and the name cannot be changed later\n",
	       name, info.replicas, text_plural(info.replicas));
	return 0;
}

int cmd_region_name(struct ctl *ctl)
{
	const char *name = ctl->operands[0];
	struct kv_error err;
	int code = open_for_region(ctl);
	if (code != 0)
		return code;
	if (ctl->args.plan)
		return tell_naming_plan(ctl, name);

	if (kv_region_name(ctl->client, name, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl,
		"the nodes form region %s; no data moves, and there is nothing to commit. From now on, a new node needs a node.region",
		name);
	return 0;
}

int cmd_region_replicas(struct ctl *ctl)
{
	struct kv_error err;
	uint64_t replicas;
	if (!text_count(ctl->operands[1], 0, REGION_REPLICAS_MAX, &replicas))
		return ctl_usage(ctl, "\"%s\" is not a number of replicas: expected 0 to %u", ctl->operands[1],
				 REGION_REPLICAS_MAX);
	int code = open_for_region(ctl);
	if (code != 0)
		return code;

	if (kv_region_set_replicas(ctl->client, ctl->operands[0], (uint32_t)replicas, ctl_timeout_ms(ctl), &err) !=
	    KV_OK)
		return ctl_fail(ctl, NULL, &err);
	return change_tell_staged(ctl, CHANGE_SAME_VALUE);
}

int cmd_region_remove(struct ctl *ctl)
{
	const char *name = ctl->operands[0];
	struct kv_error err;
	int code = open_for_region(ctl);
	if (code != 0)
		return code;

	if (kv_region_remove(ctl->client, name, ctl->args.gone, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (ctl->args.gone)
		ctl_say(ctl,
			"the commit will lose the writes with acks=local, 1 or any that only %s has; if its disks are intact, start it and remove it without --gone",
			name);
	return change_tell_staged(ctl, "that region has left or is leaving, so there is nothing to commit");
}

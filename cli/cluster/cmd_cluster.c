/* SPDX-License-Identifier: Apache-2.0 */
/* cluster init, node ls, partition ls, partition locate. */
#include "base/region_list.h"
#include "base/types.h"
#include "cli/cluster/change.h"
#include "cli/cluster/commands.h"
#include "cli/cluster/region_view.h"
#include "cli/cluster/staged.h"
#include "cli/ctl/output.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

/** Without --name, it gets the name that kvctl expects, which would otherwise refuse the cluster that it has formed. */
static const char *name_of_new_cluster(const struct args *args)
{
	struct uuid id;
	bool expects_name = args->own_cluster && !uuid_parse(args->own_cluster, &id);
	return expects_name && !args_given(args, FLAG_NAME) ? args->own_cluster : args->name;
}

static int say_formed(struct ctl *ctl, int count)
{
	const struct args *args = &ctl->args;
	CLEANUP(buf_release) struct buf layout = BUF_INIT;
	bool is_known = region_view_layout(ctl, &layout);
	CLEANUP(buf_release) struct buf more = BUF_INIT;
	if (layout.size > 0)
		buf_printf(&more, ": %s", buf_cstr(&layout));
	else if (!args->regions && count < (int)REGION_REPLICAS_DEFAULT)
		buf_append_str(&more, "; the replication factor is 1, and becomes 3 when a third node joins");
	else if (args->replicas == 1)
		buf_append_str(&more, "; the replication factor is 1, so a lost disk loses its keys");
	else if (!is_known)
		buf_append_str(&more, "; to see its layout, log in and run kvctl status");

	ctl_say(ctl, "formed a cluster of %d node%s%s", count, text_plural((uint64_t)count), buf_cstr(&more));
	return 0;
}

static int form_cluster(struct ctl *ctl, const char *const *addresses, int count)
{
	const struct args *args = &ctl->args;
	if (args->partitions & (args->partitions - 1))
		return ctl_usage(ctl, "--partitions %u is not a power of two", args->partitions);
	if (args->replicas && args->replicas % 2 == 0)
		return ctl_usage(
			ctl,
			"--replicas %u is even, and tolerates no more failures than the odd number below it; use "
			"an odd number",
			args->replicas);
	if (args->replicas > (uint32_t)count)
		return ctl_usage(ctl, "--replicas %u needs at least as many nodes, but you listed %d",
				 args->replicas, count);
	struct region_list regions = {0};
	struct error why;
	if (args->regions && args->replicas)
		return ctl_usage(ctl, "--regions sets the replicas of each region; omit --replicas");
	if (args->regions &&
	    region_list_parse(args->regions, REGION_REPLICAS_MAX, "replicas", &regions, &why) != KV_OK)
		return ctl_usage(ctl, "--regions: %s", why.message);
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_region_spec region_specs[REGION_REPLICAS_MAX];
	for (uint32_t i = 0; i < regions.count; i++)
		region_specs[i] = (struct kv_region_spec){regions.entries[i].name, regions.entries[i].number};
	struct kv_cluster_spec spec = KV_CLUSTER_SPEC_INIT;
	spec.regions = region_specs;
	spec.region_count = regions.count;
	spec.name = name_of_new_cluster(args);
	spec.partitions = args->partitions;
	spec.replicas = args->replicas;
	spec.peer_addresses = addresses;
	spec.address_count = (size_t)count;
	struct kv_error err;
	if (kv_cluster_init(ctl->client, NULL, &spec, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	return say_formed(ctl, count);
}

int cmd_cluster_init(struct ctl *ctl)
{
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	for (int i = 0; i < ctl->operand_count; i++)
		buf_printf(&list, "%s,", ctl->operands[i]);
	CLEANUP(free_ptr) char *text = xstrdup(buf_cstr(&list));
	/* Every address is followed by a separator, so there are fewer addresses than bytes. */
	CLEANUP(free_ptr) const char **addresses = xcalloc(list.size, sizeof *addresses);
	int count = 0;
	char *rest = NULL;
	for (char *address = strtok_r(text, ", ", &rest); address; address = strtok_r(NULL, ", ", &rest))
		addresses[count++] = address;
	if (count == 0)
		return ctl_usage(ctl, "give the peer address of each node, like 10.0.0.1:7101");
	if (count > ctl->command->operands_max)
		return ctl_usage(ctl, "too many addresses: a cluster has at most %d nodes",
				 ctl->command->operands_max);
	return form_cluster(ctl, addresses, count);
}

/** What a commit does to it. */
static void set_change(json_t *row, const struct kv_node *node, const struct kv_node *nodes, size_t count,
		       const struct kv_staged *staged)
{
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	staged_node_words(node, nodes, count, staged, &words);
	if (words.size > 0)
		json_set_text(row, "change", buf_cstr(&words));
}

/** "state" is the node's membership in the map. The table also shows whether the node in VIEW sees it as down. */
static void set_state(json_t *row, const struct kv_node *node, const struct kv_node_status *view)
{
	const struct kv_peer_status *peer = NULL;
	for (size_t i = 0; view && node->state != KV_NODE_REMOVED && i < view->peer_count; i++) {
		if (view->peers[i].node == node->index)
			peer = &view->peers[i];
	}
	bool down = peer && peer->state == KV_PEER_DOWN && !peer->link_bad;
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (down && node->state == KV_NODE_NORMAL)
		buf_append_str(&text, "down");
	else
		buf_printf(&text, "%s%s", change_node_word(node->state), down ? ", down" : "");
	json_set_text(row, "state", change_node_word(node->state));
	json_set_text(row, "state_text", buf_cstr(&text));
	if (peer)
		json_set_bool(row, "down", down);
}

int cmd_node_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"NODE", "name", COLUMN_RAW},
						       {"STATE", "state_text", 0},
						       {"CHANGE", "change", 0},
						       {"ZONE", "zone", 0},
						       {"WEIGHT", "weight", COLUMN_RIGHT},
						       {"PARTITIONS", "partitions", COLUMN_RIGHT},
						       {"CLIENT_ADDRESS", "client_address", COLUMN_RAW},
						       {"PEER_ADDRESS", "peer_address", COLUMN_RAW},
						       {"UUID", "uuid", 0},
						       {"REGION", "region", 0}};
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(region_view_release) struct region_view map = {0};
	struct kv_error err;
	if (region_view_read(ctl, &map, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	const struct kv_node *nodes = map.nodes;
	size_t count = map.node_count;
	struct kv_node_status *view;
	if (kv_status_get(ctl->client, NULL, ctl_timeout_ms(ctl), &view, NULL) != KV_OK)
		view = NULL; /* the map alone is still worth listing */
	struct kv_staged *staged;
	if (kv_staged_get(ctl->client, &staged, NULL) != KV_OK)
		staged = NULL;
	struct output out;
	output_begin(&out, ctl->args.output, columns, region_view_columns(&map, ARRAY_SIZE(columns)));
	for (size_t i = 0; i < count; i++) {
		json_t *row = json_object();
		json_set_text(row, "name", nodes[i].name);
		json_set_number(row, "index", nodes[i].index);
		set_state(row, &nodes[i], view);
		set_change(row, &nodes[i], nodes, count, staged);
		json_set_text(row, "zone", nodes[i].zone);
		json_set_number(row, "weight", nodes[i].weight);
		json_set_number(row, "partitions", nodes[i].partitions);
		json_set_text(row, "client_address", nodes[i].client_address);
		json_set_text(row, "peer_address", nodes[i].peer_address);
		json_set_text(row, "uuid", nodes[i].uuid);
		if (region_view_has_regions(&map))
			json_set_text(row, "region", region_view_region_of(&map, nodes[i].index));
		output_add(&out, row);
	}
	output_end(&out);
	kv_staged_free(staged);
	kv_node_status_free(view);
	return 0;
}

/** The names of a row's nodes, as a JSON array and, for table and raw text, as one word. */
static void set_replicas(json_t *row, const struct kv_location *location, const struct region_view *view)
{
	json_t *names = json_array();
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	for (uint16_t i = 0; i < location->node_count; i++) {
		const char *name = change_node_name(view->nodes, view->node_count, location->nodes[i]);
		json_array_append_new(names, json_string(name));
		buf_printf(&list, "%s%s", i ? "," : "", name);
	}
	json_set(row, "nodes", names);
	json_set_text(row, "replicas", buf_cstr(&list));
}

/** The regions of a row's nodes, in the same order and the same two forms. */
static void set_regions(json_t *row, const struct kv_location *location, const struct region_view *view)
{
	json_t *names = json_array();
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	for (uint16_t i = 0; i < location->node_count; i++) {
		const char *name = region_view_region_of(view, location->nodes[i]);
		json_array_append_new(names, json_string(name));
		buf_printf(&list, "%s%s", i ? "," : "", name);
	}
	json_set(row, "regions", names);
	json_set_text(row, "regions_text", buf_cstr(&list));
}

static json_t *partition_row(const struct kv_location *location, const struct region_view *view)
{
	json_t *row = json_object();
	json_set_number(row, "partition", location->partition);
	set_replicas(row, location, view);
	json_set_number(row, "map_epoch", location->epoch);
	if (region_view_has_regions(view))
		set_regions(row, location, view);
	return row;
}

static int list_partitions(struct ctl *ctl, const struct region_view *view)
{
	static const struct output_column columns[] = {{"PARTITION", "partition", COLUMN_RIGHT | COLUMN_RAW},
						       {"REPLICAS", "replicas", COLUMN_RAW},
						       {"REGIONS", "regions_text", 0}};
	struct kv_cluster_info info;
	struct kv_error err;
	if (kv_cluster_info(ctl->client, &info, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	struct output out;
	int code = 0;
	output_begin(&out, ctl->args.output, columns, region_view_columns(view, ARRAY_SIZE(columns)));
	for (uint32_t i = 0; code == 0 && i < info.partitions; i++) {
		struct kv_location location;
		if (kv_locate_partition(ctl->client, i, &location, &err) == KV_OK)
			output_add(&out, partition_row(&location, view));
		else
			code = ctl_fail(ctl, NULL, &err);
	}
	output_end(&out);
	return code;
}

int cmd_partition_ls(struct ctl *ctl)
{
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(region_view_release) struct region_view view = {0};
	struct kv_error err;
	if (region_view_read(ctl, &view, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	return list_partitions(ctl, &view);
}

int cmd_partition_locate(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"KEY", "key", 0},
						       {"HASH", "hash", 0},
						       {"PARTITION", "partition", COLUMN_RIGHT | COLUMN_RAW},
						       {"REPLICAS", "replicas", COLUMN_RAW},
						       {"REGIONS", "regions_text", 0}};
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_location location;
	CLEANUP(region_view_release) struct region_view view = {0};
	struct kv_error err;
	enum kv_status status = kv_locate(ctl->client, kv_slice_str(ctl->operands[0]), &location, &err);
	if (status == KV_OK)
		status = region_view_read(ctl, &view, &err);
	if (status != KV_OK)
		return ctl_fail(ctl, ctl->operands[0], &err);
	char hash[20];
	snprintf(hash, sizeof hash, "%016llx", (unsigned long long)location.hash);
	json_t *row = partition_row(&location, &view);
	json_set_text(row, "key", ctl->operands[0]);
	json_set_text(row, "hash", hash);
	json_set_number(row, "leaf", location.leaf);
	output_one(ctl->args.output, columns, region_view_columns(&view, ARRAY_SIZE(columns)), row);
	return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* dev up, down, kill, start, ls: a cluster of processes on this machine. */
#include <errno.h>
#include <signal.h>
#include <sys/stat.h>

#include "base/region_list.h"
#include "cli/cluster/region_view.h"
#include "cli/ctl/context.h"
#include "cli/ctl/output.h"
#include "cli/dev/commands.h"
#include "cli/dev/dev.h"
#include "cli/dev/relay.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

enum { NODES_DEFAULT = 3, FORM_MS = 30000 };

/* ---- dev up ------------------------------------------------------------------------------------------------------- */

/** How many nodes each region has, by their files. */
static struct region_list regions_present(const struct dev *dev)
{
	struct region_list list = {0};
	for (unsigned i = 0; i < dev->count; i++) {
		char name[REGION_NAME_SIZE_MAX + 1];
		if (dev_node_region(&dev->nodes[i], name))
			(void)region_list_count(&list, name);
	}
	return list;
}

static uint32_t replicas_for(uint32_t nodes) { return MIN(nodes, REGION_REPLICAS_DEFAULT); }

static enum kv_status form_cluster(struct dev *dev, struct error *err)
{
	char client[DEV_NODES_MAX][DEV_ADDRESS_SIZE], peer[DEV_NODES_MAX][DEV_ADDRESS_SIZE];
	const char *addresses[DEV_NODES_MAX];
	for (unsigned i = 0; i < dev->count; i++) {
		if (!dev_node_addresses(&dev->nodes[i], client[i], peer[i]))
			return error_set(err, KV_IO, "cannot read the addresses of %s", dev->nodes[i].name);
		addresses[i] = peer[i];
	}
	const struct region_list nodes = regions_present(dev);
	struct kv_region_spec regions[ARRAY_SIZE(nodes.entries)];
	for (uint32_t i = 0; i < nodes.count; i++)
		regions[i] = (struct kv_region_spec){nodes.entries[i].name, replicas_for(nodes.entries[i].number)};
	struct kv_cluster_spec spec = KV_CLUSTER_SPEC_INIT;
	spec.regions = regions;
	spec.region_count = nodes.count;
	spec.name = "dev";
	spec.partitions = dev->ctl->args.partitions;
	spec.peer_addresses = addresses;
	spec.address_count = dev->count;
	struct kv_error why;
	enum kv_status status = kv_cluster_init(dev->ctl->client, client[0], &spec, FORM_MS, &why);
	if (status != KV_OK)
		return error_set(err, status, "cannot form the cluster: %.180s", why.message);
	return KV_OK;
}

/** A node that starts without its data, or never joined. It is stopped, for that is what dev add wants. */
static enum kv_status refuse_outsider(struct dev_node *node, struct error *err)
{
	dev_node_signal(node, SIGTERM);
	(void)!dev_wait_stopped(node, 1, DEV_STOP_US);
	return error_set(err, KV_IDENTITY,
			 "%s is not in a cluster: its data is lost, or it never joined. While the other nodes are "
			 "running, replace it with kvctl dev add --replace %s, or remove it with kvctl dev remove "
			 "%s",
			 node->name, node->name, node->name);
}

/** All nodes answer; forms the cluster if there is none, and waits until every node serves requests. */
static enum kv_status bring_up(struct dev *dev, struct error *err)
{
	enum kv_status status = KV_OK;
	struct dev_node *outside = NULL;
	unsigned members = 0;
	for (unsigned i = 0; status == KV_OK && i < dev->count; i++) {
		struct dev_question question = {.client = dev->ctl->client};
		status = dev_wait_answer(&dev->nodes[i], &question, err);
		members += question.in_cluster;
		outside = question.in_cluster ? outside : &dev->nodes[i];
	}
	if (status == KV_OK && members == 0)
		status = form_cluster(dev, err);
	else if (status == KV_OK && outside)
		status = refuse_outsider(outside, err);
	for (unsigned i = 0; status == KV_OK && i < dev->count; i++) {
		struct dev_question question = {.client = dev->ctl->client, .ready = true};
		status = dev_wait_answer(&dev->nodes[i], &question, err);
	}
	return status;
}

/** The region of the node at POSITION, from 0; empty without regions. */
static const char *region_at(const struct region_list *regions, unsigned position)
{
	for (uint32_t i = 0; i < regions->count; i++) {
		if (position < regions->entries[i].number)
			return regions->entries[i].name;
		position -= regions->entries[i].number;
	}
	return "";
}

static enum kv_status create_nodes(struct dev *dev, unsigned count, const struct region_list *regions,
				   struct error *err)
{
	enum kv_status status = KV_OK;
	while (status == KV_OK && dev->count < count)
		status = dev_create_node(dev, region_at(regions, dev->count), err);
	return status;
}

/** KVCTL_ENDPOINTS replaces only the endpoints of the current context. */
static void warn_of_context(const struct ctl *ctl)
{
	CLEANUP(contexts_release) struct contexts all = {0};
	struct error err;
	const struct context *c =
		contexts_load(&all, &err) == KV_OK && all.current ? contexts_find(&all, all.current) : NULL;
	if (c && (c->tls || c->ca_file || c->user))
		ctl_say(ctl,
			"the TLS and login settings of the context %s also apply to this cluster; to do without them, run kvctl ctx use default",
			c->name);
}

static int run_up(struct dev *dev, unsigned count, const struct region_list *regions)
{
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	struct error err;
	enum kv_status status = create_nodes(dev, count, regions, &err);
	if (status == KV_OK)
		status = dev_start_nodes(dev, &err);
	if (status == KV_OK)
		status = dev_write_endpoints(dev, &endpoints, &err);
	if (status != KV_OK)
		return dev_fail(dev, &err);
	if (!ctl_open(dev->ctl, buf_cstr(&endpoints)))
		return ctl_not_open();
	status = bring_up(dev, &err);
	/* The addresses above may be those of the previous run, which may have had no Redis port. */
	buf_clear(&endpoints);
	if (status == KV_OK)
		status = dev_write_endpoints(dev, &endpoints, &err);
	if (status != KV_OK)
		return dev_fail(dev, &err);
	char http[DEV_ADDRESS_SIZE];
	if (dev_node_port(&dev->nodes[0], "http", http))
		ctl_say(dev->ctl, "status page: http://%s/", http);

	CLEANUP(buf_release) struct buf layout = BUF_INIT;
	if (regions->count > 0 && region_view_layout(dev->ctl, &layout))
		ctl_say(dev->ctl, "%s", buf_cstr(&layout));
	warn_of_context(dev->ctl);
	ctl_say(dev->ctl, "%u node%s running in %s; to connect, run:", dev->count, text_plural(dev->count),
		dev->dir);
	printf("export KVCTL_ENDPOINTS=%s\n", buf_cstr(&endpoints));
	return 0;
}

/** Notes --rtt for a new cluster. An existing one keeps what it has. Returns an exit code. */
static int take_trips(struct dev *dev, const struct relay_trips *trips)
{
	const char *text = dev->ctl->args.rtt;
	struct relay_trips present;
	struct error err;
	if (!text || (relay_load(dev->dir, &present) && memcmp(&present, trips, sizeof present) == 0))
		return 0;
	if (dev->next_number > 1)
		return ctl_usage(
			dev->ctl,
			"%s already holds a cluster with other round trips; use another --dir, or omit --rtt",
			dev->dir);
	return dev_write_file(dev->dir, "rtt", slice_str(text), &err) == KV_OK ? 0 : dev_fail(dev, &err);
}

/** Reads --regions, which must fit N and the TRIPS. Returns an exit code. */
static int read_regions(struct ctl *ctl, uint64_t count, const struct relay_trips *trips, struct region_list *ret)
{
	struct error err;
	if (region_list_parse(ctl->args.dev_regions, DEV_NODES_MAX, "nodes", ret, &err) != KV_OK)
		return ctl_usage(ctl, "--regions: %s", err.message);

	if (ctl->operand_count > 0 && count != region_list_total(ret))
		return ctl_usage(ctl, "--regions lists %u nodes; omit the number", region_list_total(ret));

	uint32_t replicas = 0;
	for (uint32_t i = 0; i < ret->count; i++)
		replicas += replicas_for(ret->entries[i].number);
	if (replicas > REGION_REPLICAS_MAX)
		return ctl_usage(
			ctl,
			"--regions: those nodes would have %u replicas in all, but the limit is %u; start fewer, such as east=3,west=3,north=1",
			replicas, REGION_REPLICAS_MAX);

	bool trips_differ = trips->ms[0] != trips->ms[1] || trips->ms[0] != trips->ms[2];
	if (trips_differ && ret->count > RELAY_ZONES)
		return ctl_usage(ctl, "with more than %d regions, --rtt takes one number", RELAY_ZONES);
	return 0;
}

static bool has_other_regions(const struct dev *dev, const struct region_list *wanted)
{
	const struct region_list present = regions_present(dev);
	for (uint32_t i = 0; i < wanted->count; i++) {
		if (region_list_number(&present, wanted->entries[i].name) != wanted->entries[i].number)
			return true;
	}
	return present.count != wanted->count;
}

int cmd_dev_up(struct ctl *ctl)
{
	uint64_t count = NODES_DEFAULT;
	if (ctl->operand_count > 0 && !text_count(ctl->operands[0], 1, DEV_NODES_MAX, &count))
		return ctl_usage(ctl, "\"%s\" is not a valid number of nodes; expected 1 to %d", ctl->operands[0],
				 DEV_NODES_MAX);
	if (ctl->args.partitions & (ctl->args.partitions - 1))
		return ctl_usage(ctl, "--partitions %u is not a power of two", ctl->args.partitions);
	struct relay_trips trips = {0};
	if (ctl->args.rtt && !relay_parse(ctl->args.rtt, &trips))
		return ctl_usage(
			ctl,
			"--rtt \"%s\" is not valid; expected one or three numbers of milliseconds up to %d, such as 20,70,90",
			ctl->args.rtt, RELAY_TRIP_MAX_MS);
	struct region_list regions = {0};
	int code = ctl->args.dev_regions ? read_regions(ctl, count, &trips, &regions) : 0;
	if (code != 0)
		return code;
	if (regions.count > 0)
		count = region_list_total(&regions);
	if (mkdir(ctl->args.dir, 0755) != 0 && errno != EEXIST) {
		ctl_say(ctl, "cannot create %s: %s", ctl->args.dir, strerror(errno));
		return 1;
	}
	struct dev dev;
	struct error err;
	if (!dev_open(&dev, ctl))
		return 1;
	if (dev.count > 0 && ctl->operand_count > 0 && dev.count != count)
		code = ctl_usage(ctl,
				 "%s already holds a cluster of %u node%s; use another --dir, or omit the number",
				 dev.dir, dev.count, text_plural(dev.count));
	else if (dev.count > 0 && regions.count > 0 && has_other_regions(&dev, &regions))
		code = ctl_usage(
			ctl, "%s already holds a cluster with other regions; use another --dir, or omit --regions",
			dev.dir);
	else if (dev.count == 0 && region_list_check_names(&regions, &err) != KV_OK)
		code = ctl_usage(ctl, "--regions: %s", err.message);
	else if ((code = take_trips(&dev, &trips)) == 0)
		code = run_up(&dev, dev.count > 0 ? dev.count : (unsigned)count, &regions);
	dev_close(&dev);
	return code;
}

/* ---- The others --------------------------------------------------------------------------------------------------- */

int cmd_dev_down(struct ctl *ctl)
{
	struct dev dev;
	if (!dev_open(&dev, ctl))
		return 1;
	for (unsigned i = 0; i < dev.count; i++)
		dev_node_signal(&dev.nodes[i], SIGTERM);
	int code = 0;
	if (!dev_wait_stopped(dev.nodes, dev.count, DEV_STOP_US)) {
		for (unsigned i = 0; i < dev.count; i++) {
			if (dev_node_pid(&dev.nodes[i]) != 0)
				ctl_say(ctl, "%s did not stop; killing it", dev.nodes[i].name);
			dev_node_signal(&dev.nodes[i], SIGKILL);
		}
		code = dev_wait_stopped(dev.nodes, dev.count, DEV_STOP_US) ? 0 : 1;
	}
	if (code == 0)
		ctl_say(ctl, "stopped %u node%s; the data remains in %s", dev.count, text_plural(dev.count),
			dev.dir);
	else
		ctl_say(ctl, "some nodes are still running; see kvctl dev ls");
	dev_close(&dev);
	return code;
}

int cmd_dev_kill(struct ctl *ctl)
{
	struct dev dev;
	if (!dev_open(&dev, ctl))
		return 1;
	int code = 1;
	struct dev_node *node = dev_find_node(&dev, ctl->operands[0]);
	if (node && dev_node_pid(node) == 0) {
		ctl_say(ctl, "%s is not running", node->name);
	} else if (node) {
		dev_node_signal(node, SIGKILL);
		code = dev_wait_stopped(node, 1, DEV_STOP_US) ? 0 : 1;
		ctl_say(ctl, code == 0 ? "killed %s" : "%s has not exited", node->name);
	}
	dev_close(&dev);
	return code;
}

static int run_start(struct dev *dev, struct dev_node *node)
{
	char kvd[DEV_PATH_SIZE], client[DEV_ADDRESS_SIZE] = "", peer[DEV_ADDRESS_SIZE];
	struct error err;
	if (dev_node_pid(node) != 0) {
		ctl_say(dev->ctl, "%s is already running", node->name);
		return 0;
	}
	enum kv_status status = dev_find_kvd(kvd, &err);
	if (status == KV_OK)
		status = dev_node_start(node, kvd, &err);
	if (status == KV_OK)
		status = dev_wait_addresses(node, &err);
	if (status != KV_OK)
		return dev_fail(dev, &err);
	if (!dev_node_addresses(node, client, peer) || !ctl_open(dev->ctl, client))
		return 1;
	struct dev_question question = {.client = dev->ctl->client};
	status = dev_wait_answer(node, &question, &err);
	if (status == KV_OK && !question.in_cluster)
		status = refuse_outsider(node, &err);
	question.ready = true;
	if (status == KV_OK)
		status = dev_wait_answer(node, &question, &err);
	if (status != KV_OK)
		return dev_fail(dev, &err);
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	if (dev_write_endpoints(dev, &endpoints, &err) != KV_OK)
		return dev_fail(dev, &err);
	ctl_say(dev->ctl, "%s is up at %s", node->name, client);
	return 0;
}

int cmd_dev_start(struct ctl *ctl)
{
	struct dev dev;
	if (!dev_open(&dev, ctl))
		return 1;
	struct dev_node *node = dev_find_node(&dev, ctl->operands[0]);
	int code = node ? run_start(&dev, node) : 1;
	dev_close(&dev);
	return code;
}

int cmd_dev_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"NODE", "name", COLUMN_RAW},
						       {"STATE", "state", COLUMN_RAW},
						       {"PID", "pid", COLUMN_RIGHT},
						       {"CLIENT_ADDRESS", "client_address", COLUMN_RAW},
						       {"PEER_ADDRESS", "peer_address", 0},
						       {"HTTP_ADDRESS", "http_address", 0},
						       {"LOG", "log", 0}};
	struct dev dev;
	if (!dev_open(&dev, ctl))
		return 1;
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (unsigned i = 0; i < dev.count; i++) {
		const struct dev_node *node = &dev.nodes[i];
		char client[DEV_ADDRESS_SIZE], peer[DEV_ADDRESS_SIZE], log[DEV_PATH_SIZE + 8];
		pid_t pid = dev_node_pid(node);
		json_t *row = json_object();
		json_set_text(row, "name", node->name);
		json_set_text(row, "state", pid ? "running" : "stopped");
		if (pid)
			json_set_number(row, "pid", (uint64_t)pid);
		if (dev_node_addresses(node, client, peer)) {
			json_set_text(row, "client_address", client);
			json_set_text(row, "peer_address", peer);
		}
		if (dev_node_port(node, "http", client))
			json_set_text(row, "http_address", client);
		snprintf(log, sizeof log, "%s/log", node->dir);
		json_set_text(row, "log", log);
		output_add(&out, row);
	}
	output_end(&out);
	dev_close(&dev);
	return 0;
}

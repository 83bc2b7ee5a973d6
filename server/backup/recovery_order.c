/* SPDX-License-Identifier: Apache-2.0 */
/* The offline command around server/backup/recovery.c: opens, tells, writes. */
#include "backup/backup_dir.h"
#include "base/clock.h"
#include "base/klog.h"
#include "base/secret.h"
#include "proto/region.h"
#include "server/backup/recovery.h"
#include "server/disk/catalog_store.h"
#include "server/disk/identity.h"
#include "server/disk/map_store.h"
#include "server/sys/files.h"
#include "storage/store_rocks.h"

#define RECOVERIES_FILE "recoveries"

enum { EXIT_FAILED = 1, EXIT_REFUSED = 11 };

static enum kv_status open_store(const struct config *config, struct store **ret, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	CLEANUP(master_keys_wipe) struct master_keys keys = {0};
	enum kv_status status = master_keys_add(&keys, config->storage_encryption_key_file, err);
	if (status == KV_OK)
		status = backup_dir_refuse(config->node_data_dir, err);
	if (status == KV_OK)
		status = secret_claim_directory(config->node_data_dir, err);
	if (status != KV_OK)
		return status;
	buf_printf(&path, "%s/store", config->node_data_dir);
	return store_rocks_open(&(struct rocks_config){.path = buf_cstr(&path),
						       .memory = config_storage_memory(config),
						       .cache_size = config->storage_cache_size,
						       .write_buffer_size = config->storage_write_buffer_size,
						       .compression = config->storage_compression,
						       .keys = &keys},
				ret, err);
}

static enum kv_status check_cluster(const struct map_desc *map, const char *cluster, struct error *err)
{
	char id[UUID_TEXT_SIZE];
	uuid_format(&map->cluster, id);
	if (strcmp(id, cluster) == 0 || (map->name.size > 0 && slice_equal(map->name, slice_str(cluster))))
		return KV_OK;
	return error_set(err, KV_REFUSED, "this node belongs to cluster \"%.*s\" (%s), not \"%.60s\"",
			 (int)map->name.size, (const char *)map->name.data, id, cluster);
}

/** Splits LIST, which is changed, at its commas. */
static size_t split(char *list, const char *ret[NODES_MAX])
{
	size_t count = 0;
	char *rest = NULL;
	for (char *one = strtok_r(list, ", ", &rest); one && count < NODES_MAX; one = strtok_r(NULL, ", ", &rest))
		ret[count++] = one;
	return count;
}

static void append_nodes(struct buf *out, const char *title, const struct map_desc *before,
			 const struct recovery *r, bool staying)
{
	buf_append_str(out, title);
	for (uint32_t i = 0; i < before->node_count; i++) {
		bool stays = r->map.nodes[i].state != NODE_REMOVED;
		if (stays == staying && before->nodes[i].state != NODE_REMOVED)
			buf_printf(out, " %.*s (%u)", (int)before->nodes[i].name.size,
				   (const char *)before->nodes[i].name.data, i);
	}
	buf_append_str(out, "\n");
}

static void describe_region(const struct map_desc *before, const struct recovery *r, struct slice name,
			    struct buf *out)
{
	const struct map_region *was = map_region_named(before, name), *is = map_region_named(&r->map, name);
	uint32_t losses = recovery_local_losses(before, r, name);
	if (!was && !is && losses == 0)
		return;

	buf_printf(out, "region %.*s: %u -> %u replicas; ", (int)name.size, (const char *)name.data,
		   was ? was->replicas : 0, is ? is->replicas : 0);
	if (losses == 0)
		buf_append_str(out, "none of its local writes is lost\n");
	else
		buf_printf(
			out,
			"in %u partitions, its local writes and deletes are lost unless they have reached a survivor\n",
			losses);
}

/** Whoever means to save a region may have listed only the node at hand. */
static void warn_of_split_region(const struct map_desc *before, const struct recovery *r, struct slice name,
				 struct buf *out)
{
	uint32_t kept = 0, removed = 0;
	for (uint32_t i = 0; i < before->node_count; i++) {
		if (before->nodes[i].state == NODE_REMOVED || !slice_equal(before->nodes[i].region, name))
			continue;
		kept += r->map.nodes[i].state != NODE_REMOVED;
		removed += r->map.nodes[i].state == NODE_REMOVED;
	}

	if (kept > 0 && removed > 0)
		buf_printf(
			out,
			"WARNING: this removes %u of the %u nodes of region %.*s permanently; list every node that still runs\n",
			removed, kept + removed, (int)name.size, (const char *)name.data);
}

static void describe_regions(const struct map_desc *before, const struct recovery *r, struct buf *out)
{
	for (uint32_t i = 0; before->region_count > 0 && i < before->node_count; i++) {
		uint32_t first = 0;
		while (!slice_equal(before->nodes[first].region, before->nodes[i].region))
			first++;
		if (first != i)
			continue;
		describe_region(before, r, before->nodes[i].region, out);
		warn_of_split_region(before, r, before->nodes[i].region, out);
	}
}

static void describe(const struct map_desc *before, const struct recovery *r, struct buf *out)
{
	char id[UUID_TEXT_SIZE];
	uuid_format(&before->cluster, id);
	buf_printf(out, "cluster:     %.*s (%s)\n", (int)before->name.size, (const char *)before->name.data, id);
	append_nodes(out, "stay:       ", before, r, /* staying= */ true);
	append_nodes(out, "removed:    ", before, r, /* staying= */ false);
	buf_printf(out, "map:         %llu -> %llu\n", (unsigned long long)before->epoch,
		   (unsigned long long)r->map.epoch);
	buf_printf(out, "replicas:    %u -> %u\n", before->replicas, r->map.replicas);
	buf_printf(out, "partitions:  %u\n", before->partitions);
	buf_printf(out, "  %u keep a quorum: no write acknowledged by a quorum is lost\n", r->kept);
	if (r->halved > 0)
		buf_printf(
			out,
			"  %u keep half of their replicas: no strong write is lost, and none with acks=majority or each\n",
			r->halved);
	buf_printf(out, "  %u lose their quorum: acknowledged writes may be lost, and deleted keys may come back\n",
		   r->without_majority - r->lost);
	buf_printf(out, "  %u have no replica left: their data is lost\n", r->lost);
	describe_regions(before, r, out);
	if (r->map.settings.keep_pages == SWITCH_ON)
		buf_append_str(
			out,
			"large collections may lack pages: once the nodes run, use kvctl repair collections\n");
}

/** Keeps for ever what was done to this directory, beside the log that may be lost. */
static enum kv_status note(const char *data_dir, struct slice text, struct error *err)
{
	CLEANUP(buf_release) struct buf all = BUF_INIT;
	enum kv_status status = files_read(data_dir, RECOVERIES_FILE, &all, err);
	if (status != KV_OK && status != KV_NOT_FOUND)
		return status;
	buf_printf(&all, "at %llu ms since 1970\n", (unsigned long long)(clock_wall_us() / USEC_PER_MSEC));
	buf_append_slice(&all, text);
	return files_replace(data_dir, RECOVERIES_FILE, buf_slice(&all), err);
}

static enum kv_status carry_out(const struct config *config, const struct recovery_order *order,
				struct store *store, struct error *err)
{
	CLEANUP(arena_release) struct arena arena = {0};
	CLEANUP(recovery_release) struct recovery recovery = {0};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	CLEANUP(free_ptr) char *list = xstrdup(order->survivors);
	const char *survivors[NODES_MAX];
	size_t count = split(list, survivors);
	struct identity identity;
	struct map_desc map;
	enum kv_status status = identity_read(store, &identity, err);
	if (status == KV_OK)
		status = map_store_load(store, &arena, &map, err);
	if (status == KV_NOT_FOUND)
		return error_set(err, KV_REFUSED, "this node is not in a cluster, so there is nothing to recover");
	if (status == KV_OK)
		status = map_store_check_level(&map, err);
	if (status == KV_OK)
		status = check_cluster(&map, order->cluster, err);
	if (status == KV_OK)
		status = recovery_make(&map, &identity.node, survivors, count, &recovery, err);
	if (status == KV_OK && recovery.survivors == 1)
		status = catalog_store_fit_map(store, &recovery.map, err);
	if (status != KV_OK)
		return status;

	/* The other survivors may be running, and have moved on from this node's map. A second recovery would take them back. */
	if (map.region_count > 0 && recovery.removed == 0) {
		puts("nothing to do: this node's cluster map has only these survivors; start the node");
		return KV_OK;
	}

	describe(&map, &recovery, &text);
	fwrite(text.data, 1, text.size, stdout);
	if (!order->confirmed)
		return error_set(
			err, KV_REFUSED,
			"nothing was changed; if the removed nodes are permanently lost, run again with --yes");
	status = note(config->node_data_dir, buf_slice(&text), err);
	if (status == KV_OK)
		status = map_store_write(store, &recovery.map, err);
	if (status == KV_OK)
		log_warn("cluster.recovered", L_U64("from_epoch", map.epoch), L_U64("epoch", recovery.map.epoch),
			 L_U64("survivors", recovery.survivors), L_U64("removed", recovery.removed),
			 L_U64("partitions_without_majority", recovery.without_majority),
			 L_U64("partitions_lost", recovery.lost));
	return status;
}

int recovery_run(const struct config *config, const struct recovery_order *order)
{
	struct store *store = NULL;
	struct error err;
	enum kv_status status = open_store(config, &store, &err);
	if (status == KV_OK)
		status = carry_out(config, order, store, &err);
	store_close(store);
	fflush(stdout);
	if (status == KV_OK)
		return 0;
	fprintf(stderr, "kvd: %s\n", err.message);
	return status == KV_REFUSED || status == KV_INVALID || status == KV_IDENTITY ? EXIT_REFUSED : EXIT_FAILED;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hello.h"

#include "base/advice.h"
#include "base/feature.h"
#include "replication/core/core.h"
#include "replication/peers/detector.h"

/**
 * Whoever goes by this node's identity is kept out: a copy of its directory, or itself by a detour. Which of two processes has to end is
 * for others to say, who know which they let in last: here it might be the one that they have heard all the time.
 */
static enum kv_status judge_namesake(const struct node_core *core, const struct msg_hello *hello, struct error *err)
{
	return error_set(err, KV_NOT_READY,
			 "incarnation %llu of this node is running here, and this is incarnation %llu; stop the "
			 "other process, or this one if its data directory is a copy",
			 (unsigned long long)core->config.incarnation, (unsigned long long)hello->incarnation);
}

static enum kv_status refuse_earlier(const struct msg_hello *hello, struct error *err)
{
	return error_set(err, KV_VERSION, "node %.*s runs an earlier release; stop it and upgrade it",
			 (int)MIN(hello->name.size, 64u), (const char *)hello->name.data);
}

bool hello_lacks_map(const struct node_core *core, const struct msg_hello *hello)
{
	if (uuid_is_zero(&hello->cluster) || !core->map)
		return !core->map;
	/* A later map may have given it a fresh index, or that of a node that it has removed. */
	const struct map_desc *map = &core->map->desc;
	return uuid_equal(&hello->cluster, &map->cluster) && hello->map_epoch > map->epoch &&
	       hello->index < NODES_MAX && !cluster_map_find(core->map, &hello->node);
}

enum kv_status hello_judge(const struct node_core *core, const struct msg_hello *hello, struct error *err)
{
	if (uuid_is_zero(&hello->cluster) && hello->index != NODE_NONE)
		return error_set(err, KV_DENIED, "a node that is not in a cluster cannot have index %u",
				 hello->index);
	if (!uuid_is_zero(&hello->cluster) && feature_level_of(hello->features) < LEVEL_LOWEST)
		return refuse_earlier(hello, err);
	if (hello_lacks_map(core, hello))
		return KV_OK;
	char theirs[UUID_TEXT_SIZE], ours[UUID_TEXT_SIZE];
	uuid_format(&hello->cluster, theirs);
	uuid_format(&core->map->desc.cluster, ours);
	if (!uuid_is_zero(&hello->cluster) && !uuid_equal(&hello->cluster, &core->map->desc.cluster))
		return error_set(err, KV_WRONG_CLUSTER, "this node belongs to cluster %s, not to %s", ours, theirs);
	if (uuid_is_zero(&hello->cluster))
		return KV_OK; /* it has no map yet and may only be told one */
	if (feature_level_of(hello->features) < core->map->desc.feature_level)
		return refuse_earlier(hello, err);
	const struct map_node *node = cluster_map_find(core->map, &hello->node);
	uuid_format(&hello->node, theirs);
	if (!node || node->state == NODE_REMOVED)
		return error_set(
			err, KV_IDENTITY,
			"node identity %s is not part of the cluster and cannot rejoin; " ADVICE_KEEP_FILES,
			theirs);
	if (node->index != hello->index)
		return error_set(err, KV_DENIED, "node identity %s has index %u in the cluster, not %u", theirs,
				 node->index, hello->index);
	if (node->index == core->self)
		return judge_namesake(core, hello, err);
	const struct peer *p = &core->detector->peers[node->index];
	if (hello->incarnation < p->incarnation)
		return error_set(
			err, KV_IDENTITY,
			"node identity %s was already seen at incarnation %llu, but this is incarnation %llu: "
			"the data directory is outdated or a copy; unless the original runs, " ADVICE_KEEP_FILES,
			theirs, (unsigned long long)p->incarnation, (unsigned long long)hello->incarnation);
	if (hello->incarnation == p->incarnation && p->boot_nonce != 0 && hello->boot_nonce != p->boot_nonce)
		return error_set(
			err, KV_IDENTITY,
			"another process is already running as node identity %s: one data directory is a copy",
			theirs);
	return KV_OK;
}

enum kv_status hello_admit(struct node_core *core, const struct msg_hello *hello, struct error *err)
{
	enum kv_status status = hello_judge(core, hello, err);
	const struct map_node *node = core->map ? cluster_map_find(core->map, &hello->node) : NULL;
	if (status != KV_OK || !node || uuid_is_zero(&hello->cluster))
		return status;
	struct peer *p = &core->detector->peers[node->index];
	detector_hear_life(p, hello->incarnation, core->now.mono_us);
	p->boot_nonce = hello->boot_nonce;
	return KV_OK;
}

void hello_fill(const struct node_core *core, struct msg_hello *ret)
{
	*ret = (struct msg_hello){
		.kind = HELLO_PEER,
		.node = core->config.node,
		.index = core->map ? core->self : NODE_NONE,
		.incarnation = core->config.incarnation,
		.boot_nonce = core->config.boot_nonce,
		.name = core->config.name,
		.peer_address = core->config.peer_address,
		.map_epoch = core_epoch(core),
		.shards = core->config.shard_count,
		.features = core->config.features,
		.span_us = (uint32_t)distance_span_us(core),
	};
	if (!core->map)
		return;

	ret->cluster = core->map->desc.cluster;
	ret->region = core->map->region_of[core->self];
}

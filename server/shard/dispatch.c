/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/dispatch.h"

#include "proto/keyhash.h"
#include "proto/opcode.h"
#include "proto/request_facts.h"

/** Copying, comparing, cleaning: a request goes to the partition, its reply to the core that asked. */
static uint32_t partition_shard(const struct msg *msg, uint16_t partition, uint32_t shards)
{
	return (msg->reply ? msg->shard : partition) % shards;
}

static uint32_t tree_shard(const struct msg *msg, uint32_t shards)
{
	/* The sender puts only partitions of one of our cores into one message. */
	if (msg->opcode == OP_TREE_ROOTS)
		return partition_shard(msg, msg->tree.root_count > 0 ? msg->tree.roots[0].partition : 0, shards);
	return partition_shard(msg, msg->tree.partition, shards);
}

static uint32_t named_partition_shard(const struct msg *msg, enum msg_body body, uint32_t partitions,
				      uint32_t shards)
{
	switch (body) {
	case BODY_REQUEST:
		return partitions == 0 ? 0 : msg->request.partition % shards;
	case BODY_REPLICA:
		return msg->replica.partition % shards;
	case BODY_ANSWER:
		return msg->answer.partition % shards;
	case BODY_MOVE:
		return partition_shard(msg, msg->move.partition, shards);
	case BODY_TREE:
		return tree_shard(msg, shards);
	case BODY_GC:
		return partition_shard(msg, msg->gc.partition, shards);
	default:
		KV_UNREACHABLE("ROUTE_PARTITION for a body that names no partition");
	}
}

uint32_t dispatch_shard(const struct msg *msg, uint32_t partitions, uint32_t shards)
{
	KV_ASSERT(shards > 0);
	enum msg_body body = opcode_body(msg->opcode, msg->reply);
	if (body == BODY_RESULT)
		return msg->shard % shards; /* of a request that a core of ours forwarded: it said which it is */
	switch (opcode_route(msg->opcode)) {
	case ROUTE_KEY:
		if (partitions == 0 || msg->reply)
			return 0;
		return hash_partition(key_hash(request_routing_key(msg)), partitions) % shards;
	case ROUTE_PARTITION:
		return named_partition_shard(msg, body, partitions, shards);
	case ROUTE_BUCKET:
		return msg->request.bucket % shards;
	case ROUTE_SHARD:
		return (body == BODY_REPAIR ? msg->repair.shard : msg->shard) % shards;
	default:
		return 0;
	}
}

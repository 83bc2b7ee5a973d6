/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether a core may hold more memory. The account belongs to the host (server/sys/budget.h), so the core only asks.
 *
 * The problem: a request learns the size of its values only when it meets them, and hundreds may have started by then.
 *
 * Nothing waits for memory inside a core, where it would hold a lock or the turn of a key. A request that meets a large value and finds
 * no room ends without an effect: KV_OVERLOADED, with the size in msg_result.value_size. The node that its client is connected to then
 * waits for that memory, and sends the request again with msg_local.room.
 */
#ifndef KV_REPLICATION_CORE_ROOM_H
#define KV_REPLICATION_CORE_ROOM_H

#include "replication/core/core.h"

#define ROOM_LACKING_TEXT "the node has reached limits.memory; retry later"

static inline bool core_has_room(const struct node_core *core, enum core_use use, size_t size)
{
	return !core->config.has_room || core->config.has_room(core->config.host, use, size);
}

/** True if a request that came with ROOM may hold values of SIZE bytes for USE. */
static inline bool request_has_room(struct node_core *core, uint32_t room, enum core_use use, size_t size)
{
	if (size <= room)
		return true;

	if (BUGGIFY(core, memory_is_full))
		return false;

	return size <= MEMORY_TRIFLE_SIZE || core_has_room(core, use, size);
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The memory for the values that a transaction gathers without locks (snapshot.h): a counting semaphore with a FIFO queue.
 *
 * The problem: each such transaction may gather 16 MiB, and a core admits hundreds before any has learned its size. Refusing them would
 * fail reads that are within their limits. So a large one reserves all that it needs before it fetches the values, and waits its turn.
 * One that has its reservation never waits again, so there is no deadlock.
 *
 * The caller embeds a zeroed struct read_room, and releases it before freeing it.
 */
#ifndef KV_REPLICATION_TXN_READ_ROOM_H
#define KV_REPLICATION_TXN_READ_ROOM_H

#include "replication/core/core.h"
#include "replication/core/timer.h"

struct read_room;

/** Without IS_RESERVED, the deadline has passed. */
typedef void read_room_fn(struct node_core *core, struct read_room *room, bool is_reserved);

struct read_room {
	struct ilink link; /* private, all */
	struct core_timer timer;
	read_room_fn *done;
	size_t counted, wanted;
	bool is_reserved;
};

/** ROOM holds at least SIZE bytes, which have arrived already. */
void read_room_count(struct node_core *core, struct read_room *room, size_t size);

/** True if ROOM may hold SIZE bytes now. Otherwise DONE is called once, by DEADLINE_US, and never within this call. */
MUST_USE bool read_room_reserve(struct node_core *core, struct read_room *room, size_t size, usec_t deadline_us,
				read_room_fn *done);

/** ROOM holds nothing and waits for nothing afterwards. */
void read_room_release(struct node_core *core, struct read_room *room);

/** For the host, between steps: the bytes that all hold or have reserved. */
size_t read_rooms_memory(const struct node_core *core);

#endif

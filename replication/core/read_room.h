/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The memory for the values that a read gathers from several replies: a counting semaphore with a FIFO queue. Snapshots (txn/snapshot.h)
 * and the pages of scans (range/range.h) use it.
 *
 * The problem: each such read may gather many MiB, and a core admits hundreds before any has learned its size. Refusing them would
 * fail reads that are within their limits. So a large one reserves all that it needs before it keeps values, and waits its turn.
 * One that has its reservation never waits again, so there is no deadlock.
 *
 * The caller embeds a zeroed struct read_room, and releases it before freeing it.
 */
#ifndef KV_REPLICATION_CORE_READ_ROOM_H
#define KV_REPLICATION_CORE_READ_ROOM_H

#include "replication/core/core.h"
#include "replication/core/timer.h"

#define READ_ROOM_SMALL_SIZE (256u << 10) /* of the values of a read that never waits */
#define READ_ROOMS_SIZE_MIN  (4u << 20)   /* that the large ones of a core may reserve together in any case */

#define READ_ROOM_FULL_TEXT "too many large reads in flight on this node; slow down or use another node"

/** All private. */
struct read_rooms {
	struct ilist waiting; /* of struct read_room, oldest first */
	size_t counted;       /* bytes that all hold or have reserved */
	size_t reserved;      /* by the large ones */
	size_t limit;         /* of that */
};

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

void read_rooms_init(struct node_core *core);

/** ROOM holds at least SIZE bytes, which have arrived already. */
void read_room_count(struct node_core *core, struct read_room *room, size_t size);

/** True if ROOM may hold SIZE bytes now. Otherwise DONE is called once, by DEADLINE_US, and never within this call. */
MUST_USE bool read_room_reserve(struct node_core *core, struct read_room *room, size_t size, usec_t deadline_us,
				read_room_fn *done);

static inline bool read_room_is_reserved(const struct read_room *room) { return room->is_reserved; }

/** ROOM holds nothing and waits for nothing afterwards. */
void read_room_release(struct node_core *core, struct read_room *room);

/** For the host, between steps: large reads may reserve SIZE bytes together, and one alone any size. */
void read_rooms_limit(struct node_core *core, size_t size);

/** For the host, between steps: the bytes that all hold or have reserved. */
size_t read_rooms_memory(const struct node_core *core);

#endif

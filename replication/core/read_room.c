/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/read_room.h"

void read_rooms_init(struct node_core *core)
{
	ilist_init(&core->rooms->waiting);
	core->rooms->limit = READ_ROOMS_SIZE_MIN;
}

void read_rooms_limit(struct node_core *core, size_t size)
{
	core->rooms->limit = MAX(size, (size_t)READ_ROOMS_SIZE_MIN);
}

size_t read_rooms_memory(const struct node_core *core) { return core->rooms->counted; }

void read_room_count(struct node_core *core, struct read_room *room, size_t size)
{
	if (size <= room->counted)
		return;

	core->rooms->counted += size - room->counted;
	room->counted = size;
}

static bool fits(const struct node_core *core, const struct read_room *room)
{
	const struct read_rooms *all = core->rooms;

	/* However low the limit is, each read has to end. */
	if (all->reserved == 0)
		return true;

	return all->reserved + room->wanted <= all->limit;
}

static void grant(struct node_core *core, struct read_room *room)
{
	KV_ASSERT(!room->is_reserved);

	room->is_reserved = true;
	core->rooms->reserved += room->wanted;
	read_room_count(core, room, room->wanted);
}

static void on_due(struct node_core *core, struct core_timer *timer)
{
	struct read_room *room = container_of(timer, struct read_room, timer);
	read_room_fn *done = room->done;
	bool is_reserved = room->is_reserved;

	if (!is_reserved)
		read_room_release(core, room);
	done(core, room, is_reserved);
}

bool read_room_reserve(struct node_core *core, struct read_room *room, size_t size, usec_t deadline_us,
		       read_room_fn *done)
{
	struct ilist *waiting = &core->rooms->waiting;
	KV_ASSERT(room->wanted == 0);

	/* A read of a few small values does not wait behind large ones. */
	if (size <= READ_ROOM_SMALL_SIZE) {
		read_room_count(core, room, size);
		return true;
	}

	room->wanted = size;
	if (ilist_is_empty(waiting) && fits(core, room)) {
		grant(core, room);
		return true;
	}

	room->done = done;
	ilist_push_back(waiting, &room->link);
	timer_set(core, &room->timer, deadline_us, on_due);
	return false;
}

static void grant_waiting(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->rooms->waiting));) {
		struct read_room *next = container_of(link, struct read_room, link);
		if (!fits(core, next))
			return;

		ilist_remove(link);
		grant(core, next);
		timer_set(core, &next->timer, core->now.mono_us, on_due);
	}
}

void read_room_release(struct node_core *core, struct read_room *room)
{
	struct read_rooms *all = core->rooms;
	KV_ASSERT(all->counted >= room->counted);

	all->counted -= room->counted;
	room->counted = 0;
	if (room->wanted == 0)
		return;

	if (room->is_reserved)
		all->reserved -= room->wanted;
	else
		ilist_remove(&room->link);
	timer_cancel(core, &room->timer);
	*room = (struct read_room){0};

	grant_waiting(core);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_room.h"

void resp_portions_wake(struct resp_engine *e, struct ilist *portions)
{
	for (struct ilink *link; (link = ilist_pop_front(portions));)
		resp_timer_set(e, container_of(link, struct resp_portion, link)->timer, 0);
}

static void on_turn(struct workspace *space)
{
	struct resp_room *room = container_of(space, struct resp_room, space);
	if (room->starved)
		resp_timer_set(room->engine, room->starved, 0);
	resp_portions_wake(room->engine, &room->parked);
}

void resp_room_init(struct resp_room *room, struct resp_engine *e)
{
	*room = (struct resp_room){.engine = e, .space = {.desk = e->desk, .resume = on_turn}};
	ilist_init(&room->parked);
}

void resp_room_release(struct resp_room *room)
{
	workspace_release(&room->space);
	room->held = room->lacked_size = 0;
}

/** True if ROOM holds what its command has, and MORE. */
static bool make_room(struct resp_room *room, size_t more)
{
	size_t size = room->held + room->granted + more;
	if (size <= MEMORY_TRIFLE_SIZE)
		return true;

	/* Once it has lacked memory it is going to wait, which a leader must not. */
	return room->lacked_size == 0 && !room->space.waits && workspace_resize(&room->space, size);
}

bool resp_room_charge(struct resp_room *room)
{
	if (!make_room(room, /* more= */ 0))
		room->lacked_size = MAX(room->lacked_size, room->held);
	return room->lacked_size == 0;
}

void resp_room_wait(struct resp_room *room)
{
	KV_ASSERT(room->lacked_size > 0);
	workspace_wait(&room->space, workspace_plenty(room->lacked_size));
	room->lacked_size = 0;
}

void resp_room_yield(struct resp_room *room)
{
	room->lacked_size = 0;
	if (room->space.leads)
		workspace_release(&room->space);
	if (room->held > MEMORY_TRIFLE_SIZE)
		workspace_hold(&room->space, room->held);
}

bool resp_portion_take(struct resp_portion *p)
{
	struct resp_room *room = p->room;
	if (!room || p->granted > 0)
		return true;

	/* A leader could otherwise repeat hundreds of large reads at once. */
	size_t wanted = workspace_plenty(p->lacked_size);
	bool is_crowded = wanted > 0 && room->granted >= RESP_WINDOW_SIZE;
	if (!is_crowded && make_room(room, wanted)) {
		p->granted = wanted;
		room->granted += wanted;
		return true;
	}

	ilist_push_back(&room->parked, &p->link);

	/* Its turn is coming already, or the next reply will free some of what it has. */
	if (room->space.waits || room->granted > 0)
		return false;

	room->lacked_size = MAX(room->lacked_size, room->held + p->lacked_size);
	if (room->starved)
		resp_timer_set(room->engine, room->starved, 0);
	else
		resp_room_wait(room);
	return false;
}

bool resp_portion_set_aside(struct resp_portion *p, struct ilist *portions)
{
	struct resp_room *room = p->room;
	if (room->held > 0 || room->granted > 0 || room->space.waits)
		return false;

	resp_room_release(room);
	ilist_push_back(portions, &p->link);
	return true;
}

uint32_t resp_portion_size(const struct resp_portion *p)
{
	if (!p->room || (p->granted > 0 && p->room->space.leads))
		return ROOM_ANY;

	return (uint32_t)MIN(p->granted, (size_t)ROOM_ANY);
}

void resp_portion_return(struct resp_portion *p)
{
	if (ilink_is_linked(&p->link))
		ilist_remove(&p->link);
	if (p->granted == 0)
		return;

	p->room->granted -= p->granted;
	p->granted = 0;
	resp_portions_wake(p->room->engine, &p->room->parked);
}

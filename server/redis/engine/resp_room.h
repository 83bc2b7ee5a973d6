/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The memory of one command, which all of its requests share (server/sys/workspace.h).
 *
 * The problem: if each request queued by itself, hundreds of MGETs would advance in step, and each would hold half of a reply.
 *
 * A request is first sent without any memory. If it meets a value for which there is none (replication/core/room.h), it is parked here
 * until the command has its turn, and is then sent with that memory. A command that has gathered much has to ask before it reads more.
 *
 * The owner cancels its requests before it releases the room. Nothing here fails.
 */
#ifndef KV_SERVER_REDIS_ROOM_H
#define KV_SERVER_REDIS_ROOM_H

#include "server/redis/engine/resp_engine.h"

struct resp_room {
	size_t held; /* the owner's: bytes that the command has gathered */

	/* If set, this runs in the place of a wait, with lacked_size set. The owner frees what it holds, and calls resp_room_wait. */
	struct resp_timer *starved;
	size_t lacked_size;

	struct workspace space; /* read-only */

	/* private */
	struct resp_engine *engine;
	struct ilist parked; /* of struct resp_portion */
	size_t granted;      /* to requests in flight */
};

/** A request's part of a room. */
struct resp_portion {
	struct resp_room *room;   /* NULL: its sender has asked for the memory in another way, or needs little */
	struct resp_timer *timer; /* runs when it may ask again */
	size_t lacked_size;       /* by its last attempt */
	size_t granted;           /* read-only */
	struct ilink link;        /* private */
};

void resp_room_init(struct resp_room *room, struct resp_engine *e);

/** Gives back the memory and the turn. ROOM can be used again. */
void resp_room_release(struct resp_room *room);

/** Charges `held`. False, with lacked_size set, if the command has to wait for that. */
MUST_USE bool resp_room_charge(struct resp_room *room);

/** Queues ROOM for what it has lacked. `starved` runs when space.waits has ended. */
void resp_room_wait(struct resp_room *room);

/** The command needs no more, and waits for others, so it stops leading. What it holds stays charged. */
void resp_room_yield(struct resp_room *room);

/** True if the request may be sent. Otherwise it is parked. */
MUST_USE bool resp_portion_take(struct resp_portion *p);

/** If its command has nothing yet, that gives up its turn, and P joins PORTIONS until they are woken. */
MUST_USE bool resp_portion_set_aside(struct resp_portion *p, struct ilist *portions);
void resp_portions_wake(struct resp_engine *e, struct ilist *portions);

/** For msg_local.room. */
uint32_t resp_portion_size(const struct resp_portion *p);

/** The request has been answered or cancelled. */
void resp_portion_return(struct resp_portion *p);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The memory that a client's request asks for, and the node's queue for it: a counting semaphore with a FIFO queue, and one overdraft.
 *
 * The problem: if all large requests went on, a few dozen would exhaust the machine. If all that find the account full waited or failed,
 * none might finish, and one that is larger than limits.memory never could.
 *
 * So they wait in the order of their age. If the next does not fit, it goes on regardless, as the leader, which works outside the account
 * within the limits of one request. The next leader follows when it has ended and the unread replies have room. Small requests pass the queue.
 *
 * Some can wait for only a part of their deadline, and their retries start at the back. Behind those that wait longer, they would never be
 * served. So every other turn goes to the one that will give up first. If none has a deadline, that turn of receiving goes to the newest,
 * since clients may have timeouts of their own: in a long queue, each would be read just as it gives up.
 *
 * A request passes two stages, each with its own queue and leader: it is received, and then it runs. There is no deadlock, since a leader
 * waits only for a later stage, for disks, for other nodes' reserves (budget.h), and for clients to read, which are cut if they do not.
 * Whoever waits must hold nothing else that a leader may need: no lock, claim or process.
 *
 * A workspace and its desk belong to one thread. Nothing here fails.
 */
#ifndef KV_SERVER_SYS_WORKSPACE_H
#define KV_SERVER_SYS_WORKSPACE_H

#include "proto/msg.h"
#include "server/sys/budget.h"

#define WORKSPACE_SMALL_SIZE                                                                                       \
	(256u << 10) /* passes the queue until the account is nearly exhausted; MEMORY_TRIFLE_SIZE always does */

#define WORKSPACE_UNREAD_SIZE (32u << 20) /* of replies that leaders may leave behind, beyond the limit */
#define WORKSPACE_UNREAD_SIZE_MAX                                                                                  \
	(96u << 20) /* the same with the largest reply; more is not kept even if nobody waits */

/** Where the workspaces of one thread are told that it is their turn. */
struct workspace_desk {
	struct budget *budget;
	void (*wake)(struct workspace_desk *desk); /* any thread: has the owner call workspace_serve soon */
	struct ilist served;                       /* private, and below */
	_Atomic bool has_served;
};

/** For a request that will stop waiting. The owner sets the time before each wait. */
struct workspace_deadline {
	usec_t at_us;
	struct workspace *workspace; /* private, and below */
	struct ilink link;
};

/** The owner sets the first four, and zeroes the rest. */
struct workspace {
	struct workspace_desk *desk;
	void (*resume)(struct workspace *w);
	struct workspace_deadline *deadline; /* NULL: it waits as long as it takes */
	enum workspace_stage stage;
	bool waits, leads; /* read-only, and the next */
	size_t reserved;   /* what it has waited for; it stays charged until the release */
	size_t charged;    /* private, and below */
	uint64_t age;
	size_t wanted, lacking; /* in all; of that, what it did not hold when it began to wait */
	enum { TURN_QUEUED, TURN_FITS, TURN_LEADS } turn;
	struct ilink link;
};

void workspace_desk_init(struct workspace_desk *desk, struct budget *budget,
			 void (*wake)(struct workspace_desk *desk));

/** True if a request that has not waited may take SIZE bytes now. */
bool workspace_fits(const struct budget *budget, enum workspace_stage stage, size_t size);

/** The same for an update, which has a reserve: those of a key run one after the other, so each would wait for a turn of its own. */
bool workspace_fits_update(const struct budget *budget, size_t size);

/** True if no request can lead until clients have read their replies. */
bool workspace_awaits_readers(const struct budget *budget);

/** W holds SIZE bytes, whether they fit or not. */
void workspace_hold(struct workspace *w, size_t size);

/** The same if they fit, or if W can lead at once. False, and nothing has changed, if it has to wait. */
MUST_USE bool workspace_resize(struct workspace *w, size_t size);

/** Queues W, which keeps the age of its first wait. `resume` is called from workspace_serve, when W may hold SIZE bytes. */
void workspace_wait(struct workspace *w, size_t size);

/** What to ask for after SIZE bytes were lacking: values are copied on their way, and one that grows should not have to ask often. */
static inline size_t workspace_plenty(size_t size) { return 2 * size; }

/** For msg_local.room. */
static inline uint32_t workspace_room(const struct workspace *w)
{
	return w->leads ? ROOM_ANY : (uint32_t)MIN(w->charged, (size_t)ROOM_ANY);
}

/** Gives back the memory, the lead and the place in the queue. W can be used again. */
void workspace_release(struct workspace *w);

/** Hands out the memory that has been freed. Every thread that refunds any calls this before it sleeps. */
void workspace_hand_out(struct budget *budget);

/** Resumes the workspaces of DESK whose turn it is. */
void workspace_serve(struct workspace_desk *desk);

static inline uint32_t workspace_waiting_count(const struct budget *budget)
{
	return budget->queues[WORKSPACE_WORK].count + budget->queues[WORKSPACE_INPUT].count;
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/workspace.h"

#include "base/mutant.h"

/* In eighths of the limit. */
enum {
	SMALL_INPUT_SHARE = 5,
	TINY_INPUT_SHARE = 7, /* so that a crowd of small requests leaves room for tiny ones */
	INPUT_SHARE = 4,      /* with more, the requests that have been received would find no memory to run */
	SMALL_SHARE = 7,      /* with more, small replies that lie unread would stop the leader */
	SMALL_RESERVE = 1,
	UPDATE_RESERVE = 2, /* half of the reserve of operations, since each adds its new value later */
	WORK_RESERVE =
		2, /* for those who have waited, so that a slow link or disk does not leave them to the leader alone */
};

enum { TINY_SIZE = WORKSPACE_SMALL_SIZE / 8 };

static struct workspace *workspace_at(struct ilink *link)
{
	return link ? container_of(link, struct workspace, link) : NULL;
}

static struct workspace_deadline *deadline_at(struct ilink *link)
{
	return link ? container_of(link, struct workspace_deadline, link) : NULL;
}

static enum budget_use use_of(enum workspace_stage stage)
{
	return stage == WORKSPACE_INPUT ? BUDGET_INPUT : BUDGET_REPLIES;
}

void workspace_desk_init(struct workspace_desk *desk, struct budget *budget,
			 void (*wake)(struct workspace_desk *desk))
{
	*desk = (struct workspace_desk){.budget = budget, .wake = wake};
	ilist_init(&desk->served);
}

/* ---- Who may go on ---- */

static bool has_room(const struct budget *budget, enum workspace_stage stage, size_t size)
{
	if (stage == WORKSPACE_WORK)
		return !budget_is_full(budget, size);
	return budget_use_is_within(budget, BUDGET_INPUT, size, INPUT_SHARE) && budget_is_within(budget, size, 8);
}

static bool passes_queue(const struct budget *budget, enum workspace_stage stage, size_t size)
{
	if (size <= MEMORY_TRIFLE_SIZE)
		return true;

	if (size > WORKSPACE_SMALL_SIZE)
		return false;

	if (stage == WORKSPACE_INPUT && size <= TINY_SIZE)
		return budget_use_is_within(budget, BUDGET_INPUT, size, TINY_INPUT_SHARE);

	if (stage == WORKSPACE_INPUT)
		return budget_use_is_within(budget, BUDGET_INPUT, size, SMALL_INPUT_SHARE) &&
		       !budget_is_exhausted(budget);

	return budget_is_within(budget, size, SMALL_SHARE) ||
	       budget_use_is_within(budget, BUDGET_REPLIES, size, SMALL_RESERVE);
}

bool workspace_fits(const struct budget *budget, enum workspace_stage stage, size_t size)
{
	return passes_queue(budget, stage, size) ||
	       (budget->queues[stage].count == 0 && has_room(budget, stage, size));
}

bool workspace_awaits_readers(const struct budget *budget)
{
	return !budget_allows(budget, BUDGET_REPLIES) &&
	       budget_used(budget) > budget_limit(budget) + WORKSPACE_UNREAD_SIZE;
}

bool workspace_fits_update(const struct budget *budget, size_t size)
{
	if (workspace_fits(budget, WORKSPACE_WORK, size))
		return true;

	/* An update that fails responds with the value. */
	if (workspace_awaits_readers(budget))
		return false;

	return budget_use_is_within(budget, BUDGET_OPERATIONS, size, UPDATE_RESERVE);
}

/** With the mutex held. */
static bool take_lead(struct budget *budget, enum workspace_stage stage)
{
	bool is_taken = budget->queues[stage].has_leader || (MUTANT(memorylead) && budget_is_full(budget, 0));
	if (is_taken || workspace_awaits_readers(budget))
		return false;

	budget->queues[stage].has_leader = true;
	return true;
}

/** With the mutex held. NULL if nobody waits. */
static struct workspace *next_in(const struct budget_queue *queue)
{
	struct workspace *oldest = workspace_at(ilist_first(&queue->waiting));
	if (!oldest || !queue->has_served_oldest)
		return oldest;

	const struct workspace_deadline *soonest = deadline_at(ilist_first(&queue->urgent));
	if (soonest)
		return soonest->workspace;

	return oldest->stage == WORKSPACE_INPUT ? workspace_at(ilist_last(&queue->waiting)) : oldest;
}

/** With the mutex held. */
static void enter_queue(struct budget *budget, struct workspace *w)
{
	struct budget_queue *queue = &budget->queues[w->stage];
	struct ilink *younger = w->age != 0 ? ilist_first(&queue->waiting) : NULL;
	while (younger && workspace_at(younger)->age < w->age)
		younger = ilist_next(&queue->waiting, younger);
	if (w->age == 0)
		w->age = ++budget->last_age;
	ilist_insert_after(younger ? younger->prev : queue->waiting.head.prev, &w->link);
	queue->count++;

	if (!w->deadline)
		return;

	struct ilink *sooner = ilist_last(&queue->urgent);
	while (sooner && deadline_at(sooner)->at_us > w->deadline->at_us)
		sooner = ilist_prev(&queue->urgent, sooner);
	w->deadline->workspace = w;
	ilist_insert_after(sooner ? sooner : &queue->urgent.head, &w->deadline->link);
}

/** With the mutex held. */
static void leave_queue(struct budget_queue *queue, struct workspace *w)
{
	ilist_remove(&w->link);
	if (w->deadline)
		ilist_remove(&w->deadline->link);
	queue->count--;
}

/** With the mutex held. False if W, whose turn it is, has to wait on. */
static bool give_turn(struct budget *budget, struct workspace *w)
{
	bool has_reserve =
		w->stage == WORKSPACE_WORK && budget_use_is_within(budget, BUDGET_REPLIES, w->wanted, WORK_RESERVE);

	if (has_reserve || has_room(budget, w->stage, w->lacking)) {
		budget_charge(budget, use_of(w->stage), w->lacking);
		w->turn = TURN_FITS;
	} else if (take_lead(budget, w->stage)) {
		w->turn = TURN_LEADS;
	}
	return w->turn != TURN_QUEUED;
}

void workspace_hand_out(struct budget *budget)
{
	if (workspace_waiting_count(budget) == 0)
		return;

	pthread_mutex_lock(&budget->mutex);
	for (struct budget_queue *queue = budget->queues; queue < budget->queues + WORKSPACE_STAGES; queue++) {
		for (struct workspace *w; (w = next_in(queue)) && give_turn(budget, w);) {
			queue->has_served_oldest = &w->link == ilist_first(&queue->waiting);
			leave_queue(queue, w);
			ilist_push_back(&w->desk->served, &w->link);
			if (!atomic_exchange(&w->desk->has_served, true))
				w->desk->wake(w->desk);
		}
	}
	pthread_mutex_unlock(&budget->mutex);
}

/* ---- One workspace ---- */

void workspace_hold(struct workspace *w, size_t size)
{
	budget_settle(w->desk->budget, use_of(w->stage), &w->charged, w->leads ? 0 : MAX(size, w->reserved));
}

bool workspace_resize(struct workspace *w, size_t size)
{
	struct budget *budget = w->desk->budget;
	KV_ASSERT(!w->waits);

	bool may_hold = w->leads || size <= w->charged || passes_queue(budget, w->stage, size);

	/* One that is large already has had its turn, and frees more by finishing than by starting again. */
	bool is_first = budget->queues[w->stage].count == 0;
	if (!may_hold && (is_first || w->charged > WORKSPACE_SMALL_SIZE))
		may_hold = has_room(budget, w->stage, size - w->charged);

	if (!may_hold && is_first) {
		pthread_mutex_lock(&budget->mutex);
		may_hold = w->leads = take_lead(budget, w->stage);
		pthread_mutex_unlock(&budget->mutex);
	}

	if (may_hold)
		workspace_hold(w, size);
	return may_hold;
}

void workspace_wait(struct workspace *w, size_t size)
{
	struct budget *budget = w->desk->budget;
	KV_ASSERT(!w->waits && !w->leads && w->resume);

	/* BUDGET_REPLIES has to empty by itself. */
	w->reserved = 0;
	if (w->stage == WORKSPACE_WORK)
		workspace_hold(w, 0);

	w->waits = true;
	w->wanted = size;
	w->lacking = size - MIN(size, w->charged);
	w->turn = TURN_QUEUED;

	pthread_mutex_lock(&budget->mutex);
	enter_queue(budget, w);
	pthread_mutex_unlock(&budget->mutex);

	w->desk->wake(w->desk);
}

/** With the mutex held. W stops waiting, and keeps what it has been given. */
static void end_wait(struct budget *budget, struct workspace *w)
{
	if (w->turn == TURN_QUEUED)
		leave_queue(&budget->queues[w->stage], w);
	else
		ilist_remove(&w->link); /* from its desk */

	w->waits = false;
	w->leads = w->turn == TURN_LEADS;
	if (w->turn == TURN_FITS)
		w->charged += w->lacking;
}

void workspace_release(struct workspace *w)
{
	struct budget *budget = w->desk->budget;

	if (w->waits || w->leads) {
		pthread_mutex_lock(&budget->mutex);
		if (w->waits)
			end_wait(budget, w);
		if (w->leads)
			budget->queues[w->stage].has_leader = false;
		pthread_mutex_unlock(&budget->mutex);
	}

	w->leads = false;
	w->age = 0;
	if (!MUTANT(memoryleak))
		w->reserved = 0;
	workspace_hold(w, 0);
}

void workspace_serve(struct workspace_desk *desk)
{
	while (desk->has_served) {
		pthread_mutex_lock(&desk->budget->mutex);
		struct workspace *w = workspace_at(ilist_first(&desk->served));
		if (w)
			end_wait(desk->budget, w);
		desk->has_served = !ilist_is_empty(&desk->served);
		pthread_mutex_unlock(&desk->budget->mutex);

		if (w) {
			w->reserved = w->wanted;
			workspace_hold(w, w->charged);
			w->resume(w);
		}
	}
}

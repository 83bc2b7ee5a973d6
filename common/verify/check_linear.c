/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/check_linear.h"

#include "base/hash.h"
#include "verify/model.h"

/* Operations taken before an observer that needs something no particular write leaves; more are not tried. */
#define VAGUE_MAX 3u

/* A set of items, as the XOR of 128 random bits for each. The sets themselves would take memory by the square of the items. */
struct fingerprint {
	uint64_t low, high;
};

/* A configuration met before. */
struct met {
	struct hmap_node link;
	struct model_state state;
	struct fingerprint items;
};

/* What an operation that is to come next needs to find. */
enum want_kind { WANT_ANY, WANT_CONTENT, WANT_NUMBER };

struct want {
	enum want_kind kind;
	uint64_t content;
	int64_t number;
};

/* An operation to be done next, once those above it in the stack are done. */
struct goal {
	uint32_t item;
	struct want want;
};

/* Where the search stands. With the trail and the goals up to their counts, that is all it needs to return there. */
struct position {
	struct model_state state;
	uint32_t done;
	uint32_t first_open; /* every item that must happen before it is done */
	uint32_t base;       /* goals below it belong to steps that are taken */
	uint32_t goal_count;
	uint32_t trail_count;
};

/* The kinds of steps, in the order in which they are tried. */
enum way {
	WAY_OPERATION, /* an operation that must happen becomes the goal */
	WAY_GOALS,     /* the goals are done */
	WAY_CONTENT,   /* a put, append or expire that may happen comes before them */
	WAY_EXPIRY,    /* the key's life ends before them */
	WAY_DELETE,
	WAY_UNREAD, /* a write that nobody read has happened and ended */
	WAY_ADDITION,
	WAY_ANYTHING,
};

/* A position with steps that are still to be tried. Forks are on the heap, since a path has two for each write. */
struct fork {
	struct position at;
	const struct history_op *horizon;
	uint32_t vague;
	uint32_t ways; /* a bit for each enum way that is left */
	uint32_t next; /* how many candidates the first of them has passed */

	int64_t least;  /* WAY_OPERATION: see least_shown */
	bool plain;     /* WAY_DELETE has tried a delete without a condition */
	int64_t number; /* WAY_ADDITION: the sum that is needed, */
	int64_t tried;  /* and the last delta */
};

struct linear {
	const struct history *h;
	struct model model;
	/* First those that must take effect, in order of invocation, then those that may: the same. */
	const struct history_op **ops;
	uint32_t must, count;
	uint32_t *adds; /* items of additions that may happen, by delta, then invocation */
	uint32_t add_count;
	bool adds_grow;  /* none of them takes away */
	bool may_empty;  /* something that may happen leaves nothing */
	bool only_grows; /* all writes are additions that take nothing away */

	struct position at;
	uint64_t *bits;           /* items done */
	struct fingerprint items; /* the same */
	struct goal *goals;       /* stack; the last is to come first */
	uint32_t *trail;          /* the items whose bits were flipped, in that order */
	struct fork *forks;       /* stack */
	uint32_t fork_count;
	uint32_t goal_room, trail_room, fork_room;

	uint32_t deepest;
	uint32_t stuck; /* history index of the operation whose answer bounded the deepest path */
	struct hmap met;
	uint32_t steps;
	bool found;   /* an order explains all */
	bool gave_up; /* no more steps */
	bool limited; /* something was not tried */
};

/* --- what takes part --- */

static bool op_must(const struct history_op *op)
{
	if (!history_is_strong(op) || op->kind == HISTORY_ASK)
		return false;
	return history_is_answered(op) || (op->outcome == HISTORY_FAILED && !op->fenced_off);
}

static bool op_may(const struct history_op *op)
{
	return history_is_write(op) && op->outcome != HISTORY_REFUSED && op->outcome != HISTORY_FAILED &&
	       !op_must(op);
}

static int by_delta(const void *a, const void *b, void *arg)
{
	const struct linear *l = arg;
	const struct history_op *x = l->ops[*(const uint32_t *)a], *y = l->ops[*(const uint32_t *)b];
	if (x->delta != y->delta)
		return x->delta < y->delta ? -1 : 1;
	return (x->index > y->index) - (x->index < y->index);
}

static void linear_add_all(struct linear *l, uint32_t key, bool (*takes_part)(const struct history_op *op))
{
	for (uint32_t i = 0; i < l->h->count; i++)
		if (l->h->ops[i].key == key && takes_part(&l->h->ops[i]))
			l->ops[l->count++] = &l->h->ops[i];
}

static void linear_init(struct linear *l, const struct history *h, uint32_t key)
{
	size_t room = (size_t)h->count + 1;
	*l = (struct linear){
		.h = h,
		.ops = xcalloc(room, sizeof(l->ops[0])),
		.adds = xcalloc(room, sizeof(l->adds[0])),
		.at.state = model_absent(),
		.adds_grow = true,
	};
	model_init(&l->model, h, key);
	linear_add_all(l, key, op_must);
	l->must = l->count;
	linear_add_all(l, key, op_may);
	l->only_grows = true;
	for (uint32_t i = 0; i < l->count; i++)
		if (model_is_change(l->ops[i]))
			l->only_grows &=
				l->ops[i]->kind == HISTORY_ADD && l->ops[i]->delta > 0 && !l->ops[i]->ttl_ms;
	for (uint32_t i = 0; i < l->count; i++)
		l->may_empty |= l->ops[i]->ttl_ms || (i >= l->must && l->ops[i]->kind == HISTORY_DELETE);
	for (uint32_t i = l->must; i < l->count; i++) {
		if (l->ops[i]->kind != HISTORY_ADD)
			continue;
		l->adds[l->add_count++] = i;
		l->adds_grow &= l->ops[i]->delta >= 0;
	}
	qsort_r(l->adds, l->add_count, sizeof(l->adds[0]), by_delta, l);
	l->bits = xcalloc(l->count / 64 + 1, sizeof(l->bits[0]));
	l->stuck = l->must ? l->ops[0]->index : 0;
}

static void linear_release(struct linear *l)
{
	struct hmap_node *next;
	for (struct hmap_node *node = hmap_first(&l->met); node; node = next) {
		next = hmap_next(&l->met, node);
		free(container_of(node, struct met, link));
	}
	hmap_release(&l->met);
	model_release(&l->model);
	free(l->ops);
	free(l->adds);
	free(l->goals);
	free(l->trail);
	free(l->forks);
	free(l->bits);
}

/* --- configurations --- */

static bool is_done(const struct linear *l, uint32_t item) { return l->bits[item / 64] >> item % 64 & 1; }

/* The stack ITEMS, with room for one more than COUNT. */
static void *with_room(void *items, size_t item_size, uint32_t count, uint32_t *room)
{
	if (count < *room)
		return items;

	*room = 2 * count + 1;
	return xrealloc(items, *room * item_size);
}

static void flip(struct linear *l, uint32_t item)
{
	l->bits[item / 64] ^= UINT64_C(1) << item % 64;
	l->items.low ^= hash64_seeded(slice_of(&item, sizeof item), 1);
	l->items.high ^= hash64_seeded(slice_of(&item, sizeof item), 2);
}

static void mark_done(struct linear *l, uint32_t item)
{
	l->trail = with_room(l->trail, sizeof l->trail[0], l->at.trail_count, &l->trail_room);
	l->trail[l->at.trail_count++] = item;
	flip(l, item);

	while (l->at.first_open < l->must && is_done(l, l->at.first_open))
		l->at.first_open++;
}

static void return_to(struct linear *l, const struct position *at)
{
	KV_ASSERT(at->trail_count <= l->at.trail_count);
	while (l->at.trail_count > at->trail_count)
		flip(l, l->trail[--l->at.trail_count]);
	l->at = *at;
}

/* Adds a fork at the present position. */
static void add_fork(struct linear *l, struct fork fork)
{
	KV_ASSERT(l->fork_count < l->fork_room);
	fork.at = l->at;
	l->forks[l->fork_count++] = fork;
}

static bool state_equal(const struct model_state *a, const struct model_state *b)
{
	return a->content == b->content && a->writer == b->writer && a->life == b->life && a->size == b->size;
}

/* True the first time the present configuration is seen. */
static bool linear_is_new(struct linear *l)
{
	uint64_t seed = hash_u64(l->at.state.content ^ (uint64_t)l->at.state.writer << 32 ^ l->at.state.life);
	uint64_t hash = l->items.low ^ seed;
	for (struct hmap_node *node = hmap_first_same(&l->met, hash); node; node = hmap_next_same(node)) {
		const struct met *met = container_of(node, struct met, link);
		if (state_equal(&met->state, &l->at.state) && met->items.low == l->items.low &&
		    met->items.high == l->items.high)
			return false;
	}
	struct met *met = xmalloc(sizeof(*met));
	met->state = l->at.state;
	met->items = l->items;
	hmap_add(&l->met, &met->link, hash);
	return true;
}

/* The first answer among operations not done: nothing invoked after it may come before it. */
static const struct history_op *linear_horizon(const struct linear *l)
{
	const struct history_op *first = NULL;
	for (uint32_t i = l->at.first_open; i < l->must; i++) {
		if (first && l->ops[i]->invoke > first->complete)
			break;
		if (!is_done(l, i) && (!first || l->ops[i]->complete < first->complete))
			first = l->ops[i];
	}
	return first;
}

static bool may_come(const struct linear *l, uint32_t item, const struct history_op *horizon)
{
	return !is_done(l, item) && l->ops[item]->invoke < horizon->complete;
}

/* --- time to live --- */

/* Whether the life that OP gave can have ended when HORIZON was answered. */
static bool life_is_over(const struct linear *l, const struct history_op *op, const struct history_op *horizon)
{
	/* Additions in doubt are tried in one order only, so this one stands for any that may have started the time. */
	if (op->kind == HISTORY_ADD && op->outcome != HISTORY_DONE)
		return true;
	usec_t end_us = op->invoke_us + op->ttl_ms * USEC_PER_MSEC;
	usec_t from_us = end_us > l->h->skew_us ? end_us - l->h->skew_us : 0;
	return MAX(from_us, op->invoke_us) <= horizon->complete_us;
}

/* --- bridging: operations that may happen, placed where they are needed --- */

static struct want want_content(uint64_t content)
{
	return (struct want){.kind = WANT_CONTENT, .content = content};
}

static struct want want_number(int64_t number)
{
	return (struct want){.kind = WANT_NUMBER, .number = number, .content = content_number(number)};
}

/* What OP needs, as far as its answer and condition say. */
static struct want want_of(const struct linear *l, const struct history_op *op)
{
	uint64_t content;
	if (op->outcome == HISTORY_FAILED || op->has_found)
		return op->has_found ? want_content(op->found) : (struct want){0};
	if (op->kind == HISTORY_GET)
		return want_content(op->outcome == HISTORY_DONE ? op->value : CONTENT_NONE);
	if (op->kind == HISTORY_ADD)
		return op->has_result ? want_number(op->result - op->delta) : (struct want){0};
	if (op->kind == HISTORY_APPEND) {
		const struct model_pin *pin = model_pin_of(&l->model, op->value);
		bool alone = op->has_result && op->size != 0 && op->result == op->size;
		if (pin || alone)
			return want_content(pin ? pin->base : CONTENT_NONE);
		return (struct want){0};
	}
	if (op->when.has_value)
		return want_content(op->when.value);
	if (!op->when.has_version)
		return (struct want){0};
	if (stamp_is_none(op->when.version))
		return want_content(CONTENT_NONE);
	return model_content_of(&l->model, op->when.version, &content) ? want_content(content) : (struct want){0};
}

static uint32_t way_bit(enum way way) { return 1u << way; }

static uint32_t ways_to_nothing(void) { return way_bit(WAY_EXPIRY) | way_bit(WAY_DELETE) | way_bit(WAY_UNREAD); }

static uint32_t ways_to_number(const struct linear *l, int64_t number)
{
	if (number == 0 && l->at.state.content != CONTENT_NONE)
		return ways_to_nothing() | way_bit(WAY_ADDITION);
	return way_bit(WAY_ADDITION);
}

/* Gives F the ways that may bring about WANT. */
static void add_ways_to(struct linear *l, struct want want, struct fork *f)
{
	/* The goal needs something else than what is there, and nobody knows what. */
	if (want.kind == WANT_ANY && f->vague == VAGUE_MAX) {
		l->limited = true;
	} else if (want.kind == WANT_ANY) {
		f->vague++;
		f->ways |= way_bit(WAY_EXPIRY) | way_bit(WAY_ANYTHING);
	} else if (want.kind == WANT_NUMBER) {
		f->number = want.number;
		f->ways |= ways_to_number(l, want.number);
	} else if (want.content == CONTENT_NONE) {
		f->ways |= ways_to_nothing();
	} else {
		f->ways |= way_bit(WAY_CONTENT);
		if (want.content != CONTENT_FOREIGN && content_is_number(want.content, &f->number))
			f->ways |= ways_to_number(l, f->number);
	}
}

/* An operation whose effect depends on what it finds may need another one before it. */
static bool builds_on(const struct history_op *op) { return history_keeps_ttl(op) || op->kind == HISTORY_EXPIRE; }

static bool goal_fits(const struct linear *l, const struct goal *goal)
{
	int64_t number;
	if (!model_holds(&l->model, l->ops[goal->item], &l->at.state))
		return false;
	if (goal->want.kind == WANT_CONTENT)
		return l->at.state.content == goal->want.content;
	if (goal->want.kind == WANT_NUMBER)
		return content_is_number(l->at.state.content, &number) && number == goal->want.number;
	return true;
}

/* A step from FROM has left the topmost goal to be done, or to be made to fit by operations before it. */
static void fork_at_goal(struct linear *l, const struct fork *from)
{
	if (++l->steps > CHECK_LINEAR_STATES_MAX)
		l->gave_up = true;

	const struct goal *top = &l->goals[l->at.goal_count - 1];
	struct fork f = {.horizon = from->horizon, .vague = from->vague};
	bool fits = goal_fits(l, top);
	if (fits)
		f.ways = way_bit(WAY_GOALS);
	if (!fits || (top->want.kind == WANT_ANY && builds_on(l->ops[top->item])))
		add_ways_to(l, top->want, &f);
	add_fork(l, f);
}

/* Tries the goals with ITEM before them, unless it is one of them. */
static void step_with(struct linear *l, const struct fork *f, uint32_t item, struct want want)
{
	for (uint32_t i = l->at.base; i < l->at.goal_count; i++)
		if (l->goals[i].item == item)
			return;

	l->goals = with_room(l->goals, sizeof l->goals[0], l->at.goal_count, &l->goal_room);
	l->goals[l->at.goal_count++] = (struct goal){.item = item, .want = want};
	fork_at_goal(l, f);
}

/* Tries the goals from a key that was emptied without an operation. */
static void step_from_empty(struct linear *l, const struct fork *f)
{
	l->at.state = model_absent();
	fork_at_goal(l, f);
}

/* The next item that may happen and can come now. False if the present way of F has passed them all. */
static bool next_candidate(const struct linear *l, struct fork *f, uint32_t *ret)
{
	while (l->must + f->next < l->count) {
		*ret = l->must + f->next++;
		if (may_come(l, *ret, f->horizon))
			return true;
	}
	return false;
}

/* Each function try_X takes the next step of its way from F. It returns false, and changes no position, if there is none. */

static bool try_expiry(struct linear *l, struct fork *f)
{
	if (f->next++ > 0 || l->at.state.life == MODEL_NOBODY ||
	    !life_is_over(l, &l->h->ops[l->at.state.life], f->horizon))
		return false;

	step_from_empty(l, f);
	return true;
}

static bool try_delete(struct linear *l, struct fork *f)
{
	for (uint32_t i; next_candidate(l, f, &i);) {
		const struct history_op *op = l->ops[i];
		if (op->kind != HISTORY_DELETE)
			continue;

		/* Deletes without a condition are alike: the oldest serves best. */
		if (!history_is_conditional(op) && f->plain)
			continue;

		f->plain |= !history_is_conditional(op);
		step_with(l, f, i, want_of(l, op));
		return true;
	}
	return false;
}

static bool value_was_read(const struct linear *l, const struct history_op *put)
{
	uint64_t unused;
	if (!stamp_is_none(put->version) && model_content_of(&l->model, put->version, &unused) &&
	    put->outcome != HISTORY_DONE)
		return true;
	for (uint32_t i = 0; i < l->must; i++)
		if ((l->ops[i]->kind == HISTORY_GET && l->ops[i]->value == put->value) ||
		    (l->ops[i]->has_found && l->ops[i]->found == put->value))
			return true;
	return false;
}

static bool try_unread(struct linear *l, struct fork *f)
{
	for (uint32_t i; !f->plain && next_candidate(l, f, &i);) {
		const struct history_op *op = l->ops[i];
		if (!op->ttl_ms || !life_is_over(l, op, f->horizon))
			continue;
		if (op->kind == HISTORY_PUT && value_was_read(l, op))
			continue;

		mark_done(l, i);
		step_from_empty(l, f);
		return true;
	}
	return false;
}

/* Place of the topmost goal among the additions, one behind it; 0 if it is none. */
static uint32_t adds_from(const struct linear *l)
{
	if (l->at.goal_count - l->at.base < 2 || l->goals[l->at.goal_count - 1].item < l->must)
		return 0;
	uint32_t top = l->goals[l->at.goal_count - 1].item;
	for (uint32_t i = 0; i < l->add_count; i++)
		if (l->adds[i] == top)
			return i + 1;
	return 0;
}

/* Additions are tried in one order only, since all orders lead to the same; of equal ones the oldest. */
static bool try_addition(struct linear *l, struct fork *f)
{
	int64_t lowest = 0;
	bool is_number = content_is_number(l->at.state.content, &lowest);
	if (!is_number && !l->may_empty)
		return false;
	if (l->may_empty)
		lowest = is_number ? MIN(lowest, 0) : 0;

	for (f->next = MAX(f->next, adds_from(l)); f->next < l->add_count;) {
		uint32_t i = l->adds[f->next++];
		const struct history_op *op = l->ops[i];
		if (op->delta == 0 || op->delta == f->tried || !may_come(l, i, f->horizon))
			continue;
		if (l->adds_grow && f->number - op->delta < lowest)
			return false;

		f->tried = op->delta;
		step_with(l, f, i, want_number(f->number - op->delta));
		return true;
	}
	return false;
}

/* Whether the two topmost goals are expires in doubt. A third one before them would change nothing that they depend on. */
static bool is_below_expire(const struct linear *l)
{
	uint32_t count = 0;
	for (uint32_t i = l->at.goal_count; i > l->at.base && l->goals[i - 1].item >= l->must; i--, count++)
		if (l->ops[l->goals[i - 1].item]->kind != HISTORY_EXPIRE)
			break;
	return count >= 2;
}

/* Ways to a content that one put left, or one append the last part of, and to another version or time to live of it. */
static bool try_content(struct linear *l, struct fork *f)
{
	uint64_t content = l->goals[l->at.goal_count - 1].want.content;
	const struct history_link *link = history_link_of(l->h, content);
	for (uint32_t i; next_candidate(l, f, &i);) {
		const struct history_op *op = l->ops[i];
		if (op->kind == HISTORY_PUT && op->value == content)
			step_with(l, f, i, want_of(l, op));
		else if (op->kind == HISTORY_EXPIRE && !is_below_expire(l))
			step_with(l, f, i, want_content(content));
		else if (op->kind == HISTORY_APPEND && link && op->value == link->piece)
			step_with(l, f, i, want_content(link->base));
		else if (op->kind == HISTORY_APPEND && op->value == content)
			step_with(l, f, i, want_content(CONTENT_NONE));
		else
			continue;
		return true;
	}
	return false;
}

static bool try_anything(struct linear *l, struct fork *f)
{
	uint32_t i;
	if (!next_candidate(l, f, &i))
		return false;

	step_with(l, f, i, want_of(l, l->ops[i]));
	return true;
}

/* --- the search --- */

/* Takes what fits and changes nothing: whatever can follow now can follow after it. */
static bool linear_observe(struct linear *l)
{
	const struct history_op *horizon = linear_horizon(l);
	for (uint32_t i = l->at.first_open; horizon && i < l->must && l->ops[i]->invoke < horizon->complete; i++) {
		if (is_done(l, i) || model_is_change(l->ops[i]) || !model_holds(&l->model, l->ops[i], &l->at.state))
			continue;
		mark_done(l, i);
		l->at.done++;
		return true;
	}
	return false;
}

/* The sum that an operation shows before it does anything. */
static bool sum_shown(const struct history_op *op, int64_t *ret)
{
	if (op->kind == HISTORY_ADD && op->outcome == HISTORY_DONE && op->has_result) {
		*ret = op->result - op->delta;
		return true;
	}
	if (op->kind != HISTORY_GET)
		return false;
	return content_is_number(op->outcome == HISTORY_DONE ? op->value : CONTENT_NONE, ret);
}

/* Where sums only grow, what shows the least comes first: the least sum that is still to be shown. */
static int64_t least_shown(const struct linear *l)
{
	int64_t least = INT64_MAX, sum;
	for (uint32_t i = l->at.first_open; i < l->must; i++)
		if (!is_done(l, i) && sum_shown(l->ops[i], &sum))
			least = MIN(least, sum);
	return least;
}

static bool comes_too_early(const struct linear *l, const struct history_op *op, int64_t least)
{
	int64_t sum;
	return l->only_grows && sum_shown(op, &sum) && sum > least;
}

/* No goal is open, so the next operation is to be chosen. */
static void fork_at_operation(struct linear *l)
{
	while (linear_observe(l))
		;

	const struct history_op *horizon = linear_horizon(l);
	if (!horizon) {
		l->found = true;
		return;
	}

	if (l->at.done >= l->deepest) {
		l->deepest = l->at.done;
		l->stuck = horizon->index;
	}

	int64_t least = l->only_grows ? least_shown(l) : 0;
	add_fork(l, (struct fork){.horizon = horizon, .ways = way_bit(WAY_OPERATION), .least = least});
}

static bool try_operation(struct linear *l, struct fork *f)
{
	for (uint32_t i = l->at.first_open + f->next; i < l->must && l->ops[i]->invoke < f->horizon->complete;
	     i++) {
		f->next++;
		if (is_done(l, i) || comes_too_early(l, l->ops[i], f->least))
			continue;

		step_with(l, f, i, want_of(l, l->ops[i]));
		return true;
	}
	return false;
}

/* Does all goals from the topmost down, if each fits what those above it leave. */
static bool try_goals(struct linear *l, struct fork *f)
{
	if (f->next++ > 0)
		return false;

	uint32_t left = l->at.goal_count;
	while (left > l->at.base && model_holds(&l->model, l->ops[l->goals[left - 1].item], &l->at.state)) {
		uint32_t item = l->goals[--left].item;
		l->at.state = model_apply(l->ops[item], l->at.state);
		mark_done(l, item);
	}

	if (left == l->at.base && linear_is_new(l)) {
		l->at.done++;
		l->at.base = l->at.goal_count;
		fork_at_operation(l);
	}
	return true;
}

static bool (*const tries[])(struct linear *l, struct fork *f) = {
	[WAY_OPERATION] = try_operation, [WAY_GOALS] = try_goals,       [WAY_CONTENT] = try_content,
	[WAY_EXPIRY] = try_expiry,       [WAY_DELETE] = try_delete,     [WAY_UNREAD] = try_unread,
	[WAY_ADDITION] = try_addition,   [WAY_ANYTHING] = try_anything,
};

/* Goes on from the newest fork, or leaves it. That adds at most one fork. */
static void linear_step(struct linear *l)
{
	l->forks = with_room(l->forks, sizeof l->forks[0], l->fork_count, &l->fork_room);
	struct fork *f = &l->forks[l->fork_count - 1];
	return_to(l, &f->at);

	while (f->ways != 0) {
		enum way way = (enum way)__builtin_ctz(f->ways);
		if (tries[way](l, f))
			return;
		f->ways &= ~way_bit(way);
		f->next = 0;
	}
	l->fork_count--;
}

static enum linear_answer linear_search(struct linear *l)
{
	l->forks = with_room(l->forks, sizeof l->forks[0], l->fork_count, &l->fork_room);
	fork_at_operation(l);
	while (l->fork_count > 0 && !l->found && !l->gave_up)
		linear_step(l);

	if (l->found)
		return LINEAR_YES;
	return l->gave_up || l->limited ? LINEAR_UNDECIDED : LINEAR_NO;
}

enum linear_answer check_linear_key(const struct history *h, uint32_t key, uint32_t *ret_stuck)
{
	struct linear l;
	linear_init(&l, h, key);
	enum linear_answer answer = linear_search(&l);
	if (answer == LINEAR_NO && ret_stuck)
		*ret_stuck = l.stuck;
	linear_release(&l);
	return answer;
}

bool check_linear(const struct history *h, struct verdict *v, uint32_t *ret_undecided)
{
	uint32_t undecided = 0;
	for (uint32_t key = 0; key < h->key_count; key++) {
		uint32_t stuck = 0;
		enum linear_answer answer = check_linear_key(h, key, &stuck);
		if (answer == LINEAR_NO)
			verdict_fail(
				v, "linear", key,
				"not linearizable: no order of the operations explains the responses; stuck at #%u",
				stuck);
		undecided += answer == LINEAR_UNDECIDED;
	}
	*ret_undecided = undecided;
	return !v->violated;
}

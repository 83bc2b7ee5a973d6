/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/turn.h"

#include "replication/op/op.h"
#include "replication/op/paxos/retry_response.h"
#include "replication/peers/detector.h"

static uint64_t turn_hash(uint32_t bucket, struct slice key) { return hash64_seeded(key, bucket); }

/** A transaction uses its promise when it has waited for its locks, which takes longer between distant nodes. */
static usec_t promise_age_us(const struct node_core *core)
{
	return PROMISE_AGE_US + PROMISE_AGE_TRIPS * core->detector->farthest_us;
}

void turns_init(struct turns *t)
{
	*t = (struct turns){0};
	ilist_init(&t->idle);
	ilist_init(&t->ready);
	doubts_init(&t->doubts);
}

static struct turn *turn_find(const struct turns *t, uint32_t bucket, struct slice key)
{
	struct hmap_node *node = hmap_first_same(&t->map, turn_hash(bucket, key));
	for (; node; node = hmap_next_same(node)) {
		struct turn *turn = container_of(node, struct turn, node);
		if (turn->bucket == bucket && slice_equal(blob_slice(turn->key), key))
			return turn;
	}
	return NULL;
}

static struct turn *turn_new(struct turns *t, const struct op *op)
{
	struct turn *turn = xcalloc(1, sizeof *turn);
	turn->bucket = op->bucket;
	turn->key = blob_ref(op->key);
	ilist_init(&turn->waiting);
	hmap_add(&t->map, &turn->node, turn_hash(op->bucket, blob_slice(op->key)));
	return turn;
}

static size_t base_size(const struct turn *turn)
{
	return turn->base.rec.value.size + turn->base.rec.lin_count * sizeof *turn->base.lin;
}

static void drop_base(struct turns *t, struct turn *turn)
{
	KV_ASSERT(t->bytes >= base_size(turn));
	t->bytes -= base_size(turn);
	record_copy_release(&turn->base);
	turn->next = VERSION_NONE;
}

static void turn_free(struct turns *t, struct turn *turn)
{
	KV_ASSERT(!turn->running);
	KV_ASSERT(ilist_is_empty(&turn->waiting));
	ilist_remove(&turn->idle_link);
	t->idle_count--;
	hmap_remove(&t->map, &turn->node);
	drop_base(t, turn);
	blob_unref(turn->key);
	free(turn);
}

void turns_release(struct turns *t)
{
	struct ilink *link;
	while ((link = ilist_first(&t->idle)))
		turn_free(t, container_of(link, struct turn, idle_link));
	hmap_release(&t->map);
	doubts_release(&t->doubts);
	retry_responses_sweep(&t->responses, USEC_NEVER);
}

bool turn_take(struct node_core *core, struct op *op)
{
	struct turns *t = core->turns;
	KV_ASSERT(!op->paxos.turn);
	struct turn *turn = turn_find(t, op->bucket, blob_slice(op->key));
	if (!turn)
		turn = turn_new(t, op);
	op->paxos.turn = turn;
	if (turn->running) {
		ilist_push_back(&turn->waiting, &op->paxos.turn_link);
		return false;
	}
	if (ilink_is_linked(&turn->idle_link)) {
		ilist_remove(&turn->idle_link);
		t->idle_count--;
		turn->hot = core->now.mono_us < turn->used_us + PROMISE_AGE_US;
	}
	turn->running = op;
	return true;
}

void turn_leave(struct node_core *core, struct op *op)
{
	struct turns *t = core->turns;
	struct turn *turn = op->paxos.turn;
	if (!turn)
		return;
	op->paxos.turn = NULL;
	if (ilink_is_linked(&op->paxos.turn_link))
		ilist_remove(&op->paxos.turn_link);
	if (turn->running != op)
		return;
	doubt_draft_release(&turn->draft);
	turn->running = NULL;
	turn->used_us = core->now.mono_us;
	struct ilink *link = ilist_pop_front(&turn->waiting);
	if (link) {
		turn->running = container_of(link, struct op, paxos.turn_link);
		turn->hot = true;
		ilist_push_back(&t->ready, link);
		return;
	}
	ilist_push_back(&t->idle, &turn->idle_link);
	t->idle_count++;
}

static struct op *waiting_at(struct ilink *link)
{
	return link ? container_of(link, struct op, paxos.turn_link) : NULL;
}

struct op *turn_first_waiting(const struct op *leader)
{
	return waiting_at(ilist_first(&leader->paxos.turn->waiting));
}

struct op *turn_next_waiting(const struct op *op)
{
	return waiting_at(ilist_next(&op->paxos.turn->waiting, &op->paxos.turn_link));
}

void turns_run(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_pop_front(&core->turns->ready)))
		op_update_run(core, container_of(link, struct op, paxos.turn_link));
}

bool turn_wants_promise(const struct op *op)
{
	const struct turn *turn = op->paxos.turn;
	return turn && (turn->hot || !ilist_is_empty(&turn->waiting));
}

bool turn_plan(struct node_core *core, struct op *op, const struct record *rec, struct blob *value_in)
{
	struct turn *turn = op->paxos.turn;
	KV_ASSERT(turn && turn->running == op);
	drop_base(core->turns, turn);
	if (rec->value.size > PROMISES_SIZE_MAX / 4 || !record_copy_set(&turn->base, rec, value_in))
		return false;
	core->turns->bytes += base_size(turn);
	return true;
}

void turn_keep(struct op *op, struct version next)
{
	struct turn *turn = op->paxos.turn;
	KV_ASSERT(turn && turn->running == op);
	KV_ASSERT(version_less(turn->base.rec.ver, next));
	turn->next = next;
	turn->config_epoch = op->row.config_epoch;
}

bool turn_is_recent(const struct node_core *core, const struct op *op, hlc_t hlc)
{
	/* HLC becomes the origin, and t0 may be missing or lag. A transaction sets this limit itself, in `after` of its locks. */
	hlc_t began = hlc_from_wall_us(core->now.wall_us - (core->now.mono_us - op->started_us));
	if (op->opcode != OP_REWRITE && hlc + hlc_from_ms(CACHED_WINDOW_MS) <= began && !MUTANT(oldballot))
		return false;
	/* A retry elsewhere looks for attempts above t0, and that much below it. */
	if (hlc + hlc_from_ms(CACHED_WINDOW_MS) <= op->t0)
		return false;
	/* The write has to end up above the client's eventual writes, which may not have reached a quorum yet. */
	return hlc > op->after || MUTANT(aheadlow);
}

bool turn_use(const struct node_core *core, struct op *op, struct version *ret_ballot,
	      const struct record **ret_base)
{
	struct turn *turn = op->paxos.turn;
	KV_ASSERT(turn && turn->running == op);
	struct version next = turn->next;
	turn->next = VERSION_NONE;
	if (version_is_none(next) || turn->config_epoch != op->row.config_epoch)
		return false;
	if (core->now.mono_us >= turn->used_us + promise_age_us(core))
		return false;
	if (op->retry || !turn_is_recent(core, op, next.hlc))
		return false;
	*ret_ballot = next;
	*ret_base = &turn->base.rec;
	return true;
}

void turn_note_contention(const struct node_core *core, struct op *op)
{
	if (op->paxos.turn)
		op->paxos.turn->contended_us = core->now.mono_us + CONTENTION_US;
}

struct op *turn_running(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct turn *turn = turn_find(core->turns, bucket, key);

	/* One whose turn has only just come is about to run. */
	return turn && turn->running && !ilink_is_linked(&turn->running->paxos.turn_link) ? turn->running : NULL;
}

bool turn_is_taken(const struct node_core *core, const struct op *op)
{
	const struct turn *turn = turn_find(core->turns, op->bucket, blob_slice(op->key));
	return turn && turn->running;
}

bool turn_is_busy(const struct node_core *core, const struct op *op)
{
	const struct turn *turn = turn_find(core->turns, op->bucket, blob_slice(op->key));
	return turn && (turn->running || core->now.mono_us < turn->contended_us);
}

bool turn_is_shared(const struct op *other, const struct op *op)
{
	const struct turn *turn = other->paxos.turn;
	return turn && turn->bucket == op->bucket && slice_equal(blob_slice(turn->key), blob_slice(op->key));
}

static struct turn *turn_find_or_add(struct node_core *core, const struct op *op)
{
	struct turns *t = core->turns;
	struct turn *turn = turn_find(t, op->bucket, blob_slice(op->key));
	if (!turn) {
		turn = turn_new(t, op);
		turn->used_us = core->now.mono_us;
		ilist_push_back(&t->idle, &turn->idle_link);
		t->idle_count++;
	}
	return turn;
}

void turn_note_collision(struct node_core *core, const struct op *op)
{
	turn_find_or_add(core, op)->contended_us = core->now.mono_us + CONTENTION_US;
}

void turn_hold_reads(struct node_core *core, const struct op *op, usec_t us)
{
	turn_find_or_add(core, op)->reads_wait_us = core->now.mono_us + us;
}

bool turn_holds_reads(const struct node_core *core, const struct op *op)
{
	const struct turn *turn = turn_find(core->turns, op->bucket, blob_slice(op->key));
	return turn && core->now.mono_us < turn->reads_wait_us;
}

bool turn_is_contended(struct node_core *core, const struct op *op)
{
	struct turns *t = core->turns;
	struct turn *turn = turn_find(t, op->bucket, blob_slice(op->key));
	if (!turn || core->now.mono_us >= turn->contended_us)
		return false;
	if (!turn->running) {
		turn->next = VERSION_NONE; /* the other node's ballot takes it back */
		turn->used_us = core->now.mono_us;
		ilist_remove(&turn->idle_link);
		ilist_push_back(&t->idle, &turn->idle_link);
	}
	return true;
}

void turn_end_contention(struct node_core *core, const struct op *op)
{
	struct turn *turn = turn_find(core->turns, op->bucket, blob_slice(op->key));
	if (turn)
		turn->contended_us = 0;
}

void turns_sweep(struct node_core *core)
{
	struct turns *t = core->turns;
	struct ilink *link;
	while ((link = ilist_first(&t->idle))) {
		struct turn *turn = container_of(link, struct turn, idle_link);
		bool fits = t->idle_count <= PROMISES_MAX && t->bytes <= PROMISES_SIZE_MAX;
		if (fits && core->now.mono_us < turn->used_us + promise_age_us(core))
			break;
		turn_free(t, turn);
	}
	doubts_sweep(&t->doubts, core->now.mono_us);
	retry_responses_sweep(&t->responses, core->now.mono_us);
}

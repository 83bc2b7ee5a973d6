/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/op_offer.h"

#include "base/mutant.h"
#include "replication/peers/detector.h"
#include "replication/replica/offer.h"
#include "replication/replica/replica.h"

enum {
	MISSES_MAX = 8,    /* in a row, after which a partition's requests stop waiting */
	RETRY_ONE_IN = 16, /* of them wait even then, to notice that offers work again */
	PHASE_SHARE = 2,   /* a wait takes at most this part of its phase */
};

/** A request that waits for this node's record. */
struct offer_wait {
	struct op *op;
	struct inspection inspection;
	struct core_timer timer;
	struct parked *request; /* owned */
	uint32_t to;            /* bits */
};

void op_offer_cancel(struct node_core *core, struct op *op)
{
	struct offer_wait *wait = TAKE_PTR(op->offer.wait);
	KV_ASSERT(wait && wait->op == op);
	replica_inspect_cancel(&wait->inspection);
	timer_cancel(core, &wait->timer);
	parked_free(wait->request);
	free(wait);
}

/** Takes M over. */
static void send_to(struct node_core *core, struct op *op, uint32_t bits, struct msg *m)
{
	while (bits != 0) {
		uint32_t position = (uint32_t)__builtin_ctz(bits);
		bits &= ~(1u << position);
		op_send(core, op, position, bits != 0 ? actions_copy(core->out, m, sizeof *m) : m);
	}
}

/** The request that has waited, in the actions' memory. */
static struct msg *copy_request(struct node_core *core, const struct offer_wait *wait)
{
	struct msg *m = actions_copy(core->out, &wait->request->msg, sizeof *m);
	struct msg_replica *r = &m->replica;
	r->key = actions_copy_slice(core->out, r->key);
	if (r->attempt_count > 0)
		r->attempts = actions_copy(core->out, r->attempts, r->attempt_count * sizeof r->attempts[0]);
	if (!opcode_has(m->opcode, HAS_RECORD))
		return m;

	actions_copy_history(core->out, &r->record);
	if (m->value_in)
		actions_hold(core->out, m->value_in);
	else
		r->record.value = actions_copy_slice(core->out, r->record.value);
	return m;
}

static void end_wait(struct node_core *core, struct offer_wait *wait, bool is_loaded)
{
	struct op *op = wait->op;
	struct msg *m = copy_request(core, wait);
	KV_ASSERT(m->id == op->id);
	op->offer.awaited = is_loaded && offer_make(core, op->leaf, &m->replica) == OFFER_MADE;
	send_to(core, op, wait->to, m);
	op_offer_cancel(core, op);

	/* The replicas' time begins only now. */
	if (!MUTANT(offerclock))
		op->phase_us = core->now.mono_us;
	if (op->offer.hedges && !op->answered)
		op_plan_hedge(core, op, /* extra_us= */ 0);
}

static void on_loaded(struct node_core *core, struct inspection *inspection, const struct disk_key *key,
		      const struct record *rec)
{
	end_wait(core, container_of(inspection, struct offer_wait, inspection), /* is_loaded= */ true);
}

static void on_overdue(struct node_core *core, struct core_timer *timer)
{
	COVER(offer_overdue);
	one_read_note_overdue(core);
	end_wait(core, container_of(timer, struct offer_wait, timer), /* is_loaded= */ false);
}

/** False when out of memory. */
static bool begin_wait(struct node_core *core, struct op *op, uint32_t to, const struct msg *m)
{
	KV_ASSERT(!op->offer.wait && m->id == op->id);
	struct parked *request = parked_new(core->self, core->now.mono_us, m);
	if (!request)
		return false;

	struct offer_wait *wait = xmalloc(sizeof *wait);
	*wait = (struct offer_wait){.op = op, .inspection.done = on_loaded, .request = request, .to = to};
	op->offer.wait = wait;
	op->asked |= to;

	usec_t now_us = core->now.mono_us, phase_left_us = MAX(timer_due_us(&op->timer), now_us) - now_us;
	if (!MUTANT(offerwaits))
		timer_set(core, &wait->timer, now_us + MIN(one_read_patience_us(core), phase_left_us / PHASE_SHARE),
			  on_overdue);

	const struct disk_key key = {.table = DISK_DATA,
				     .partition = op->partition,
				     .leaf = op->leaf,
				     .bucket = op->bucket,
				     .key = m->replica.key};
	replica_inspect_early(core, &key, &wait->inspection);
	return true;
}

static bool is_worth_waiting(struct node_core *core, const struct op *op, uint32_t own_bit)
{
	/* A later round, a hedge or a repeat is late already. */
	if (op->rounds > 1 || (op->asked & ~own_bit) != 0)
		return false;

	if (!replica_may_inspect(core, op->partition))
		return false;

	if (one_read_is_slow(core, &op->row) && !MUTANT(offerwaits))
		return false;

	/* The replicas lack digests, or the leaf of a busy hash tag is never at rest. They would read after this node, not beside it. */
	if (core->op_offers->misses[op->partition] == MISSES_MAX)
		return rng_below(&core->rng, RETRY_ONE_IN) == 0;

	return true;
}

static bool could_use_offer(const struct op *op, const struct msg_replica *r)
{
	/* Repairs are about replicas that differ, and the feed reads what was just written. */
	if (op_is_internal(op) || op->read.for_feed)
		return false;

	/* A splice needs the value that it replaces. */
	return msg_splice_size(r->splice) == 0;
}

uint32_t op_offer_send(struct node_core *core, struct op *op, uint32_t bits, const struct msg *m)
{
	KV_ASSERT(bits != 0 && !m->replica.want_value);
	uint32_t first = (uint32_t)__builtin_ctz(bits);
	bool only_own = bits == 1u << first && op->row.nodes[first] == core->self;
	if (only_own || !could_use_offer(op, &m->replica))
		return 0;

	if (offer_is_needless(core, m) && !BUGGIFY(core, offer_needless))
		return 0;

	int own = row_position(&op->row, core->self);
	if (own < 0)
		return 0;

	uint32_t own_bit = 1u << own, to = bits & op_everyone(op) & ~own_bit & ~op->quorum.no;
	if (to == 0 || !one_read_is_shared(core, &op->row, to))
		return 0;

	struct msg *copy = actions_copy(core->out, m, sizeof *m);
	enum offer_outcome outcome = offer_make(core, op->leaf, &copy->replica);
	op->offer.possible |= outcome != OFFER_NONE;

	bool waits =
		outcome == OFFER_NEEDS_READ && is_worth_waiting(core, op, own_bit) && begin_wait(core, op, to, m);
	if (!waits)
		send_to(core, op, to, copy);
	return to;
}

void op_offer_answered(struct node_core *core, const struct op *op, const struct msg_replica_reply *answer)
{
	uint8_t *misses = &core->op_offers->misses[op->partition];
	if (!answer->offer_missed)
		*misses = 0;
	else if (*misses < MISSES_MAX)
		++*misses;
}

usec_t op_offer_patience_us(const struct node_core *core, const struct op *op)
{
	return one_read_is_slow(core, &op->row) ? 0 : one_read_patience_us(core);
}

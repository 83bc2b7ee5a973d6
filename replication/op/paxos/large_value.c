/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/large_value.h"

#include "replication/core/actions.h"
#include "replication/model/splice.h"
#include "replication/op/paxos/op_rewrite.h"
#include "replication/replica/replica.h"

#define SLOW_VALUE_SIZE    (1u << 20)         /* a ballot on a smaller value fits well into the usual time-outs */
#define SLOW_VALUE_BALLOTS 2u                 /* that a write waits for: the running one and its own */
#define SLOW_VALUE_MAX_US  (5 * USEC_PER_SEC) /* leaves its sender time for a retry */

/** 0 if it is not in memory. A value that is not durable yet counts too. */
static uint32_t own_value_size(struct node_core *core, const struct op *op)
{
	const struct slot *slot = slots_find(core->slots, op->bucket, blob_slice(op->key));
	if (slot)
		return slot->key_state.rec.value_size;

	struct record rec;
	return replica_recall(core, op->bucket, blob_slice(op->key), /* want_value= */ false, &rec) ? rec.value_size
												    : 0;
}

usec_t large_value_extra_us(struct node_core *core, const struct op *op)
{
	if (!write_needs_value(&op->write))
		return 0;

	uint32_t size = own_value_size(core, op);
	if (size < SLOW_VALUE_SIZE)
		return 0;

	return MIN(USEC_PER_SEC * SLOW_VALUE_BALLOTS * size / TXN_BYTES_PER_SEC, SLOW_VALUE_MAX_US);
}

/** The size from which a value of OP is large, or 0. A write pays a ballot for an outdated own replica more often than a lock does. */
static uint32_t large_size(struct node_core *core, const struct op *op)
{
	bool changes_part = op->opcode != OP_GET && !op->any.lands && write_needs_value(&op->write);
	if (op->opcode != OP_REWRITE && !changes_part)
		return 0;
	return BUGGIFY(core, splice_small) ? 1 : op->opcode == OP_REWRITE ? SPLICE_SIZE_MIN : SPLICE_WRITE_MIN;
}

void large_value_ask(struct node_core *core, struct op *op, uint32_t to, struct msg *prepare)
{
	int own = row_position(&op->row, core->self);
	uint32_t size = own >= 0 && !op->paxos.values_wanted ? large_size(core, op) : 0;
	op->paxos.values_own = size > 0;
	uint32_t first = op->paxos.values_own ? 1u << own : 0;
	prepare->replica.want_value |= op->opcode == OP_REWRITE;

	/* Not even the own replica reads a value that a lock is going to decline. */
	if (op->opcode == OP_REWRITE && !op->paxos.values_wanted)
		prepare->replica.value_max = op_rewrite_command(op).value_max;
	op_send_all(core, op, to & first, prepare);

	if (size > 0)
		prepare->replica.value_max = size;
	op_send_all(core, op, to & ~first, prepare);
}

bool large_value_is_awaited(const struct node_core *core, struct op *op, const struct record *m)
{
	bool awaits = op->paxos.values_own && !m->has_value && !m->tombstone && m->value_size > 0 &&
		      !quorum_has(&op->quorum, (uint32_t)row_position(&op->row, core->self));
	op->paxos.values_wanted |= awaits; /* if it does not come */
	return COVER_IF(awaits, rewrite_awaits_value);
}

struct msg_splice large_value_splice(struct node_core *core, const struct op *op, const struct record *base,
				     const struct record *next)
{
	uint32_t size = large_size(core, op);
	if (size == 0)
		return (struct msg_splice){0};
	return op->opcode == OP_REWRITE ? splice_find(base, next, size) : splice_find_ends(base, next, size);
}

static void release_whole(struct node_core *core, struct op *op)
{
	core->op_bytes -= op->paxos.whole.rec.value.size;
	record_copy_release(&op->paxos.whole);
}

bool large_value_keep_whole(struct node_core *core, struct op *op, const struct msg *accept)
{
	struct paxos_state *p = &op->paxos;
	release_whole(core, op);
	if (!record_copy_set(&p->whole, &accept->replica.record, accept->value_in))
		return false;

	core->op_bytes += p->whole.rec.value.size;
	p->adopts = accept->replica.adopts;
	return true;
}

struct msg *large_value_whole_accept(struct node_core *core, struct op *op)
{
	KV_ASSERT(version_equal(op->paxos.whole.rec.ver, op->paxos.ballot));
	struct msg *m = op_message(core, op, OP_ACCEPT);
	struct record *r = &m->replica.record;
	*r = op->paxos.whole.rec;
	actions_copy_history(core->out, r);
	m->replica.next = op->paxos.next;
	m->replica.no_sync = op->opcode == OP_REWRITE && op->no_sync;
	m->replica.adopts = op->paxos.adopts;
	core_lend_value(core, m, op->paxos.whole.value);
	return m;
}

void large_value_send(struct node_core *core, struct op *op, uint32_t to, struct msg *accept,
		      struct msg_splice splice)
{
	struct paxos_state *p = &op->paxos;
	p->spliced = 0;
	for (uint32_t i = 0; msg_splice_size(splice) > 0 && i < op->row.count; i++) {
		bool differs = op->noted & 1u << i && !version_equal(op->replies[i].ver, splice.base);
		p->spliced |= op->row.nodes[i] == core->self || differs ? 0 : to & 1u << i;
	}
	if (p->spliced && !large_value_keep_whole(core, op, accept))
		p->spliced = 0;
	op_send_all(core, op, to & ~p->spliced, accept);
	if (p->spliced) {
		splice_cut(&accept->replica, splice);
		op_send_all(core, op, p->spliced, accept);
	}
}

void large_value_send_whole(struct node_core *core, struct op *op, uint32_t position)
{
	if (!(op->paxos.spliced & 1u << position))
		return;
	COVER(splice_sent_whole);
	KV_ASSERT(op->phase == PHASE_ACCEPTING);
	op->paxos.spliced &= ~(1u << position);
	op_send(core, op, position, large_value_whole_accept(core, op));
}

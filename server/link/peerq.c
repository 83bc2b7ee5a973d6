/* SPDX-License-Identifier: Apache-2.0 */
#include "server/link/peerq.h"

#include "proto/opcode.h"

/* Less is not worth a write to the counter that all shards share: it is usually sent in the same round. */
enum { UNCOUNTED_MAX = 64 << 10 };

static void settle(struct peerq *q) { budget_settle(q->budget, BUDGET_LINKS, &q->taken, q->size); }

void peerq_clear(struct peerq *q)
{
	outq_release(&q->next);
	for (int i = 0; i < PEERQ_PRIORITIES; i++)
		outq_release(&q->held[i]);
	q->size = 0;
	settle(q);
}

static enum peerq_priority priority_of(const struct msg *m)
{
	/* They may be as large as bulk, but a client waits for them. */
	if (m->opcode == OP_LOCK || m->opcode == OP_APPLY)
		return m->reply && m->result.value.size <= PEERQ_SHORT_VALUE ? PEERQ_URGENT : PEERQ_NORMAL;
	if (opcode_has(m->opcode, HAS_BULK) || (m->opcode == OP_PUSH && !m->reply && m->replica.hinted))
		return PEERQ_BULK;
	if (opcode_body(m->opcode, m->reply) == BODY_CHANNEL)
		return PEERQ_NORMAL; /* all alike, because they must stay in order */
	bool replica = opcode_is_replica(m->opcode);
	if (!replica && !opcode_has(m->opcode, IS_OPERATION) && !opcode_has(m->opcode, HAS_PAGE))
		return PEERQ_URGENT;
	if (!m->reply || opcode_has(m->opcode, HAS_PAGE))
		return PEERQ_NORMAL;
	size_t size = replica ? m->answer.record.value.size : m->result.value.size;
	return size <= PEERQ_SHORT_VALUE ? PEERQ_URGENT : PEERQ_NORMAL;
}

static bool is_full(const struct peerq *q, enum peerq_priority priority)
{
	if (priority == PEERQ_URGENT)
		return q->held[PEERQ_URGENT].size >= PEERQ_URGENT_MAX;
	return q->size >= PEERQ_SIZE_MAX ||
	       (q->size >= PEERQ_SIZE_FAIR &&
		!budget_use_is_within(q->budget, BUDGET_LINKS, /* size= */ 1, PEERQ_SHARE));
}

enum kv_status peerq_add(struct peerq *q, const struct msg *m)
{
	struct outq *to = &q->next;
	if (q->size >= PEERQ_SLICE_SIZE || q->size > q->next.size) {
		enum peerq_priority priority = priority_of(m);
		if (is_full(q, priority))
			return KV_OVERLOADED;
		to = &q->held[priority];
	}
	size_t added;
	enum kv_status status = outq_message(to, m, &added);
	q->size += added;
	if (q->size > q->taken + UNCOUNTED_MAX)
		settle(q);
	return status;
}

void peerq_move(struct peerq *q, struct peerq *from)
{
	KV_ASSERT(q->budget == from->budget);
	outq_move(&q->next, &from->next);
	for (int i = 0; i < PEERQ_PRIORITIES; i++)
		outq_move(&q->held[i], &from->held[i]);
	q->size += from->size;
	q->taken += from->taken;
	from->size = from->taken = 0;
}

static void commit_slice(struct peerq *q)
{
	KV_ASSERT(q->next.size == 0);
	outq_move(&q->next, &q->held[PEERQ_URGENT]);
	if (q->held[PEERQ_NORMAL].size == 0)
		q->owed = 0;
	if (q->owed == 0 && q->held[PEERQ_BULK].size > 0) {
		q->owed = PEERQ_NORMAL_SHARE * outq_move_some(&q->next, &q->held[PEERQ_BULK], PEERQ_SLICE_SIZE);
		return;
	}
	size_t moved = outq_move_some(&q->next, &q->held[PEERQ_NORMAL], PEERQ_SLICE_SIZE);
	q->owed -= MIN(q->owed, moved);
}

enum transport_result peerq_write(struct peerq *q, struct transport *t, size_t *ret_sent)
{
	enum transport_result result = TRANSPORT_OK;
	*ret_sent = 0;
	while (q->size > 0 && result == TRANSPORT_OK) {
		if (q->next.size == 0)
			commit_slice(q);
		size_t sent;
		result = outq_write(&q->next, t, &sent);
		q->size -= sent;
		*ret_sent += sent;
	}
	settle(q);
	return result;
}

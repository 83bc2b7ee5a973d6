/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/answer.h"

#include "base/fetch.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/replica/slot.h"

/** An answer that waits until a write is durable. */
struct held_reply {
	struct ilink link;
	uint64_t token;
	node_id to;
	struct served served;
	struct msg msg;
	struct blob *bytes;       /* what msg.answer.record points into */
	struct carrier *carriers; /* msg.answer's, own memory; NULL: none */
};

void answers_init(struct node_core *core)
{
	core->held_pool = POOL_INIT(sizeof(struct held_reply), ANSWER_SPARES_MAX);
}

static void held_free(struct node_core *core, struct held_reply *held)
{
	blob_unref(held->bytes);
	free(held->carriers);
	pool_give(&core->held_pool, held);
}

static struct msg *plain_msg(struct node_core *core, const struct msg *req, enum replica_answer answer)
{
	struct msg *m = core_msg(core, req->opcode, req->id, /* reply= */ true);
	m->answer.partition = req->replica.partition;
	m->answer.answer = answer;
	m->shard = req->shard;
	if (answer == ANSWER_EPOCH && core->map)
		m->answer.config_epoch = cluster_map_row(core->map, req->replica.partition).config_epoch;
	return m;
}

void answer_plain(struct node_core *core, node_id to, const struct msg *req, enum replica_answer answer)
{
	if (req->opcode != OP_UNLIST) /* which has no reply */
		core_send(core, to, plain_msg(core, req, answer));
}

void answer_no_room(struct node_core *core, node_id to, const struct msg *req)
{
	struct msg *m = plain_msg(core, req, ANSWER_BUSY);
	m->answer.no_room = true;
	core_send(core, to, m);
}

void answer_unknown_fate(struct node_core *core, node_id to, const struct msg *req, bool is_stuck)
{
	struct msg *m = plain_msg(core, req, ANSWER_LOCKED);
	m->answer.is_stuck = is_stuck;
	core_send(core, to, m);
}

void answer_no_base(struct node_core *core, node_id to, const struct msg *req)
{
	struct msg *m = plain_msg(core, req, ANSWER_BUSY);
	m->answer.no_base = true;
	core_send(core, to, m);
}

/** BYTES, if M's record points into them. An acknowledgement does not, and its record is not looked for in memory again. */
static struct blob *told_of(const struct msg *m, struct blob *bytes)
{
	const struct record *rec = &m->answer.record;
	bool points_into_them = rec->value.size > 0 || rec->lin_count > 0 || rec->life.marks.size > 0;
	return points_into_them ? bytes : NULL;
}

void answer_now(struct node_core *core, node_id to, const struct served *served, const struct msg *m,
		struct blob *bytes)
{
	struct msg *copy = actions_copy(core->out, m, sizeof *m);
	copy->answer.carriers = NULL;
	if (m->answer.carrier_count > 0)
		copy->answer.carriers = actions_copy(core->out, m->answer.carriers,
						     m->answer.carrier_count * sizeof m->answer.carriers[0]);
	core_lend_value(core, copy, told_of(m, bytes));
	served_answer(core, served, to, copy);
	core_send(core, to, copy);
}

enum { PLACE_SEARCH_MAX = 32 };

/**
 * Most answers wait for the newest write, so the place is looked for from the end. An answer that stays behind its place only
 * leaves a little later, whereas a full search would cost most when the disk is furthest behind.
 */
static void hold_in_order(struct node_core *core, struct held_reply *held)
{
	struct ilink *before = core->held.head.prev;
	for (int i = 0; i < PLACE_SEARCH_MAX && before != &core->held.head; i++) {
		if (container_of(before, struct held_reply, link)->token <= held->token)
			break;
		before = before->prev;
	}
	ilist_insert_after(before, &held->link);
}

static void answer_held(struct node_core *core, node_id to, const struct served *served, const struct msg *m,
			struct slot *slot)
{
	struct held_reply *held = pool_take(&core->held_pool);
	KV_ASSERT(held);
	*held = (struct held_reply){.token = slot->write_token, .to = to, .served = *served, .msg = *m};
	held->bytes = blob_ref(told_of(m, slot->bytes));
	if (m->answer.carrier_count > 0) {
		size_t size = m->answer.carrier_count * sizeof held->carriers[0];
		held->carriers = memcpy(xmalloc(size), m->answer.carriers, size);
	}
	held->msg.answer.carriers = held->carriers;
	hold_in_order(core, held);
	COVER(answer_held);
}

/**
 * The answer to REQ may tell of what is not durable: who sent it knows that a crash can take it back. Nothing else that a replica says
 * may be taken back, for majorities are made of it.
 */
static bool needs_no_sync(const struct node_core *core, const struct msg *req)
{
	if (MUTANT(readahead) && (req->opcode == OP_READ || req->opcode == OP_PREPARE))
		return true;
	bool may_ask = req->opcode == OP_PUSH || req->opcode == OP_READ;
	return may_ask && req->replica.no_sync && core->write_bytes < UNSYNCED_BYTES_MAX;
}

void answer_durable(struct node_core *core, node_id to, const struct served *served, const struct msg *req,
		    const struct msg *m, struct slot *slot)
{
	bool durable = slot->write_token <= core->write_done;
	if (durable || COVER_IF(needs_no_sync(core, req), answer_unsynced)) {
		answer_now(core, to, served, m, slot->bytes);
		return;
	}
	answer_held(core, to, served, m, slot);
	if (req->opcode == OP_ACCEPT && req->replica.no_sync)
		return; /* its sender is in no hurry */
	if (COVER_IF(slot->write_may_wait, answer_hurries))
		actions_add(core->out, ACT_HURRY);
	slot->write_may_wait = false;
}

void answers_let_go(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->held))) {
		struct held_reply *held = container_of(link, struct held_reply, link);
		if (held->token > core->write_done)
			break;
		fetch(link->next, sizeof *held);
		ilist_remove(link);
		answer_now(core, held->to, &held->served, &held->msg, held->bytes);
		held_free(core, held);
	}
}

void answers_release(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_pop_front(&core->held)))
		held_free(core, container_of(link, struct held_reply, link));
	pool_release(&core->held_pool);
}

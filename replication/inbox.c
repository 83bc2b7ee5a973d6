/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/inbox.h"

#include "replication/bucket/census.h"
#include "replication/bucket/quota.h"
#include "replication/catalog/archive_reports.h"
#include "replication/catalog/catalog_calls.h"
#include "replication/catalog/catalog_confirm.h"
#include "replication/catalog/catalog_copy.h"
#include "replication/catalog/catalog_spare.h"
#include "replication/cluster/form.h"
#include "replication/cluster/founding.h"
#include "replication/cluster/map_acceptor.h"
#include "replication/cluster/map_register.h"
#include "replication/cluster/membership.h"
#include "replication/cluster/move_status.h"
#include "replication/cluster/newcomer.h"
#include "replication/core/call.h"
#include "replication/core/core.h"
#include "replication/feed/feed.h"
#include "replication/gc/gc.h"
#include "replication/handoff/hint_credit.h"
#include "replication/held/held_gate.h"
#include "replication/held/landing.h"
#include "replication/held/waiting_writes.h"
#include "replication/move/leaving.h"
#include "replication/move/move.h"
#include "replication/move/move_source.h"
#include "replication/op/hints.h"
#include "replication/op/op.h"
#include "replication/op/staleness.h"
#include "replication/op/watermark.h"
#include "replication/pages/sweeper.h"
#include "replication/peers/detector.h"
#include "replication/peers/map_spread.h"
#include "replication/peers/probe.h"
#include "replication/peers/reply_clock.h"
#include "replication/range/index_cleanup.h"
#include "replication/range/listing.h"
#include "replication/repair/repair.h"
#include "replication/repair/tree_serve.h"
#include "replication/replica/losers.h"
#include "replication/replica/replica.h"
#include "replication/request.h"
#include "replication/txn/batch_serve.h"
#include "replication/txn/locks/apply_serve.h"
#include "replication/txn/locks/debt.h"
#include "replication/txn/locks/lock_serve.h"
#include "replication/txn/locks/look.h"
#include "replication/txn/pause.h"
#include "replication/txn/probe.h"

static void on_replica_answer(struct node_core *core, node_id from, const struct msg *m)
{
	if (reply_take_clocks(core, m)) {
		op_replica_answer(core, from, m);
		return;
	}
	struct msg refused = *m;
	refused.answer = (struct msg_replica_reply){.partition = m->answer.partition, .answer = ANSWER_CLOCK};
	op_replica_answer(core, from, &refused);
}

static void on_replica_request(struct node_core *core, node_id from, const struct msg *m, usec_t arrived_us)
{
	if (m->opcode == OP_PUSH && m->replica.hinted)
		hint_credit_pushed(core, &m->replica);
	replica_request(core, from, m, arrived_us);
}

static void on_heartbeat(struct node_core *core, node_id from, const struct msg *m)
{
	if (from == core->self) {
		watermark_hear_sibling(core, m);
		return;
	}

	watermark_hear(core, from, &m->heartbeat.watermark);
	if (detector_is_announcement(m)) {
		if (!m->reply)
			watermark_pass_on(core, from);
		return;
	}

	if (m->reply) {
		held_gate_note_report(core, from, m->heartbeat.holds_nothing);
		if (detector_answer(core, from, m))
			staleness_hear(core, from, m);
		return;
	}
	struct msg *reply = detector_heartbeat(core, from, m);
	if (!reply)
		return;
	reply->heartbeat.drained = leaving_is_drained(core);
	reply->heartbeat.holds_nothing = held_gate_holds_nothing(core, from);
	reply->heartbeat.stored_hlc = staleness_tell(core, from);
	reply->heartbeat.lock_age_ms = lock_table_age_ms(core);
	core_send(core, from, reply);
}

static void on_probe(struct node_core *core, node_id from, const struct msg *m)
{
	if (m->reply)
		probe_answered(core, from, m);
	else
		probe_asked(core, from, m);
}

static void on_move(struct node_core *core, node_id from, const struct msg *m)
{
	if (m->move.partition >= core->map->desc.partitions)
		return;
	if (m->opcode == OP_MOVE_REPORT)
		moves_reported(core, from, m);
	else if (m->opcode == OP_MOVE_OPEN && m->reply)
		moves_opened(core, from, m);
	else if (m->opcode == OP_MOVE_OPEN)
		move_source_opened(core, from, m);
	else if (!m->reply)
		move_source_pulled(core, from, m);
}

static void on_map_push(struct node_core *core, node_id from, const struct msg *m)
{
	if (!m->reply) {
		map_spread_pushed(core, from, m);
		return;
	}
	if (map_spread_acked(core, from, m))
		map_register_heard(core);
	form_map_acked(core, from, m);
}

static void on_vote(struct node_core *core, node_id from, const struct msg *m)
{
	if (m->reply)
		map_register_answered(core, from, m);
	else
		map_acceptor_asked(core, from, m);
}

static void on_catalog_sync(struct node_core *core, node_id from, const struct msg *m)
{
	if (from == core->self && m->catalog_sync.written != 0) {
		catalog_spare_written(core, m->catalog_sync.written);
		return;
	}
	catalog_copy_synced(core, from, m);
	catalog_confirm_heard(core, from, m);
	catalog_calls_advance(core);
}

static void on_census(struct node_core *core, node_id from, const struct msg *m)
{
	if (from == core->self)
		quotas_hear(core, m);
	if (!(m->reply && m->usage.total))
		census_message(core, from, m);
}

static void on_gc(struct node_core *core, node_id from, const struct msg *m)
{
	if (!m->reply && m->gc.partition < core->map->desc.partitions)
		gc_member_asked(core, from, m);
}

static void on_tree(struct node_core *core, node_id from, const struct msg *m)
{
	if (!m->reply)
		tree_asked(core, from, m);
	else if (m->opcode == OP_TREE_ROOTS)
		repair_roots_told(core, from, m);
}

static void on_init_reserve(struct node_core *core, node_id from, const struct msg *m)
{
	(void)from; /* the message names its sender, which may have no index yet */
	if (founding_is_probe(m) && m->reply)
		founding_answered(core, m);
	else if (founding_is_probe(m))
		founding_probed(core, m);
	else if (!m->reply)
		form_reserve(core, m);
	else if (!membership_reserved(core, m))
		form_reserved(core, m);
}

static void on_join(struct node_core *core, node_id from, const struct msg *m)
{
	(void)from;
	if (m->reply)
		newcomer_answered(core, m);
	else
		membership_admit(core, m);
}

static bool raise_floors(struct node_core *core, hlc_t floor)
{
	for (uint32_t p = core->config.shard; floor != 0 && p < core->slots->partitions;
	     p += core->config.shard_count) {
		if (!replica_raise_floor(core, (uint16_t)p, floor))
			return false;
	}
	return true;
}

/** True if this core may have acknowledged a write that no quorum has, and to which no note leads. */
static bool may_be_alone_with_write(struct node_core *core)
{
	/* This comes first, since it also asks for the comparison. */
	if (!repair_check_past(core))
		return true;

	return waiting_write_exists(core, /* scope= */ NULL) || hints_owe_quorum(core) ||
	       staleness_owes_quorum(core);
}

static void on_mark(struct node_core *core, node_id from, const struct msg *m)
{
	struct msg *reply = core_msg(core, OP_MARK, m->id, /* reply= */ true);
	pause_set(core, m->mark.pause_ms * USEC_PER_MSEC);
	pause_report(core, &reply->mark);
	reply->mark.noted = raise_floors(core, m->mark.floor) ? journal_noted(core, FEED_ALL_BUCKETS) : 0;
	reply->mark.held = may_be_alone_with_write(core);
	reply->mark.core = core->config.shard;
	reply->shard = m->mark.core;
	core_send_shard(core, from, m->mark.core, reply);
}

typedef void handler_fn(struct node_core *core, node_id from, const struct msg *m);

/** Takes a message that no call waits for. NULL for a late response, and for replica and client opcodes, which are taken by range. */
static handler_fn *handler_of(uint16_t opcode, bool reply)
{
	switch (opcode) {
	case OP_MAP_PUSH:
		return on_map_push;
	case OP_MAP_PULL:
		return map_spread_pulled;
	case OP_INIT_RESERVE:
		return on_init_reserve;
	case OP_MAP_PREPARE:
	case OP_MAP_ACCEPT:
		return on_vote;
	case OP_JOIN:
		return on_join;
	case OP_CATALOG_SYNC:
		return on_catalog_sync;
	case OP_CATALOG_PULL:
		return catalog_copy_pulled;
	case OP_HINT_OPEN:
		return reply ? NULL : hint_credit_asked;
	case OP_HEARTBEAT:
		return on_heartbeat;
	case OP_MOVE_REPORT:
	case OP_MOVE_OPEN:
	case OP_MOVE_PULL:
		return on_move;
	case OP_TREE_ROOTS:
	case OP_TREE_LEAVES:
	case OP_TREE_KEYS:
		return on_tree;
	case OP_GC:
		return on_gc;
	case OP_FEED:
		return reply ? NULL : journal_asked;
	case OP_MARK:
		return reply ? NULL : on_mark;
	case OP_ARCHIVE_SYNC:
		return archive_reports_synced;
	case OP_TXN_PROBE:
		return reply ? NULL : txn_probe_asked;
	case OP_HELD_WAIT:
		return reply ? NULL : landing_asked;
	case OP_LOSER:
		return reply ? NULL : losers_handed;
	case OP_READ_MANY:
		return reply ? NULL : batch_serve_asked;
	case OP_LOCK:
		return reply ? NULL : lock_serve_asked;
	case OP_APPLY:
		return reply ? NULL : apply_serve_asked;
	case OP_APPLIED:
		return reply ? NULL : debt_told;
	case OP_UNLOCKED:
		return reply ? NULL : op_unlocked;
	case OP_LOOK:
		return reply ? op_scan_looked : look_asked;
	case OP_CENSUS:
		return on_census;
	case OP_LIST:
		return listing_asked;
	case OP_TIDY:
		return index_cleanup_asked;
	case OP_SWEEP:
		return reply ? NULL : sweeper_asked;
	case OP_PROBE:
		return on_probe;
	case OP_CLUSTER_CHANGE:
		return reply ? NULL : membership_told;
	default:
		return NULL;
	}
}

static enum opcode_sender sender_of(const struct node_core *core, node_id from)
{
	const struct map_node *node = core->map ? cluster_map_node(core->map, from) : NULL;
	if (!node)
		return SENDER_STRANGER;
	return node->state == NODE_REMOVED ? SENDER_REMOVED : SENDER_MEMBER;
}

void inbox_take(struct node_core *core, node_id from, const struct msg *m, usec_t arrived_us)
{
	core_observe(core, m->hlc);
	bool accepted = opcode_accepts(m->opcode, sender_of(core, from));
	if (!core->map && (!accepted || m->epoch != 0))
		founding_heard_member(core);
	/* Past this check only the handlers of SENT_BY_ANY_NODE can find no map, or a sender that is not in it. */
	if (!accepted)
		return;
	if (m->reply)
		standing_answered(core, from);
	if (m->reply && core->calls.count > 0 && calls_answered(core, from, m))
		return;
	handler_fn *handler = handler_of(m->opcode, m->reply);
	if (handler)
		handler(core, from, m);
	else if (opcode_is_replica(m->opcode) && m->reply)
		on_replica_answer(core, from, m);
	else if (opcode_is_replica(m->opcode))
		on_replica_request(core, from, m, arrived_us);
	else if (opcode_is_client(m->opcode) && m->reply)
		op_forward_answer(core, from, m);
	else if (m->opcode == OP_WAIT)
		wait_asked(core, 0, from, m, arrived_us);
	else if (opcode_has(m->opcode, IS_OPERATION))
		request_forwarded(core, from, m, arrived_us);
}

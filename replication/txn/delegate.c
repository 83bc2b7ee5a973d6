/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/delegate.h"

#include "replication/op/paxos/fairness.h"
#include "replication/peers/nearest.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/private_record.h"

/** NODE_NONE if no replica responds. */
static node_id coordinator_of(const struct node_core *core, struct slice key)
{
	struct row row = core_locate(core, key).row;
	int position = nearest_coordinator(core, &row, row.old & standing_better(core, &row, STANDING_CUT_OFF));
	return position >= 0 ? row.nodes[position] : NODE_NONE;
}

static void take_back(struct node_core *core, struct txn *txn, bool in_doubt)
{
	COVER(txn_taken_back);
	call_cancel(core, &txn->delegation);
	timer_cancel(core, &txn->deadline);
	txn->retry |= in_doubt;
	/* The other node may have left locks. They are ended while the record is read, by one node only. */
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		const struct step_key *key = &txn->steps.keys[i];
		if (coordinator_of(core, blob_slice(key->key)) == core->self)
			lock_queue_end_if_overdue(core, key->bucket, blob_slice(key->key));
	}
	txn_run(core, txn);
}

static bool is_worth_relaying(const struct msg_result *result)
{
	return !result->in_doubt && (status_class(result->status) == STATUS_DONE || result->status == KV_CONFLICT);
}

static void on_response(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct txn *txn = container_of(call, struct txn, delegation);
	if (m && is_worth_relaying(&m->result))
		txn_relay(core, txn, &m->result);
	else
		take_back(core, txn, !m || m->result.in_doubt);
}

static void on_check(struct node_core *core, struct core_timer *timer)
{
	struct txn *txn = container_of(timer, struct txn, deadline);
	node_id node = txn->delegation.from;
	if (detector_state(core, node) != PEER_UP || standing_of(core, node) >= STANDING_CUT_OFF) {
		take_back(core, txn, /* in_doubt= */ true);
		return;
	}
	standing_check(core, node);
	timer_set(core, timer, core->now.mono_us + OVERDUE_CHECK_US, on_check);
}

static bool is_contended(const struct node_core *core, const struct steps *steps)
{
	for (uint32_t i = 0; i < steps->key_count; i++) {
		if (txn_key_is_contended(core, steps->keys[i].bucket, blob_slice(steps->keys[i].key)))
			return true;
	}
	return false;
}

/** The node to delegate to, or NODE_NONE. */
static node_id choose(const struct node_core *core, const struct txn *txn, const struct msg_request *r)
{
	if (txn->from != NODE_NONE || txn->anonymous || r->t0 == 0 || r->txn.count > TXN_DELEGATED_STEPS_MAX ||
	    txn->size > TXN_DELEGATED_SIZE_MAX)
		return NODE_NONE;
	/* Only this node knows where to ask for the outcome of its last try. */
	if (txn->is_private && txn->retry)
		return NODE_NONE;
	const struct txn_step *first = &r->txn.steps[0];
	/* A stalled node cannot issue versions, so any healthy replica is better, for a retry too. */
	if (core->disk.state.stalled) {
		struct row row = core_locate(core, first->key).row;
		int position = nearest_stand_in(core, &row, row.old);
		if (COVER_IF(position >= 0, stalled_delegates))
			return row.nodes[position];
	}
	if (distance_span_us(core) == 0 || txn->retry)
		return NODE_NONE;
	node_id node = coordinator_of(core, first->key);
	if (distance_us(core, node) == 0)
		return NODE_NONE;
	bool pays = is_contended(core, &txn->steps) ||
		    fairness_rival_is_better(core, first->bucket, first->key, node, /* rounds= */ 3);
	return pays ? node : NODE_NONE;
}

bool txn_delegate(struct node_core *core, struct txn *txn, const struct msg *m)
{
	KV_ASSERT(txn->writes && core->now.mono_us < txn->deadline_us);
	node_id node = choose(core, txn, &m->request);
	usec_t left_us = txn->deadline_us - core->now.mono_us;
	if (node == NODE_NONE || left_us < 2 * distance_us(core, node))
		return false;
	COVER(txn_delegated);
	struct msg *sent = core_msg(core, OP_TXN, 0, /* reply= */ false);
	if (txn->is_private) {
		txn->is_private = false;
		txn->name.rid = private_record_new(core, &txn->steps);
		txn->doubt = (struct msg_doubt){.record = txn->name.rid};
	}
	sent->request = m->request;
	sent->request.rid = txn->name.rid;
	sent->request.local = (struct msg_local){0};
	sent->request.forwarded = true;
	sent->request.deadline_ms = (uint32_t)((left_us - distance_us(core, node)) / USEC_PER_MSEC);
	core->stats.ops_forwarded++;
	call_start(core, &txn->delegation, node, core->config.shard, sent, left_us, on_response);
	timer_set(core, &txn->deadline, core->now.mono_us + OVERDUE_CHECK_US, on_check);
	return true;
}

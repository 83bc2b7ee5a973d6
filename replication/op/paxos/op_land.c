/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/op_land.h"

#include "base/mutant.h"
#include "replication/model/held_row.h"
#include "replication/op/paxos/op_delegate.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/turn.h"
#include "replication/replica/ledger.h"
#include "replication/replica/slot.h"

static void refuse(struct node_core *core, struct op *op, enum kv_status status, const char *text)
{
	op_fail(core, op, status, /* in_doubt= */ op->sent_before || op->paxos.attempt_open, text);
	op_free(core, op);
}

void op_land_start(struct node_core *core, struct op *op, const struct msg *m)
{
	KV_ASSERT(op->any.lands && version_is_of_request(op->any.origin));
	op->retry = op->no_sync = false;
	op->paxos.attempt_open = op->sent_before;
	if (!op_reaches_majority(core, op))
		refuse(core, op, KV_UNAVAILABLE, "cannot reach a quorum of the key's replicas; see 'kvctl status'");
	else if (!op_delegate(core, op, m))
		op_update_start(core, op);
}

/** True if the ballot of another write can stand for OP. The ledger needs a held write's own ballot. */
static bool may_follow(const struct op *op) { return op->any.lands && !op->any.was_held; }

/** True if the quota has room for OP in place of what LEADER has found. */
static bool fits_quota(struct node_core *core, struct op *op, const struct op *leader)
{
	int64_t found = op_key_bytes(op, op_judge(core, leader) != SIGHT_HIDDEN, leader->best.rec.value_size);
	return op->any.was_held || op_reserve(core, op, op_put_bytes(op) - found);
}

/* ---- the end ---- */

static void answer(struct node_core *core, struct op *op)
{
	struct msg *m = op_result(core, op,
				  op->any.too_old     ? KV_INVALID
				  : op->any.conflicts ? KV_CONDITION_FAILED
						      : KV_OK);
	m->result.version = op->any.origin;
	m->result.update.existed = op->any.existed;
	if (op->any.too_old) {
		m->result.outcome = OUTCOME_EXPIRED;
		m->result.in_doubt = true;
		m->result.message = slice_str(op_sealed_text);
	}
	op_answer(core, op, m);
}

/** A quorum holds the origin leader->any.covered. The leader's hints cover the writes that this settles. */
static void answer_followers(struct node_core *core, struct op *leader)
{
	bool exists = !write_deletes(&leader->write);
	struct op *op = turn_first_waiting(leader), *next;
	for (uint32_t i = 0; op && i < BALLOT_WRITES_MAX; i++, op = next) {
		next = turn_next_waiting(op);
		if (!may_follow(op) || version_less(leader->any.covered, op->any.origin))
			continue;
		op->version = leader->version;
		op->holders = leader->holders;
		op->any.existed = exists;
		exists = !write_deletes(&op->write);
		core->stats.ballots_combined++;
		answer(core, op);
		op_free(core, op);
	}
}

static void keep_in_ledger(struct node_core *core, const struct op *op)
{
	const struct record lost = op_put_record(op, op->any.origin);
	const struct disk_key key = {
		.partition = op->partition, .leaf = op->leaf, .bucket = op->bucket, .key = blob_slice(op->key)};
	/* A flush or an expiry of the write itself raises only the ID of its origin. */
	bool displaced =
		op->any.covered.hlc != lost.org.hlc && ledger_judge_late(&lost, &op->best.rec, op->asked_hlc) != 0;
	if (op->any.was_held && (op->any.too_old || displaced || (op->any.conflicts && !MUTANT(deriveledger))))
		ledger_add_late(core, &key, &lost, &op->best.rec,
				op->any.conflicts ? LEDGER_BASE_CHANGED : LEDGER_LATE);
}

/** A delete that was dated anew has replaced the best record, which may be a later write than the delete really is. */
static void keep_replaced(struct node_core *core, const struct op *op)
{
	const struct write_condition *c = &op->write.condition;
	const struct record *m = &op->best.rec;
	const struct disk_key key = {
		.partition = op->partition, .leaf = op->leaf, .bucket = op->bucket, .key = blob_slice(op->key)};
	if (c->present && write_deletes(&op->write) && !record_hidden(m, op->asked_hlc) &&
	    !held_base_stands(c->expected, op->any.origin, m->org))
		ledger_add_late(core, &key, m, &(struct record){.org = op->any.origin}, LEDGER_OVERWRITTEN);
}

void op_land_accepted(struct node_core *core, struct op *op)
{
	op->version = op->paxos.ballot;
	if (op->paxos.accept_kind == ACCEPT_LANDING) {
		keep_replaced(core, op);
		answer_followers(core, op);
	} else {
		keep_in_ledger(core, op);
	}
	answer(core, op);
	if (write_deletes(&op->write) && version_equal(op->any.covered, op->any.origin))
		op_unlist(core, op, op->any.origin);
	if (quorum_complete(&op->quorum))
		op_finish_write(core, op);
	else
		op_linger(core, op);
}

/** The stable record M stays as it is. */
static void end_unchanged(struct node_core *core, struct op *op, const struct record *m)
{
	op->version = m->ver;
	op->holders = op_strong_holders(op, m->ver);
	keep_in_ledger(core, op);
	answer(core, op);
	if (version_is_none(op->version))
		op_free(core, op);
	else
		op_finish_write(core, op);
}

/* ---- the ballot ---- */

void op_land_fill(struct node_core *core, struct op *op, struct msg *accept)
{
	struct op *latest = op, *other = turn_first_waiting(op);
	for (uint32_t i = 0; other && i < BALLOT_WRITES_MAX; i++, other = turn_next_waiting(other)) {
		if (may_follow(other) && version_less(latest->any.origin, other->any.origin) &&
		    other->any.origin.hlc < op->paxos.ballot.hlc)
			latest = other;
	}
	if (latest != op && !fits_quota(core, latest, op))
		latest = op;
	bool renews = MUTANT(heldtwice) && !latest->any.was_held;
	const struct record rec = op_put_record(latest, renews ? op->paxos.ballot : latest->any.origin);
	update_fill_same(op, &rec, &accept->replica.record);
	core_lend_value(core, accept, latest->write.value);
	latest->paxos.attempt_open = true;
	op->any.covered = latest->any.origin;
	op->paxos.unflushed = core_flush_is_due(core, rec.type, rec.value) ? rec.value_size : 0;
}

/** Deletions of the key up to this version may have been purged. A new member takes over the seal, but not always the drop floor. */
static struct version purge_floor(struct node_core *core, const struct op *op, const struct record *m)
{
	bool has_value = !version_is_none(m->ver) && !m->tombstone;
	return has_value ? op->drop_max : version_max(op->drop_max, slots_floors(core->slots, op->partition)->seal);
}

/** True if a deletion that is later than OP may have been purged. None was while the key has the base of OP, or its chain. */
static bool is_below_purge(struct node_core *core, const struct op *op, const struct record *m)
{
	const struct write_condition *c = &op->write.condition;
	if (!version_is_none(c->expected) && m->org.hlc >= c->expected.hlc &&
	    held_base_stands(c->expected, op->any.origin, m->org))
		return false;
	return version_at_most(version_max(op->any.origin, m->org), purge_floor(core, op, m));
}

/** True if the key has had a write that OP has not seen. A tombstone that may be purged is as good as no record. */
static bool has_lost_base(struct node_core *core, const struct op *op, const struct record *m)
{
	const struct write_condition *c = &op->write.condition;
	if (c->present && (write_deletes(&op->write) ? m->tombstone || version_less(m->org, op->any.origin)
						     : !m->tombstone && version_less(m->org, op->any.origin)))
		return false;
	return c->has_expected && !held_base_stands(c->expected, op->any.origin, m->org) &&
	       !(m->tombstone && m->org.hlc <= purge_floor(core, op, m).hlc);
}

/** OP does not replace M, which has to be stable before anyone is told so. */
static void yield_to(struct node_core *core, struct op *op, const struct record *m)
{
	op->any.covered = m->org;
	if (update_is_stable(op, m))
		end_unchanged(core, op, m);
	else if (update_has_value(core, op, m))
		update_accept(core, op, m, ACCEPT_IDENTITY, NULL);
}

void op_land_evaluate(struct node_core *core, struct op *op, const struct record *m)
{
	if (m->intent && !MUTANT(heldlock)) {
		if (update_has_value(core, op, m))
			core->hooks.locked(core, op, m);
		return;
	}
	const struct record rec = op_put_record(op, op->any.origin);
	bool below_purge = is_below_purge(core, op, m);
	op->any.too_old = below_purge && !record_hidden(&rec, op->asked_hlc) && !MUTANT(heldsilent);
	op->any.existed |= op_judge(core, op) != SIGHT_HIDDEN;
	op->any.conflicts = has_lost_base(core, op, m);
	if (below_purge || op->any.conflicts || version_at_most(rec.org, m->org))
		yield_to(core, op, m);
	else if (rec.org.hlc >= op->paxos.ballot.hlc)
		update_again(core, op); /* this node's clock has not reached the write yet */
	else if (op->write.condition.present && write_deletes(&op->write) && !update_has_value(core, op, m))
		return; /* the ledger may need it */
	else if (fits_quota(core, op, op))
		update_accept(core, op, m, ACCEPT_LANDING, NULL);
	else
		refuse(core, op, KV_NO_SPACE, QUOTA_FULL_TEXT);
}

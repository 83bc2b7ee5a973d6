/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/op_land.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/model/derived.h"
#include "replication/model/merge.h"
#include "replication/op/paxos/op_delegate.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/turn.h"
#include "replication/replica/ledger.h"
#include "replication/replica/losers.h"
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

void op_land_start_merging(struct node_core *core, struct op *op, const struct msg *m)
{
	struct held_write w;
	if (!held_write_take(m->request.head, m->request.value, &w) || !version_is_of_request(w.rec.org)) {
		refuse(core, op, KV_INVALID, HELD_MALFORMED_TEXT);
		return;
	}
	op->any = (struct any_state){
		.origin = w.rec.org, .lands = true, .was_held = true, .head = blob_new(m->request.head)};
	KV_ASSERT(op->any.head);
	op->paxos.values_wanted = true;
	op_land_start(core, op, m);
}

static struct derived_condition condition_of(const struct op *op)
{
	const struct write_condition *c = &op->write.condition;
	return (struct derived_condition){
		.has_base = c->has_expected, .is_shared = c->present, .base = c->expected};
}

static struct disk_key key_of(const struct op *op)
{
	return (struct disk_key){
		.partition = op->partition, .leaf = op->leaf, .bucket = op->bucket, .key = blob_slice(op->key)};
}

/** True if the ballot of another write can stand for OP. The ledger needs a held write's own ballot, and the key's life that of a delete. */
static bool may_follow(const struct op *op)
{
	return op->any.lands && !op->any.was_held && !(op->any.merges && write_deletes(&op->write));
}

/** True if the quota has room for OP in place of what LEADER has found. */
static bool fits_quota(struct node_core *core, struct op *op, const struct op *leader)
{
	int64_t found = op_key_bytes(op, op_judge(core, leader) != SIGHT_HIDDEN, leader->best.rec.value_size);
	return op->any.was_held || op_reserve(core, op, op_put_bytes(op) - found);
}

/* ---- the end ---- */

static void answer(struct node_core *core, struct op *op)
{
	enum kv_status status = KV_OK;
	if (op->any.too_old)
		status = KV_INVALID;
	else if (op->any.conflicts)
		status = KV_CONDITION_FAILED;

	struct msg *m = op_result(core, op, status);
	m->result.version = op->any.was_held ? op->any.covered : op->any.origin;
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
	if (!op->any.was_held || op->opcode == OP_LAND)
		return;

	/* Its holder keeps it as a loser. */
	if (op->any.too_old || op->any.conflicts)
		return;

	const struct record lost = op_put_record(op, op->any.origin);
	const struct disk_key key = key_of(op);
	/* A flush or an expiry of the write itself raises only the ID of its origin. */
	bool displaced =
		op->any.covered.hlc != lost.org.hlc && ledger_judge_late(&lost, &op->best.rec, op->asked_hlc) != 0;
	if (displaced)
		ledger_add_late(core, &key, &lost, &op->best.rec, LEDGER_LATE);
}

/** A delete that was dated anew has replaced the best record, which may be a later write than the delete really is. */
static void keep_replaced(struct node_core *core, const struct op *op)
{
	const struct derived_condition c = condition_of(op);
	const struct record *m = &op->best.rec;
	const struct disk_key key = key_of(op);
	if (c.is_shared && write_deletes(&op->write) && !record_hidden(m, op->asked_hlc) &&
	    !held_base_stands(c.base, op->any.origin, m->org))
		ledger_add_late(core, &key, m, &(struct record){.org = op->any.origin}, LEDGER_OVERWRITTEN);
}

void op_land_accepted(struct node_core *core, struct op *op)
{
	op->version = op->paxos.ballot;
	if (op->paxos.accept_kind == ACCEPT_LANDING && op->opcode != OP_LAND) {
		keep_replaced(core, op);
		answer_followers(core, op);
	} else {
		keep_in_ledger(core, op);
	}
	answer(core, op);
	if (op->any.unlists)
		op_unlist(core, op, op->any.covered);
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

static void fill_merged(struct node_core *core, struct op *op, struct msg *accept)
{
	struct record *r = &accept->replica.record;
	const struct record *merged = TAKE_PTR(op->any.merged);
	blob_unref(op->paxos.made);
	op->paxos.made = blob_new(merged->value);
	KV_ASSERT(op->paxos.made);
	update_fill_same(op, merged, r);
	if (r->has_value)
		r->value = blob_slice(op->paxos.made);
	r->life = merged->life;
	r->life.marks = actions_copy_slice(core->out, merged->life.marks);
	core_lend_value(core, accept, op->paxos.made);
	op->paxos.attempt_open = true;
}

/** Of OP and the writes that wait behind it, the one that its ballot stores. HAS_LIFE: the record keeps the time of a delete. */
static struct op *latest_of_turn(struct node_core *core, struct op *op, bool has_life)
{
	/* A later put would hide that delete from the holders. */
	if (has_life && write_deletes(&op->write))
		return op;

	struct op *latest = op, *other = turn_first_waiting(op);
	for (uint32_t i = 0; other && i < BALLOT_WRITES_MAX; i++, other = turn_next_waiting(other)) {
		bool fits_ballot = may_follow(other) && other->any.origin.hlc < op->paxos.ballot.hlc;
		if (fits_ballot && version_less(latest->any.origin, other->any.origin))
			latest = other;
	}

	if (latest != op && !fits_quota(core, latest, op))
		return op;
	return latest;
}

static void fill_latest(struct node_core *core, struct op *op, const struct record *m, struct msg *accept)
{
	struct record *r = &accept->replica.record;
	struct op *latest = latest_of_turn(core, op, /* has_life= */ r->life.born != 0);
	bool renews = MUTANT(heldtwice) && !latest->any.was_held;
	const struct record rec = op_put_record(latest, renews ? op->paxos.ballot : latest->any.origin);
	update_fill_same(op, &rec, r);
	life_note(r, life_found_in(update_is_expired(op, m) ? NULL : m), /* manner= */ 0);

	/* It replaces a value that was touched after it, and origins only rise. */
	if (version_at_most(r->org, m->org)) {
		r->org.hlc = m->org.hlc + 1;
		life_keep_intact(r);
	}

	/* Its holder has read a copy that this quorum lacks (derived_foreign_base). */
	const struct derived_condition c = condition_of(latest);
	if (c.has_base && !version_is_of_request(c.base) && version_less(m->org, c.base)) {
		KV_ASSERT(request_id_is_none(r->rid) && r->result == 0);
		r->result = c.base.hlc;
	}

	core_lend_value(core, accept, latest->write.value);
	latest->paxos.attempt_open = true;
	op->any.covered = version_at_most(rec.org, m->org) ? r->org : latest->any.origin;
}

void op_land_fill(struct node_core *core, struct op *op, const struct record *m, struct msg *accept)
{
	const struct record *r = &accept->replica.record;
	if (op->opcode == OP_LAND) {
		fill_merged(core, op, accept);
		op->any.covered = r->org;
	} else {
		fill_latest(core, op, m, accept);
	}
	op->any.unlists = r->tombstone;
	op->paxos.unflushed = core_flush_is_due(core, r->type, r->value) ? r->value_size : 0;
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

/** True if the plain put or delete OP is later than what M has. */
static bool is_latest(const struct op *op, const struct record *m)
{
	if (version_less(m->org, op->any.origin))
		return true;

	/* At level available, a concurrent touch does not count. Otherwise a busy session could never end. */
	if (op->any.merges && !MUTANT(mergetouch))
		return merge_is_replaced(m, op->any.origin.hlc, write_deletes(&op->write));

	return false;
}

/** OP does not replace M, which has to be stable before anyone is told so. */
static void yield_to(struct node_core *core, struct op *op, const struct record *m)
{
	op->any.covered = m->org;
	op->any.unlists = m->tombstone;
	if (update_is_stable(op, m))
		end_unchanged(core, op, m);
	else if (update_has_value(core, op, m))
		update_accept(core, op, m, ACCEPT_IDENTITY, NULL);
}

/** Gives the ledger M if MERGE takes something from it. That cannot wait: another ballot may finish this one, and would not know M. */
static void keep_found(struct node_core *core, const struct op *op, const struct record *m,
		       const struct merge *merge)
{
	const struct disk_key key = key_of(op);
	if (merge->ends_later)
		losers_keep(core, &key, m, VERSION_NONE, merge->rec.org, LEDGER_OVERWRITTEN);
	else if (merge->may_undo_later && !coll_is_root(m->type, m->value))
		ledger_add_late(core, &key, m, &merge->rec, LEDGER_OVERWRITTEN);
}

/** Gives the ledger HELD, whose TTL has not applied to M. M lives on, so the entry must not end with that TTL. */
static void keep_missed_ttl(struct node_core *core, const struct op *op, const struct record *m, struct record held)
{
	const struct disk_key key = key_of(op);
	held.expires_ms = 0;
	ledger_add_late(core, &key, &held, m, LEDGER_BASE_CHANGED);
}

static void evaluate_merging(struct node_core *core, struct op *op, const struct record *m)
{
	CLEANUP(merge_release) struct merge merge = {0};
	struct held_write w;
	const struct merge_context context = {
		.now = op->asked_hlc,
		.purged = MAX(op->drop_max.hlc, slots_floors(core->slots, op->partition)->seal.hlc),
		.value_size_max = core->config.value_size_max};
	bool is_whole = held_write_take(blob_slice(op->any.head), blob_slice(op->write.value), &w);
	KV_ASSERT(is_whole);
	merge_decide(m, &w, &context, &merge);
	op->any.conflicts = merge.lost;
	if (merge.repeats) {
		yield_to(core, op, m);
	} else if (MAX(merge.rec.org.hlc, w.deleted) >= op->paxos.ballot.hlc) {
		update_again(core, op); /* this node's clock has not reached the write yet */
	} else {
		keep_found(core, op, m, &merge);
		if (merge.may_miss_ttl)
			keep_missed_ttl(core, op, m, w.rec);
		op->any.merged = &merge.rec;
		update_accept(core, op, m, ACCEPT_LANDING, NULL);
	}
}

/** True if the base of C is an attempt that only its holder had, and M may be another holder's write that has landed since. */
static bool may_be_unseen(const struct derived_condition *c, const struct record *m)
{
	bool has_foreign_base = c->has_base && !version_is_of_request(c->base) && version_less(m->org, c->base);
	return has_foreign_base && version_is_of_request(m->org) && version_less(c->base, m->ver);
}

static void evaluate_plain(struct node_core *core, struct op *op, const struct record *m)
{
	const struct derived_condition c = condition_of(op);
	const struct record rec = op_put_record(op, op->any.origin);
	op->any.existed |= op_judge(core, op) != SIGHT_HIDDEN;
	op->any.conflicts = derived_conflicts(&c, &rec, m, purge_floor(core, op, m).hlc);
	op->any.too_old = false;

	/* It might revive a key whose deletion is forgotten. A delete or an expired put loses nothing by that. */
	if (is_below_purge(core, op, m)) {
		op->any.too_old = !record_hidden(&rec, op->asked_hlc) && !MUTANT(heldsilent);
		yield_to(core, op, m);
		return;
	}

	if (op->any.conflicts || !is_latest(op, m)) {
		yield_to(core, op, m);
		return;
	}

	/* This node's clock has not reached the write yet. */
	if (MAX(rec.org.hlc, m->org.hlc + 1) >= op->paxos.ballot.hlc) {
		update_again(core, op);
		return;
	}

	/* The ledger may need the value, below or in keep_replaced. */
	bool may_keep = may_be_unseen(&c, m) || (c.is_shared && write_deletes(&op->write));
	if (may_keep && !update_has_value(core, op, m))
		return;

	if (!fits_quota(core, op, op)) {
		refuse(core, op, KV_NO_SPACE, QUOTA_FULL_TEXT);
		return;
	}

	/* That cannot wait, as in keep_found. */
	if (may_be_unseen(&c, m)) {
		const struct disk_key key = key_of(op);
		ledger_add_late(core, &key, m, &rec, LEDGER_OVERWRITTEN);
	}
	update_accept(core, op, m, ACCEPT_LANDING, NULL);
}

void op_land_evaluate(struct node_core *core, struct op *op, const struct record *m)
{
	KV_ASSERT(op->any.lands);

	if (m->intent && !MUTANT(heldlock)) {
		if (update_has_value(core, op, m))
			core->hooks.locked(core, op, m);
		return;
	}

	if (op->opcode != OP_LAND)
		evaluate_plain(core, op, m);
	else if (update_has_value(core, op, m))
		evaluate_merging(core, op, m);
}

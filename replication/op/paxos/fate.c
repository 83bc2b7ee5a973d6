/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/fate.h"

#include "base/cover.h"
#include "base/mutant.h"
#include "replication/model/derived.h"
#include "replication/replica/slot.h"

enum { KNOWN_MAX = ATTEMPTS_MAX + 1 + LIN_MAX + ROW_MAX * CARRIERS_MAX };

/** Attempts of one operation, its own and those of its request id that others made. */
struct known {
	uint32_t count;
	struct version attempts[KNOWN_MAX];
};

/** One that a minority holds for ever may still be told of. */
static bool is_forgotten(const struct op *op, struct version attempt)
{
	for (uint32_t i = 0; i < op->paxos.forgotten_count; i++) {
		if (version_equal(op->paxos.forgotten[i], attempt))
			return true;
	}
	return false;
}

static void known_add(const struct op *op, struct known *k, struct version attempt)
{
	if (is_forgotten(op, attempt))
		return;
	for (uint32_t i = 0; i < k->count; i++) {
		if (version_equal(k->attempts[i], attempt))
			return;
	}
	KV_ASSERT(k->count < KNOWN_MAX);
	k->attempts[k->count++] = attempt;
}

static void known_collect(const struct op *op, const struct record *m, uint32_t dead, struct known *k)
{
	k->count = 0;
	for (uint32_t i = dead; i < op->paxos.attempt_count; i++)
		known_add(op, k, op->paxos.attempts[i]);
	if (request_id_is_none(op->rid) || (op->retry && MUTANT(yblind)))
		return;
	if (request_id_equal(m->rid, op->rid) && !version_is_none(m->ver))
		known_add(op, k, m->ver);
	for (uint32_t i = 0; i < m->lin_count; i++) {
		if (request_id_equal(m->lin[i].rid, op->rid))
			known_add(op, k, m->lin[i].ver);
	}
	for (uint32_t i = 0; i < op->row.count; i++) {
		for (uint32_t j = 0; j < op->replies[i].carrier_count; j++)
			known_add(op, k, op->replies[i].carriers[j].attempt);
	}
}

/** Replicas that report the strong copy COPY, as bits. With lincount: any copy that carries ATTEMPT. */
static uint32_t reporters(const struct op *op, struct version copy, struct version attempt)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < op->row.count; i++) {
		const struct op_reply *r = &op->replies[i];
		for (uint32_t j = 0; j < r->carrier_count; j++) {
			if (version_equal(r->carriers[j].copy, copy) ||
			    (MUTANT(lincount) && version_equal(r->carriers[j].attempt, attempt)))
				bits |= 1u << i;
		}
	}
	return bits;
}

/** Replicas whose memory reaches back to A: what they do not report they never had. */
static uint32_t full_memories(const struct op *op, struct version a)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (op->replies[i].valid && version_less(op->replies[i].memory_floor, a))
			bits |= 1u << i;
	}
	return bits;
}

/** So many that no majority forms without them, of either set: the attempt may be of an epoch that knew one of them only. */
static bool proves_dead(const struct op *op, uint32_t bits)
{
	return row_blocks_all(&op->row, bits) || (MUTANT(twoout) && bits);
}

static bool is_majority(const struct op *op, uint32_t bits)
{
	return row_majority(&op->row, bits) || (MUTANT(nocount) && bits);
}

/** Result that the copies seen give for attempt A; M's lineage knows it if A is an ancestor. */
static bool ancestor_result(const struct record *m, struct version a, uint64_t *ret)
{
	if (version_is_none(m->ver))
		return false;
	if (version_equal(m->ver, a)) {
		*ret = m->result;
		return true;
	}
	for (uint32_t i = 0; i < m->lin_count; i++) {
		if (version_equal(m->lin[i].ver, a)) {
			*ret = m->lin[i].result;
			return true;
		}
	}
	return false;
}

/**
 * True if M is a blind strong write that had its definite response before OP was first sent. A quorum held M or something newer
 * by then and refuses every attempt below it. An eventual write proves nothing: it may have reached the replicas later.
 */
static bool was_settled_before(const struct op *op, const struct record *m)
{
	bool blind = m->strong && m->lin_count == 0 && version_is_none(m->lin_floor);
	return blind && request_id_is_later(op->rid, m->rid) && (op->rid.seq & m->rid.seq & REQUEST_LANE_SETTLED);
}

/**
 * True if M's lineage reaches back beyond V: then every version above V that was or will be effective below this ballot is in it.
 * Take the first ballot of the lineage above such a version. One of the replicas that promised it held the version before, for
 * later it would have refused it, so the ballot was built on that version or on a newer one; and it is the first.
 */
static bool lineage_covers(const struct op *op, const struct record *m, struct version v)
{
	if (!version_less(m->lin_floor, v))
		return false;
	/* That there is no record tells only of what is too new to have been deleted and collected: a replica that joined since may not know. */
	if (version_is_none(m->ver) && v.hlc <= op->paxos.collected)
		return false;
	/* A floor below V is the ancestor that was cut off last, or the absence that the first ballot found. */
	if (!version_is_none(m->lin_floor) && v.hlc > op->paxos.collected)
		return true;
	if (was_settled_before(op, m))
		return true;
	return version_less(m->ver, v) || (m->lin_count > 0 && version_less(m->lin[m->lin_count - 1].ver, v));
}

/** True if COPY is M, or M's lineage leads to it. What a replica has found among the ancestors of COPY then holds for M too. */
static bool leads_to(const struct record *m, struct version copy)
{
	return !version_is_none(copy) && record_has_ancestor(m, copy);
}

/** True if M cannot have been built on an attempt from V on that neither its lineage nor a replica names. */
static bool hides_no_ancestor(const struct op *op, const struct record *m, struct version v)
{
	if (version_less(m->lin_floor, v))
		return true;

	for (uint32_t i = 0; i < op->row.count; i++) {
		struct version held = op->replies[i].ver;
		if (leads_to(m, held) && (full_memories(op, v) & op_strong_holders(op, held)) != 0)
			return true;
	}
	return false;
}

static struct fate_of attempt_fate(const struct op *op, const struct record *m, struct version a)
{
	struct fate_of f = {.attempt = a};
	uint32_t full = full_memories(op, a);
	bool dead = proves_dead(op, full), carried = false;
	for (uint32_t i = 0; i < op->row.count; i++) {
		const struct op_reply *r = &op->replies[i];
		for (uint32_t j = 0; j < r->carrier_count; j++) {
			if (!version_equal(r->carriers[j].attempt, a))
				continue;
			uint32_t bits = reporters(op, r->carriers[j].copy, a);
			if (is_majority(op, bits)) {
				COVER(fate_effective);
				f.fate = FATE_EFFECTIVE;
				f.result = r->carriers[j].result;
				return f;
			}
			/* A replica found it among the ancestors that M's lineage has dropped. */
			if (leads_to(m, r->carriers[j].copy)) {
				carried = true;
				f.result = r->carriers[j].result;
			}
			dead &= proves_dead(op, full & ~bits);
		}
	}
	/* Where lineage was cut off, M may have been built on the attempt without telling, and is about to be built on itself. */
	if (COVER_IF(ancestor_result(m, a, &f.result) || carried, fate_ancestor))
		f.fate = FATE_ANCESTOR;
	else if (COVER_IF(lineage_covers(op, m, a), fate_covered) ||
		 COVER_IF(dead && hides_no_ancestor(op, m, a), fate_dead))
		f.fate = FATE_DEAD;
	else
		f.fate = FATE_OPEN;
	return f;
}

static struct version lowest_attempt(const struct op *op)
{
	hlc_t window = hlc_from_ms(CACHED_WINDOW_MS);
	return (struct version){.hlc = op->t0 > window ? op->t0 - window : 0};
}

/**
 * A retry must also rule out attempts that nobody has told of, and so must a first try so late that a retry may have been done
 * and forgotten. They lie above the client's t0, but for ballots promised ahead, so a lineage or memories that reach back that
 * far would have told.
 */
static bool unseen_are_dead(const struct op *op, const struct record *m)
{
	if ((!op->retry && !op->paxos.late) || (op->retry && MUTANT(yblind)))
		return true;
	struct version since = lowest_attempt(op);
	if (lineage_covers(op, m, since))
		return true;
	return hides_no_ancestor(op, m, since) && proves_dead(op, full_memories(op, since));
}

/** M may be a weak copy, of which its replica tells nothing, and built on an attempt that its lane has replaced. */
static bool client_has_moved_on(const struct op *op, const struct record *m)
{
	if (!version_is_none(m->ver) && request_id_is_later(m->rid, op->rid))
		return true;
	for (uint32_t i = 0; i < m->lin_count; i++) {
		if (request_id_is_later(m->lin[i].rid, op->rid))
			return true;
	}
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (op->replies[i].later)
			return true;
	}
	return false;
}

/** True if a landing in M's lineage may have been derived from an attempt of OP. The replicas' floors cover earlier landings. */
static bool may_have_landed(const struct op *op, const struct record *m)
{
	bool has_past = op->retry || op->paxos.attempt_count > 0;
	hlc_t since = lowest_attempt(op).hlc;
	if (!has_past || since == 0)
		return false;

	for (uint32_t i = 0; i < m->lin_count; i++) {
		if (derived_foreign_base(&m->lin[i]).hlc >= since)
			return true;
	}
	return derived_foreign_base(&(struct lineage){.ver = m->ver, .rid = m->rid, .result = m->result}).hlc >=
	       since;
}

/** For this operation, M's lineage reaches as far back as a replica has searched M's ancestors in vain. */
static struct version searched_floor(const struct op *op, const struct record *m)
{
	struct version floor = m->lin_floor;
	for (uint32_t i = 0; i < op->row.count; i++) {
		const struct op_reply *r = &op->replies[i];
		bool counts = r->valid && !version_is_none(r->searched) && leads_to(m, r->ver);
		if (COVER_IF(counts && version_less(r->searched, floor), fate_searched))
			floor = r->searched;
	}
	return floor;
}

static struct fate_of judge(const struct op *op, const struct record *m, uint32_t dead)
{
	KV_ASSERT(dead <= op->paxos.attempt_count);
	struct known k;
	struct fate_of worst = {.fate = FATE_DEAD};
	struct record searched = *m;
	searched.lin_floor = searched_floor(op, m);
	m = &searched;
	known_collect(op, m, dead, &k);
	if (MUTANT(naivecas) && !op->retry)
		k.count = 0;
	worst.traced = k.count > 0;
	for (uint32_t i = 0; i < k.count; i++) {
		struct fate_of f = attempt_fate(op, m, k.attempts[i]);
		f.traced = true;
		if (f.fate > worst.fate)
			worst = f;
	}
	if (worst.fate >= FATE_ANCESTOR)
		return worst;
	worst.over = COVER_IF(client_has_moved_on(op, m), fate_over);
	worst.expired = COVER_IF(!unseen_are_dead(op, m), fate_expired) || may_have_landed(op, m);
	if (worst.over || worst.expired)
		worst.fate = FATE_OPEN;
	return worst;
}

struct fate_of fate_judge(const struct op *op, const struct record *m) { return judge(op, m, /* dead= */ 0); }

/** What K knows of OP among the ancestors of its record. It has promised nothing, so its other copies prove nothing. */
static struct op_reply search_ancestors(const struct op *op, const struct key_state *k,
					struct carrier carriers[CARRIERS_MAX])
{
	const struct sought sought = {.attempts = op->paxos.attempts,
				      .count = op->paxos.attempt_count,
				      .rid = op->rid,
				      .since = k->rec.ver,
				      .search = true,
				      .enough = lowest_attempt(op)};
	struct found found = {.out = carriers};
	memories_find(&k->mem, &k->rec, &sought, &found);

	return (struct op_reply){.valid = true,
				 .ver = k->rec.ver,
				 .memory_floor = version_floor(UINT64_MAX),
				 .searched = found.searched,
				 .later = found.later,
				 .carrier_count = found.count,
				 .carriers = carriers};
}

struct fate_of fate_judge_unasked(const struct node_core *core, struct op *op, const struct record *m,
				  uint32_t dead)
{
	KV_ASSERT(op->noted == 0);
	op->paxos.late = op_is_overtaken(core, op);
	op->paxos.collected = core_gc_horizon(core);
	struct fate_of f = judge(op, m, dead);
	if (f.fate != FATE_OPEN)
		return f;

	int own = row_position(&op->row, core->self);
	const struct slot *slot = slots_find(core->slots, op->bucket, blob_slice(op->key));
	if (own < 0 || !slot || !version_equal(slot->key_state.rec.ver, m->ver))
		return f;

	struct carrier carriers[CARRIERS_MAX];
	op->replies[own] = search_ancestors(op, &slot->key_state, carriers);
	f = judge(op, m, dead);
	op->replies[own] = (struct op_reply){0};
	return f;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/merge.h"

#include "base/mutant.h"

/* ---- Holding ---- */

static struct held_value value_at(const struct record *rec, hlc_t now)
{
	return record_expired(rec, now) ? (struct held_value){0} : held_value_of(rec);
}

static uint64_t digest_of(const struct record *rec) { return rec->value_hash + rec->type; }

struct held_write merge_begin(const struct record *shown, hlc_t now)
{
	struct held_write w = {.merges = true, .first = now};
	if (!shown)
		return w;
	KV_ASSERT(!shown->intent);
	w.rec = *shown;
	w.base = shown->org;
	w.read = value_at(shown, now).exists ? HELD_READ_VALUE : HELD_READ_ABSENT;
	w.read_digest = digest_of(shown);
	w.born = MIN(life_of(shown).born, now);
	return w;
}

void merge_extend(struct held_write *w, const struct held_change *change, const struct record *result,
		  struct buf *room)
{
	hlc_t now = result->org.hlc;
	const struct held_value before = value_at(&w->rec, now), after = held_value_of(result);
	KV_ASSERT(w->merges && version_is_of_request(result->org));
	/* Otherwise old hits would enter the next window of a rate limiter. */
	if (w->rec.has_value && !before.exists && !MUTANT(mergewindow)) {
		w->change = (struct held_change){.flags = w->change.flags & (HELD_DELETES | HELD_PUTS)};
		w->read = HELD_READ_ABSENT;
		w->first = now;
	}
	if (!before.exists || (change->flags & HELD_PUTS && before.expires_ms == 0))
		w->born = MAX(now, w->deleted + 1);
	if (change->flags & HELD_DELETES) {
		w->deleted = MAX(w->deleted, MUTANT(mergeseen) ? w->born : now - after.exists);
		w->born = w->deleted + after.exists;
		w->first = now;
		w->put = 0;
	}
	if (change->flags & HELD_PUTS)
		w->put = w->first = now;
	w->change = held_change_join(&w->change, change, &after, room);
	/* An update stays just above the value that it has changed. */
	bool keeps_time = before.exists && !(change->flags & (HELD_DELETES | HELD_PUTS));
	hlc_t next = w->rec.org.hlc + 1;
	w->rec = *result;
	w->rec.org.hlc = keeps_time ? next : now;
}

bool merge_is_replaced(const struct record *found, hlc_t at, bool deletes)
{
	const struct record_life life = life_of(found);
	return life.born < at && life.deleted < at && (deletes || life.set < at);
}

/* ---- Landing ---- */

static void set_value(struct record *r, const struct held_value *v)
{
	r->tombstone = !v->exists;
	r->has_value = v->exists;
	r->type = v->type;
	r->value = v->bytes;
	r->value_size = (uint32_t)v->bytes.size;
	r->value_hash = v->exists ? hash64(v->bytes) : 0;
	r->expires_ms = v->exists ? v->expires_ms : 0;
}

/** An expiry or a flush is no change. The landing of a holder's previous write keeps only the ID of the origin that it had shown. */
static bool is_untouched(const struct record *found, const struct held_write *w)
{
	bool has_time = found->org.hlc == w->base.hlc || version_is_of_request(w->base);
	return !version_is_none(w->base) && has_time && version_id_is_raised(found->org, w->base) &&
	       (!found->has_value || digest_of(found) == w->read_digest);
}

/** The origin keeps the ID of W only with its exact result, so one ID never stands for two values. */
static void raise_origin(struct record *r, const struct held_write *w, hlc_t least)
{
	bool is_result = r->tombstone == w->rec.tombstone && digest_of(r) == digest_of(&w->rec) &&
			 r->expires_ms == w->rec.expires_ms;
	const struct request_id merged = {w->rec.org.id, hash_u64(r->org.hlc) ^ r->org.id};
	hlc_t at = MAX(r->org.hlc + 1, least);
	r->org = is_result ? (struct version){at, w->rec.org.id} : version_of_request(at, merged);
}

/** True if R has a value that W has not seen, with a change from after AT. Only its mark has the time of a change that was merged. */
static bool has_later_value(const struct record *r, const struct held_write *w, hlc_t at)
{
	hlc_t last = r->org.hlc;
	for (struct reader in = reader_of(r->life.marks); in.rest.size >= LIFE_MARK_SIZE;) {
		const struct version mark = version_take(&in);
		if ((mark.id & ~(uint64_t)LIFE_MARK_LOST) != w->rec.ver.id)
			last = MAX(last, mark.hlc);
	}
	return !r->tombstone && last > at && digest_of(r) != w->read_digest;
}

static void apply_delete(struct merge *m, const struct held_write *w, const struct merge_context *c)
{
	struct record *r = &m->rec;
	r->life.deleted = MAX(r->life.deleted, w->deleted);
	if (w->deleted == 0 || r->life.born > w->deleted ||
	    (r->tombstone && w->deleted <= MAX(r->org.hlc, c->purged)))
		return;
	m->ends_later = has_later_value(r, w, w->deleted);
	set_value(r, &(struct held_value){0});
	r->life.born = r->life.deleted;
	r->life.set = r->life.begun = 0;
	raise_origin(r, w, w->deleted);
}

/** WHOLE: V is the result of W, though perhaps with another expiry. */
static void store(struct merge *m, const struct held_write *w, const struct held_value *v, hlc_t born, bool whole)
{
	struct record *r = &m->rec;
	const struct held_value was = held_value_of(r);
	bool puts = whole && w->put > r->life.set;
	if (!whole && v->exists == was.exists && slice_equal(v->bytes, was.bytes) &&
	    (!v->exists || v->expires_ms == was.expires_ms))
		return;
	if (!v->exists && was.exists && whole && (w->change.flags & HELD_REPLACES))
		r->life.deleted = MAX(r->life.deleted, r->life.born);
	set_value(r, v);
	r->life.born = v->exists ? born : LIFE_UNBORN;
	r->life.set = puts ? w->put : r->life.set;
	r->life.begun = puts || !v->exists ? 0 : was.exists ? r->life.begun : born;
	raise_origin(r, w, MUTANT(mergeorigin) ? w->rec.ver.hlc : MAX(born, puts ? w->rec.org.hlc : 0));
}

static uint64_t later_expiry(uint64_t a_ms, uint64_t b_ms) { return a_ms == 0 || b_ms == 0 ? 0 : MAX(a_ms, b_ms); }

/** Step 5. True if a part of W has lost. */
static bool merge_values(struct merge *m, const struct held_write *w, const struct merge_context *c)
{
	const struct record *r = &m->rec;
	const struct held_value ours = held_value_of(&w->rec), theirs = held_value_of(r);
	/* The first try of its put may have taken effect, or another holder may have landed it. */
	bool has_put = w->put != 0 && w->put == r->life.set;
	bool replaces = (w->change.flags & HELD_REPLACES) || (w->put != 0 && !has_put);
	enum held_read read = w->deleted != 0 ? HELD_READ_ABSENT : w->read;
	bool is_same = !has_put && (theirs.exists ? read == HELD_READ_VALUE && digest_of(r) == w->read_digest
						  : read == HELD_READ_ABSENT);
	is_same |= has_put && r->org.hlc == w->put;
	if (!is_same && replaces && w->change.notes.size == 0)
		return true;
	if (!is_same)
		held_change_replay(&w->change, &ours, &theirs, c->value_size_max, &m->replay);
	struct held_value v = is_same ? ours : m->replay.value;
	hlc_t born = w->born;
	v.expires_ms = ours.expires_ms;
	if (theirs.exists) {
		bool touches = ours.exists && (w->change.flags & HELD_TOUCHES);
		v.expires_ms = touches ? later_expiry(theirs.expires_ms, ours.expires_ms) : theirs.expires_ms;
		born = is_same ? MAX(r->life.born, w->born) : r->life.born;
		/* A delete that is still on its way must end the fields of an old session, even in a new hash. */
		if (w->change.notes.size > 0 && v.type != VALUE_STRING && v.expires_ms != 0 && !MUTANT(mergeolder))
			born = MIN(r->life.born, w->born);
	}
	store(m, w, &v, born, is_same);
	return !is_same && (replaces || m->replay.lost);
}

/** Steps 2 to 4. True if a part of W has lost. */
static bool merge_write(struct merge *m, const struct held_write *w, const struct merge_context *c, bool untouched)
{
	const struct record *r = &m->rec;
	const struct held_value ours = held_value_of(&w->rec);
	/* The touch of a value that has been deleted or replaced leaves nothing to restore. */
	bool has_content = (w->change.flags & (HELD_PUTS | HELD_REPLACES)) || w->change.notes.size > 0;
	if (w->born <= r->life.deleted)
		return ours.exists && has_content;
	if (untouched || w->put > r->org.hlc || (w->put > r->life.set && r->life.born <= r->life.deleted)) {
		m->ends_later |= !untouched && has_later_value(r, w, w->put);
		store(m, w, &ours, w->born, /* whole= */ true);
		return false;
	}
	/* An increment or PERSIST gives the same value a later birth. */
	bool is_same_value =
		r->life.born == w->born ||
		(w->read == HELD_READ_VALUE && hlc_ms(MAX(r->life.begun, r->life.set)) < w->rec.expires_ms);
	bool was_extended = !r->tombstone && is_same_value && w->change.notes.size > 0;
	if (record_expired(&w->rec, c->now) && !was_extended)
		return false;
	if (r->life.set > w->first)
		return has_content;
	if (r->tombstone && w->read == HELD_READ_VALUE && w->deleted == 0 && r->life.born >= w->born)
		return ours.exists;
	return merge_values(m, w, c);
}

void merge_decide(const struct record *found, const struct held_write *w, const struct merge_context *context,
		  struct merge *ret)
{
	KV_ASSERT(w->merges && !found->intent && ret->marks.size == 0);
	struct record *r = &ret->rec;
	const struct held_value value = value_at(found, context->now);
	*r = (struct record){.ver = w->rec.ver, .org = found->org, .life = life_of(found)};
	set_value(r, &value);
	if (version_is_none(found->org))
		r->org = version_floor(MAX(context->purged, (hlc_t)LIFE_UNBORN));
	else if (!found->tombstone && !value.exists)
		r->org = version_of_expiry(found->org);
	ret->repeats = !MUTANT(mergemarks) && life_has_landed(&r->life, w->rec.ver, &ret->lost);
	if (ret->repeats)
		return;
	bool untouched = is_untouched(found, w);
	/* No purge passes a replica's held write. One that has passed W may have taken its mark, or a delete that ends it. */
	bool is_forgotten =
		context->purged > w->seal && context->purged >= w->born && !untouched && !MUTANT(mergeforgot);
	apply_delete(ret, w, context);
	ret->lost = is_forgotten ? w->born > w->deleted : merge_write(ret, w, context, untouched);
	life_mark(&r->life, w->rec.ver, ret->lost, &ret->marks);
	KV_ASSERT(version_at_most(found->org, r->org));
}

void merge_release(struct merge *m)
{
	held_replay_release(&m->replay);
	buf_release(&m->marks);
}

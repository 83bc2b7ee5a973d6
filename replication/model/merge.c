/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/merge.h"

#include "base/mutant.h"

/** One landing. The functions that return a fate only read it. */
struct merging {
	const struct held_write *ours;
	const struct merge_context *context;
	struct record *theirs; /* becomes the result, part by part */
	struct merge *verdict;

	/* About the record as it was found: */
	bool untouched;   /* nobody has written it since the holder read it */
	hlc_t written_at; /* its last write, even one that has only touched it */
	hlc_t changed_at; /* its value has not changed after this */
};

/* ---- What is known of the two sides ---- */

/** An expiry or a flush is no write. */
static bool is_untouched(const struct record *found, const struct held_write *ours)
{
	if (version_is_none(ours->base) || !version_id_is_raised(found->org, ours->base))
		return false;

	/* The landing of a holder's previous write keeps only the ID of the origin that it had shown. */
	if (found->org.hlc != ours->base.hlc && !version_is_of_request(ours->base))
		return false;

	return !found->has_value || held_digest_of(found) == ours->read_digest;
}

/** The origin is too early for a write of another holder. Only its mark has that time. */
static hlc_t last_write_of(const struct record *theirs, const struct held_write *ours)
{
	return MAX(theirs->org.hlc, life_last_landing(&theirs->life, /* except= */ ours->rec.ver));
}

static bool has_value_that_was_read(const struct merging *m)
{
	return m->ours->read == HELD_READ_VALUE && m->theirs->has_value &&
	       held_digest_of(m->theirs) == m->ours->read_digest;
}

/** True if their value is the one on which our updates began. */
static bool is_as_we_found_it(const struct merging *m)
{
	if (m->ours->deleted != 0 || m->ours->read == HELD_READ_ABSENT)
		return !m->theirs->has_value;
	return has_value_that_was_read(m);
}

/** True if their value has been neither replaced nor ended since the holder read it, though it may have been updated. */
static bool continues_what_was_read(const struct merging *m)
{
	return m->ours->read == HELD_READ_VALUE && m->theirs->has_value &&
	       life_made_at(&m->theirs->life) <= m->ours->base.hlc;
}

/** True if they have a value that the holder has not seen, with a change from after AT. */
static bool has_change_after(const struct merging *m, hlc_t at)
{
	return m->theirs->has_value && m->changed_at > at && !has_value_that_was_read(m);
}

/** True if they have the expiry that the holder has read. Without details, that is only assumed of a key that has no TTL. */
static bool has_expiry_that_was_read(const struct merging *m)
{
	return m->theirs->expires_ms == m->ours->read_expires_ms;
}

/** True if OURS makes the value that it has read expire sooner. */
static bool shortens_life(const struct held_write *ours)
{
	if (!ours->detailed || ours->read != HELD_READ_VALUE || ours->rec.expires_ms == 0)
		return false;
	return ours->read_expires_ms == 0 || ours->rec.expires_ms < ours->read_expires_ms;
}

/* ---- Changing the record ---- */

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

/** The origin keeps our ID only with our exact result, so one ID never stands for two values. */
static void raise_origin(const struct merging *m, hlc_t least)
{
	struct record *r = m->theirs;
	const struct record *result = &m->ours->rec;
	hlc_t at = MAX(r->org.hlc + 1, least);

	bool has_our_value = r->tombstone == result->tombstone && held_digest_of(r) == held_digest_of(result);
	if (has_our_value && r->expires_ms == result->expires_ms)
		r->org = (struct version){at, result->org.id};
	else
		r->org = version_of_request(at,
					    (struct request_id){result->org.id, hash_u64(r->org.hlc) ^ r->org.id});
}

static void store_delete(const struct merging *m)
{
	struct record_life *life = &m->theirs->life;
	set_value(m->theirs, &(struct held_value){0});
	life->born = life->deleted;
	life->set = life->begun = 0;
	raise_origin(m, m->ours->deleted);
}

static void store_put(const struct merging *m, uint64_t expires_ms)
{
	const struct held_write *ours = m->ours;
	struct record_life *life = &m->theirs->life;
	struct held_value value = held_value_of(&ours->rec);

	value.expires_ms = expires_ms;
	set_value(m->theirs, &value);
	life->born = value.exists ? ours->born : LIFE_UNBORN;
	life->set = MAX(life_set_at(life), ours->put);
	life->begun = 0;
	raise_origin(m, MAX(ours->born, ours->rec.org.hlc));

	if (ours->detailed && !held_change_has_updates(&ours->change))
		life_keep_intact(m->theirs);
}

/** Stores V, which was born at BORN, as a change in place. */
static void store_update(const struct merging *m, const struct held_value *v, hlc_t born)
{
	struct record *r = m->theirs;
	bool stays_intact = life_is_intact(r) && v->exists && slice_equal(v->bytes, r->value);

	/* Watchers must not hear of the deletion of a key that was absent. */
	if (!v->exists && !r->has_value && m->ours->read != HELD_READ_VALUE)
		return;

	/* A later birth means that the holder has emptied the key and begun again. */
	if (!v->exists)
		r->life.begun = 0;
	else if (!r->has_value || born > r->life.born)
		r->life.begun = born;
	r->life.born = v->exists ? born : LIFE_UNBORN;
	r->life.set = life_set_at(&r->life);
	set_value(r, v);
	raise_origin(m, MUTANT(mergeorigin) ? m->ours->rec.ver.hlc : born);

	if (m->ours->detailed && stays_intact)
		life_keep_intact(r);
}

/* ---- DEL ---- */

enum delete_fate {
	DELETE_NEEDLESS,     /* the value that it meant is gone */
	DELETE_ENDS_VALUE,   /* the key is deleted */
	DELETE_CLEARS_ITEMS, /* only the items that the holder has seen go, if they are unchanged */
	DELETE_LOSES,
};

static enum delete_fate fate_of_delete(const struct merging *m)
{
	const struct record *theirs = m->theirs;
	hlc_t at = m->ours->deleted;
	KV_ASSERT(at != 0);

	/* An absent key gets our time only if that is news, so that earlier puts of other holders lose. */
	if (theirs->tombstone)
		return at > MAX(theirs->org.hlc, m->context->purged) ? DELETE_ENDS_VALUE : DELETE_NEEDLESS;

	/* The value existed when the delete was sent. A logout ends a session that the others have kept using. */
	if (theirs->life.born <= at)
		return DELETE_ENDS_VALUE;

	/* They have created the value later, and it has nothing of the one that we meant. */
	if (life_made_at(&theirs->life) > at)
		return DELETE_NEEDLESS;

	/* They have only given it a TTL since, or removed that. */
	if (m->changed_at <= at)
		return DELETE_ENDS_VALUE;

	/* What remains is an old value with later updates, which must stay. These may have written the same items again. */
	if (has_value_that_was_read(m))
		return DELETE_LOSES;

	/* Old items can be told from new ones. That is not so for the parts of a string. */
	if (m->ours->cleared.notes.size > 0)
		return DELETE_CLEARS_ITEMS;

	return DELETE_LOSES;
}

static void clear_items(const struct merging *m)
{
	struct held_replay *rest = &m->verdict->cleared;
	const struct held_value theirs = held_value_of(m->theirs);
	held_change_replay(&m->ours->cleared, &(struct held_value){0}, &theirs, HELD_UNORDERED,
			   hlc_ms(m->ours->rec.ver.hlc), m->context->value_size_max, rest);

	/* They have changed an old field, so they may as well have written all of them again. */
	if (rest->lost) {
		m->verdict->lost = true;
		return;
	}

	if (rest->removes) {
		m->verdict->ends_later = true;
		store_update(m, &rest->value, m->theirs->life.born);
	}
}

static void land_delete(const struct merging *m)
{
	struct record_life *life = &m->theirs->life;
	life->deleted = MAX(life->deleted, m->ours->deleted);

	switch (fate_of_delete(m)) {
	case DELETE_NEEDLESS:
		return;
	case DELETE_ENDS_VALUE:
		m->verdict->ends_later = has_change_after(m, m->ours->deleted);
		store_delete(m);
		return;
	case DELETE_CLEARS_ITEMS:
		clear_items(m);
		return;
	case DELETE_LOSES:
		m->verdict->lost = true;
		return;
	}
}

/* ---- What follows our delete ---- */

enum value_fate {
	VALUE_DROPPED,        /* it has no effect, and had none to lose */
	VALUE_LOSES,          /* it has no effect */
	VALUE_PUT,            /* our result replaces theirs */
	VALUE_PUT_TOUCHED,    /* the same, but their later touch may extend its TTL */
	VALUE_UNOPPOSED,      /* our result is stored as an update, with its expiry */
	VALUE_UPDATED,        /* the same, but the expiries merge */
	VALUE_ONLY_TOUCHES,   /* their value stays, and the expiries merge */
	VALUE_MERGES,         /* our fields and increments are replayed on their value, and the expiries merge */
	VALUE_MERGES_IN_PART, /* the same, but what came before those loses */
};

/** For a value that was born before a delete, theirs or another holder's. */
static enum value_fate fate_of_deleted(const struct merging *m)
{
	const struct held_write *ours = m->ours;
	const struct record_life *life = &m->theirs->life;
	KV_ASSERT(ours->born <= life->deleted);

	/* That delete was another holder's, and the value has outlived it. */
	if (m->theirs->has_value && life_made_at(life) < life->deleted)
		return VALUE_LOSES;

	/* A touch leaves nothing to restore. */
	if (!held_change_has_content(&ours->change))
		return VALUE_DROPPED;

	/* A SET that a later DEL or SET has simply replaced has lost nothing. */
	if (!held_change_has_updates(&ours->change) && ours->put < MAX(life->deleted, life_set_at(life)))
		return VALUE_DROPPED;

	if (ours->rec.has_value)
		return VALUE_LOSES;

	/* We have only removed things. That may have been meant for the value that they have created since. */
	if (m->theirs->has_value && life_made_at(life) < ours->rec.ver.hlc)
		return VALUE_LOSES;

	return VALUE_DROPPED;
}

/** For a write whose result cannot be stored. Its fields and increments merge all the same. */
static enum value_fate fate_of_outdated(const struct held_write *ours)
{
	return ours->change.notes.size > 0 ? VALUE_MERGES_IN_PART : VALUE_LOSES;
}

/** For a write that began before their last SET. */
static enum value_fate fate_of_replaced(const struct merging *m)
{
	/* The record does not say whether that SET was computed from a value that lacked our updates. */
	if (held_change_has_updates(&m->ours->change))
		return VALUE_LOSES;

	/* An EXPIRE that was sent after their SET applies to it. */
	if (m->ours->touched > life_set_at(&m->theirs->life))
		return VALUE_ONLY_TOUCHES;

	/* A SET or EXPIRE that a later SET has simply replaced has lost nothing. */
	return VALUE_DROPPED;
}

/** True if our value had expired when they made theirs, as with two windows of a rate limiter. */
static bool ended_before_theirs(const struct merging *m)
{
	if (!m->theirs->has_value)
		return record_expired(&m->ours->rec, m->context->now);
	return record_expired(&m->ours->rec, life_made_at(&m->theirs->life));
}

/* ---- SET ---- */

/** For a put that the record has already: its first try has taken effect, or another holder has landed it. */
static enum value_fate fate_after_own_put(const struct merging *m)
{
	if (m->changed_at <= m->ours->put)
		return VALUE_UPDATED;

	if (m->ours->change.flags & HELD_REPLACES)
		return fate_of_outdated(m->ours);

	return VALUE_MERGES;
}

static enum value_fate fate_of_put(const struct merging *m)
{
	const struct record *theirs = m->theirs;
	hlc_t at = m->ours->put;
	KV_ASSERT(at != 0);

	/* Nobody else has written the key. */
	if (m->untouched)
		return VALUE_PUT;

	/* Of two SETs the later wins. A touch raises the origin too, so the origin cannot decide this. */
	if (life_set_at(&theirs->life) > at)
		return fate_of_replaced(m);

	if (life_set_at(&theirs->life) == at)
		return fate_after_own_put(m);

	/* Ours is the last write of all, or the key has no value that it could erase. */
	if (m->written_at < at || !theirs->has_value)
		return VALUE_PUT;

	/* They have only touched the old value since. */
	if (m->changed_at < at || has_value_that_was_read(m))
		return VALUE_PUT_TOUCHED;

	/* The later update is that of another holder. It yields, and is kept as a loser. */
	if (theirs->org.hlc < at)
		return VALUE_PUT;

	if (ended_before_theirs(m))
		return VALUE_DROPPED;

	/* An earlier held write never erases a later strong one. */
	return fate_of_outdated(m->ours);
}

/* ---- Increments, fields, and writes that depend on what they read ---- */

static enum value_fate fate_of_updates(const struct merging *m)
{
	const struct held_write *ours = m->ours;
	const struct record *theirs = m->theirs;
	KV_ASSERT(ours->put == 0);

	/* Nobody else has written the key. Our TTL may even keep a value that has expired for them. */
	if (m->untouched)
		return VALUE_UNOPPOSED;

	if (ended_before_theirs(m))
		return VALUE_DROPPED;

	if (life_set_at(&theirs->life) > ours->first)
		return fate_of_replaced(m);

	/* They have changed the value and then let it expire, so there is nothing left to merge with. */
	bool builds_on_read = ours->read == HELD_READ_VALUE && ours->deleted == 0;
	if (builds_on_read && theirs->tombstone && theirs->life.born >= ours->born)
		return ours->rec.has_value ? VALUE_LOSES : VALUE_DROPPED;

	/* The value that we have kept alive had expired for them, and they have begun a new one. */
	bool follows_expiry = ours->read_expires_ms != 0 && hlc_ms(theirs->life.begun) >= ours->read_expires_ms;
	if (builds_on_read && follows_expiry && ours->rec.has_value)
		return fate_of_outdated(ours);

	/* SET NX, APPEND and their like hold only for the value that they have read. */
	if (ours->change.flags & HELD_REPLACES)
		return is_as_we_found_it(m) ? VALUE_UPDATED : fate_of_outdated(ours);

	return ours->change.notes.size > 0 ? VALUE_MERGES : VALUE_ONLY_TOUCHES;
}

/** True if a purge may have taken our landing mark, or a delete that ends our value. */
static bool is_forgotten(const struct merging *m)
{
	const struct held_write *ours = m->ours;
	hlc_t purged = m->context->purged;

	/* No purge passes the held write of a replica. */
	if (purged <= ours->seal || MUTANT(mergeforgot))
		return false;

	/* There was nothing to take. */
	if (m->untouched || purged < ours->born)
		return false;

	/* The mark has the time of our last change. */
	if (purged >= ours->rec.ver.hlc)
		return true;

	/* Only our value is old. It has not been deleted if they still have it, even if they have written it back. */
	if (m->theirs->has_value && m->theirs->life.born == ours->born)
		return false;
	return !continues_what_was_read(m);
}

static enum value_fate fate_of_value(const struct merging *m)
{
	const struct held_write *ours = m->ours;

	/* Our last write is the delete. */
	if (ours->born <= ours->deleted)
		return VALUE_DROPPED;

	if (is_forgotten(m))
		return VALUE_LOSES;

	/* Their DEL works as ours does, so a write-back revives no session. */
	if (ours->born <= m->theirs->life.deleted)
		return fate_of_deleted(m);

	return ours->put != 0 ? fate_of_put(m) : fate_of_updates(m);
}

/* ---- EXPIRE and PERSIST ---- */

enum expiry_fate {
	EXPIRY_THEIRS,
	EXPIRY_OURS,
	EXPIRY_FURTHEST, /* both sides have chosen one */
	EXPIRY_PRESUMED, /* theirs stays, and they have probably chosen it */
	EXPIRY_LOSES,    /* theirs stays, although they may not have chosen it */
};

/** For our put, which replaces a value that they have written later without changing it. */
static enum expiry_fate fate_of_put_expiry(const struct merging *m)
{
	/* Our short TTL had ended the key before their last touch. */
	if (shortens_life(m->ours) && record_expired(&m->ours->rec, m->written_at))
		return EXPIRY_OURS;

	/* Their expiry may be that of another holder's earlier put. */
	hlc_t set_at = life_set_at(&m->theirs->life);
	if (set_at > m->ours->base.hlc && life_last_landing(&m->theirs->life, m->ours->rec.ver) >= set_at)
		return EXPIRY_OURS;

	/* The record shows that their later write was a touch. */
	if (life_is_intact(m->theirs) && m->theirs->org.hlc > m->ours->put)
		return EXPIRY_FURTHEST;

	if (has_value_that_was_read(m) && !has_expiry_that_was_read(m))
		return EXPIRY_FURTHEST;

	return EXPIRY_OURS;
}

/** True if their last write was a touch that the holder has not seen, and so a PERSIST. */
static bool has_persisted(const struct merging *m)
{
	const struct record *theirs = m->theirs;
	KV_ASSERT(theirs->has_value && theirs->expires_ms == 0);

	return life_is_intact(theirs) && theirs->org.hlc > MAX(life_set_at(&theirs->life), m->ours->base.hlc);
}

/** For a write whose result has no expiry of its own choice. */
static enum expiry_fate fate_of_unchosen_expiry(const struct merging *m)
{
	if (!m->ours->detailed)
		return EXPIRY_THEIRS;

	/* They have changed nothing. So if we have emptied the key, that has ended its TTL. */
	if (m->ours->rec.has_value && is_as_we_found_it(m) && has_expiry_that_was_read(m))
		return EXPIRY_OURS;

	/* We chose one before we emptied the key, but their items have kept it. */
	if (m->ours->touched != 0 && continues_what_was_read(m))
		return EXPIRY_FURTHEST;

	return EXPIRY_THEIRS;
}

static enum expiry_fate fate_of_expiry(const struct merging *m, enum value_fate value)
{
	const struct held_write *ours = m->ours;
	const struct record *theirs = m->theirs;

	if (!theirs->has_value)
		return EXPIRY_OURS;

	if (!ours->rec.has_value || !(ours->change.flags & HELD_TOUCHES))
		return fate_of_unchosen_expiry(m);

	/* Ours came with a SET that has lost. */
	bool has_lost_set = value == VALUE_MERGES_IN_PART && (ours->change.flags & (HELD_PUTS | HELD_REPLACES));
	if (has_lost_set && ours->detailed && ours->touched <= ours->first)
		return EXPIRY_THEIRS;

	/* Ours came with a SET that the record has already, so theirs is the same or a later choice. */
	bool has_our_put = ours->put != 0 && life_set_at(&theirs->life) == ours->put;
	if (has_our_put && ours->detailed && ours->touched <= ours->put)
		return EXPIRY_THEIRS;

	/* No expiry is further than none. */
	if (ours->rec.expires_ms == 0)
		return EXPIRY_OURS;

	/* The holder has read a ballot that only it had accepted, and that is later than any choice of theirs. */
	if (!version_is_of_request(ours->base) && m->written_at < ours->base.hlc)
		return EXPIRY_OURS;

	/* They have chosen one too. */
	if (theirs->expires_ms != 0 && !has_expiry_that_was_read(m))
		return EXPIRY_FURTHEST;
	if (theirs->expires_ms == 0 && has_persisted(m))
		return EXPIRY_FURTHEST;

	/* The TTL that the holder has read is gone. They have either sent PERSIST, or never had that TTL. */
	if (theirs->expires_ms == 0 && ours->read_expires_ms != 0 && continues_what_was_read(m))
		return EXPIRY_PRESUMED;

	/* A write without details does not say whether the value had a TTL, so they may have sent PERSIST. */
	if (!ours->detailed && ours->read == HELD_READ_VALUE)
		return EXPIRY_LOSES;

	/* Their later writes have left the value as it was, so those are likely to be an EXPIRE and a PERSIST. */
	if (theirs->expires_ms == 0 && has_value_that_was_read(m) && theirs->org.hlc > ours->touched)
		return EXPIRY_LOSES;

	/* They have written the key after our TTL had ended it. That write must not be erased. */
	if (record_expired(&ours->rec, m->written_at))
		return EXPIRY_LOSES;

	/* They have merely changed the value. */
	return EXPIRY_OURS;
}

static uint64_t expiry_by(const struct merging *m, enum expiry_fate fate)
{
	uint64_t ours_ms = m->ours->rec.expires_ms;
	uint64_t chosen_ms = m->ours->touched != 0 ? m->ours->chosen_expires_ms : ours_ms;
	uint64_t theirs_ms = m->theirs->expires_ms;

	switch (fate) {
	case EXPIRY_OURS:
		return ours_ms;
	case EXPIRY_THEIRS:
	case EXPIRY_PRESUMED:
	case EXPIRY_LOSES:
		return theirs_ms;
	case EXPIRY_FURTHEST:
		return chosen_ms == 0 || theirs_ms == 0 ? 0 : MAX(chosen_ms, theirs_ms);
	}
	KV_UNREACHABLE("fates are these");
}

/* ---- Carrying the fates out ---- */

/** The birth of V, which has changes of both sides. */
static hlc_t birth_of_merged(const struct merging *m, const struct held_value *v)
{
	hlc_t ours = m->ours->born;
	hlc_t theirs = m->theirs->life.born;
	if (!m->theirs->has_value)
		return ours;

	/* A delete that is still on its way must end the fields of an old session, even in a new hash. */
	bool has_our_fields = m->ours->change.notes.size > 0 && v->type != VALUE_STRING;
	if (has_our_fields && v->expires_ms != 0 && !MUTANT(mergeolder))
		return MIN(ours, theirs);

	return is_as_we_found_it(m) ? MAX(ours, theirs) : theirs;
}

/** Stores V with the expiry that the two sides' choices give. */
static void store_merged(const struct merging *m, enum value_fate value, struct held_value v)
{
	const struct held_value theirs = held_value_of(m->theirs);

	if (v.exists) {
		enum expiry_fate fate = fate_of_expiry(m, value);
		v.expires_ms = expiry_by(m, fate);
		if (fate == EXPIRY_LOSES)
			m->verdict->lost = true;
		m->verdict->may_miss_ttl = fate == EXPIRY_PRESUMED;
	}

	/* One of their later writes may have been a PERSIST. */
	bool adds_ttl = theirs.exists && theirs.expires_ms == 0 && v.expires_ms != 0;
	if (adds_ttl && m->written_at > m->ours->touched)
		m->verdict->may_undo_later = true;

	if (!held_value_equal(&v, &theirs))
		store_update(m, &v, birth_of_merged(m, &v));
}

static enum held_order order_of_sides(const struct merging *m)
{
	if (m->written_at < m->ours->first)
		return HELD_AFTER_THEIRS;
	if (life_made_at(&m->theirs->life) > m->ours->rec.ver.hlc)
		return HELD_BEFORE_THEIRS;
	return HELD_UNORDERED;
}

static void merge_fields(const struct merging *m, enum value_fate fate)
{
	const struct held_value ours = held_value_of(&m->ours->rec);
	const struct held_value theirs = held_value_of(m->theirs);
	struct held_replay *replay = &m->verdict->replay;
	enum held_order order = order_of_sides(m);

	held_change_replay(&m->ours->change, &ours, &theirs, order, hlc_ms(m->ours->rec.ver.hlc),
			   m->context->value_size_max, replay);
	if (replay->lost)
		m->verdict->lost = true;

	/* One of their later writes may have added that field again. */
	if (replay->removes && order != HELD_AFTER_THEIRS)
		m->verdict->may_undo_later = true;

	store_merged(m, fate, replay->value);
}

/** Our result is about to be stored. If it is the DEL of a script, it also ends the value for the other holders. */
static void note_conditional_delete(const struct merging *m)
{
	struct record_life *life = &m->theirs->life;
	bool deletes = !m->ours->rec.has_value && (m->ours->change.flags & HELD_REPLACES);
	if (deletes && m->theirs->has_value)
		life->deleted = MAX(life->deleted, life->born);
}

static void land_put(const struct merging *m, uint64_t expires_ms)
{
	/* A delete that came before it no longer matters. */
	m->verdict->lost = false;
	if (has_change_after(m, m->ours->put))
		m->verdict->ends_later = true;

	note_conditional_delete(m);
	store_put(m, expires_ms);
}

static void land_value(const struct merging *m)
{
	const struct held_value ours = held_value_of(&m->ours->rec);
	enum value_fate fate = fate_of_value(m);

	switch (fate) {
	case VALUE_DROPPED:
		return;
	case VALUE_LOSES:
		m->verdict->lost = true;
		return;
	case VALUE_PUT:
		land_put(m, ours.expires_ms);
		return;
	case VALUE_PUT_TOUCHED:
		land_put(m, expiry_by(m, fate_of_put_expiry(m)));
		return;
	case VALUE_UNOPPOSED:
		note_conditional_delete(m);
		store_update(m, &ours, m->ours->born);
		return;
	case VALUE_UPDATED:
		note_conditional_delete(m);
		store_merged(m, fate, ours);
		return;
	case VALUE_ONLY_TOUCHES:
		store_merged(m, fate, held_value_of(m->theirs));
		return;
	case VALUE_MERGES:
		merge_fields(m, fate);
		return;
	case VALUE_MERGES_IN_PART:
		m->verdict->lost = true;
		merge_fields(m, fate);
		return;
	}
}

/** FOUND as a ballot at this time would store it, with all times of its life. */
static struct record present_state_of(const struct record *found, const struct merge_context *context)
{
	const struct held_value value = held_value_at(found, context->now);
	struct record r = {.org = found->org, .life = life_of(found)};
	set_value(&r, &value);

	if (version_is_none(found->org))
		r.org = version_floor(MAX(context->purged, (hlc_t)LIFE_UNBORN));
	else if (!found->tombstone && !value.exists)
		r.org = version_of_expiry(found->org);
	return r;
}

void merge_decide(const struct record *found, const struct held_write *w, const struct merge_context *context,
		  struct merge *ret)
{
	KV_ASSERT(w->merges);
	KV_ASSERT(!found->intent);
	KV_ASSERT(ret->marks.size == 0);

	struct record *r = &ret->rec;
	*r = present_state_of(found, context);
	r->ver = w->rec.ver;

	/* The verdict of an earlier landing stands. */
	ret->repeats = !MUTANT(mergemarks) && life_has_landed(&r->life, w->rec.ver, &ret->lost);
	if (ret->repeats)
		return;

	hlc_t written_at = last_write_of(r, w);
	const struct merging m = {.ours = w,
				  .context = context,
				  .theirs = r,
				  .verdict = ret,
				  .untouched = is_untouched(found, w),
				  .written_at = written_at,
				  .changed_at = life_is_intact(r) ? life_set_at(&r->life) : written_at};
	if (w->deleted != 0)
		land_delete(&m);
	land_value(&m);
	life_mark(&r->life, w->rec.ver, ret->lost, &ret->marks);

	KV_ASSERT(version_at_most(found->org, r->org));
	KV_ASSERT(r->life.deleted >= w->deleted);
	KV_ASSERT(r->tombstone != r->has_value);
	KV_ASSERT(found->has_value || !(ret->ends_later || ret->may_undo_later));
}

void merge_release(struct merge *m)
{
	held_replay_release(&m->cleared);
	held_replay_release(&m->replay);
	buf_release(&m->marks);
}

struct record merge_loser(const struct held_write *w, hlc_t now)
{
	struct record loser = w->rec;

	/* A loser ends with its TTL. But this one was to end a value that would have lived on, so it remains as a delete. */
	if (record_expired(&loser, now) && shortens_life(w))
		set_value(&loser, &(struct held_value){0});
	return loser;
}

bool merge_is_replaced(const struct record *found, hlc_t at, bool deletes)
{
	const struct record_life life = life_of(found);

	/* The key was created or deleted later, or by this very write. */
	if (life.born >= at || life.deleted >= at)
		return false;

	/* A delete also ends a value that was written back after it. */
	return deletes || life_set_at(&life) < at;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/held_coalescing.h"

#include "base/mutant.h"
#include "replication/model/derived.h"
#include "replication/model/merge.h"

/* ---- Which write takes a change ---- */

/** A write that has changed nothing yet, after the key showed SHOWN at NOW. SHOWN is NULL if the node has no copy. */
static struct held_write begin_write(const struct record *shown, hlc_t now)
{
	struct held_write w = {.merges = true, .first = now};
	if (!shown)
		return w;
	KV_ASSERT(!shown->intent);

	const struct held_value value = held_value_at(shown, now);
	w.rec = *shown;
	w.base = shown->org;
	w.read = value.exists ? HELD_READ_VALUE : HELD_READ_ABSENT;
	w.read_digest = held_digest_of(shown);
	w.read_expires_ms = value.expires_ms;
	w.born = MIN(life_of(shown).born, now);
	return w;
}

static struct held_write *open_write(struct held_entry *e, const struct held_coalescing_context *c, hlc_t now)
{
	struct held_write *first = &e->writes[0];
	if (e->count == HELD_WRITES_MAX)
		return &e->writes[HELD_WRITES_MAX - 1];

	if (first->merges) {
		/* Others may have extended the value that has expired here, so its changes must still land. */
		if (record_expired(&first->rec, now))
			e->frozen = true;
		if (!e->frozen || MUTANT(mergefreeze))
			return first;
	}

	/* A delete of feature level 7 would be dated when it lands, and so after the write that follows it. */
	if (held_write_is_undated(first))
		*first = (struct held_write){.rec = first->rec};

	struct held_write w = begin_write(e->count > 0 ? &first->rec : c->copy, now);
	w.detailed = true;
	w.seal = c->seal;

	/* If the others lack that TTL, they have not sent PERSIST. */
	if (c->has_unsure_ttl && c->copy)
		w.read_expires_ms = 0;

	if (first->merges) {
		w.born = first->born;
		w.seal = first->seal;
	}
	e->writes[e->count] = w;
	return &e->writes[e->count++];
}

/* ---- Adding a change ---- */

/** The value of W has expired at NOW. If its changes stayed, old hits would enter the next window of a rate limiter. */
static void forget_expired(struct held_write *w, hlc_t now)
{
	w->change = (struct held_change){.flags = w->change.flags & (HELD_DELETES | HELD_PUTS)};
	w->read = HELD_READ_ABSENT;
	w->read_expires_ms = 0;
	w->touched = 0;
	w->first = now;
}

/** W is about to delete BEFORE. Others may go on adding to a hash or set without a TTL, so W remembers which items it has seen. */
static void note_cleared(struct held_write *w, const struct held_value *before, struct held_coalescing_room *room)
{
	if (!w->detailed || w->read != HELD_READ_VALUE || w->read_expires_ms != 0)
		return;

	/* The value that was read is gone already. */
	if (w->change.flags & (HELD_DELETES | HELD_PUTS | HELD_REPLACES))
		return;

	if (before->exists && before->type == VALUE_STRING)
		return;

	const struct held_value none = {0};
	const struct held_change removal =
		held_change_of(HELD_FIELDS, /* call= */ NULL, before, &none, &room->removal);
	const struct held_change all = held_change_join(&w->change, &removal, &none, &room->cleared);
	if (!(all.flags & HELD_REPLACES))
		w->cleared = (struct held_change){.type = all.type, .notes = all.notes};
}

/** Gives W the times of CHANGE, which makes AFTER of BEFORE at NOW. */
static void note_times(struct held_write *w, const struct held_change *change, const struct held_value *before,
		       const struct held_value *after, hlc_t now)
{
	if (!held_change_has_content(&w->change))
		w->first = now;

	/* Only a put of lasting data creates a value in place of another: with a TTL, it may be the write-back of a session. */
	bool replaces_lasting = (change->flags & HELD_PUTS) && before->expires_ms == 0;
	if (!before->exists || replaces_lasting)
		w->born = MAX(now, w->deleted + 1);

	if (change->flags & HELD_DELETES) {
		/* A block may delete a key and create it again. Its delete then lies one tick earlier. */
		hlc_t at = after->exists ? now - 1 : now;
		w->deleted = MAX(w->deleted, MUTANT(mergeseen) ? w->born : at);
		w->born = after->exists ? w->deleted + 1 : w->deleted;
		w->first = now;
		w->put = w->touched = 0;
	}

	if (change->flags & HELD_PUTS)
		w->put = w->first = now;

	if (change->flags & HELD_TOUCHES) {
		w->touched = now;
		w->chosen_expires_ms = after->expires_ms;
	}
}

void held_coalescing_add(struct held_entry *e, const struct held_coalescing_context *context,
			 const struct held_change *change, const struct record *result,
			 struct held_coalescing_room *room)
{
	KV_ASSERT(version_is_of_request(result->org));
	KV_ASSERT(e->count == 0 || !context->copy);

	hlc_t now = result->org.hlc;
	struct held_write *w = open_write(e, context, now);
	const struct held_value before = held_value_at(&w->rec, now);
	const struct held_value after = held_value_of(result);
	bool is_blind = change->flags & (HELD_DELETES | HELD_PUTS);

	/* The copy has a later write, or an earlier try of this one. So only the times can decide. */
	if (is_blind && context->copy && !merge_is_replaced(context->copy, now, /* deletes= */ !after.exists)) {
		w->base = VERSION_NONE;
		w->read = HELD_READ_NOTHING;
	}

	if (w->rec.has_value && !before.exists && !MUTANT(mergewindow))
		forget_expired(w, now);
	if (change->flags & HELD_DELETES)
		note_cleared(w, &before, room);
	note_times(w, change, &before, &after, now);
	w->change = held_change_join(&w->change, change, &after, &room->notes);

	/* An update stays just above the value that it has changed. */
	hlc_t origin = before.exists && !is_blind ? w->rec.org.hlc + 1 : now;
	w->rec = *result;
	w->rec.org.hlc = origin;

	/* A delete that lacks its items may become a loser, which is better than a refusal. */
	if (held_write_body_size(w) > VALUE_SIZE_MAX)
		w->cleared = (struct held_change){0};

	KV_ASSERT(w->merges && w == held_entry_last(e));
}

void held_coalescing_room_release(struct held_coalescing_room *room)
{
	buf_release(&room->notes);
	buf_release(&room->removal);
	buf_release(&room->cleared);
}

/* ---- Puts and deletes that arrive late ---- */

hlc_t held_coalescing_replaced_at(const struct held_entry *e)
{
	hlc_t at = 0;
	for (const struct held_write *w = e->writes; w != e->writes + e->count; w++) {
		if (w->merges)
			at = MAX(at, MAX(w->put, w->deleted));
		else if (held_write_is_timed(w))
			at = MAX(at, w->rec.ver.hlc);
	}
	return at;
}

bool held_coalescing_is_obsolete(const struct held_entry *e, const struct record *rec)
{
	const struct held_write *first = &e->writes[0];
	const struct held_write *last = held_entry_last(e);
	hlc_t at = rec->org.hlc;

	/* The copy that the row began with had this very write. */
	if (first->merges && version_equal(rec->org, first->base))
		return true;

	if (rec->tombstone) {
		/* A delete spares a value of the copy that was created after it. */
		bool has_value_of_copy = first->merges && first->born <= first->base.hlc;
		if (has_value_of_copy && at < first->born)
			return true;

		/* It ends a value that was created before it, even one that has been written back since. */
		if (last->merges && last->born < at)
			return false;
	}

	/* Otherwise the later write wins. */
	return at <= held_coalescing_replaced_at(e);
}

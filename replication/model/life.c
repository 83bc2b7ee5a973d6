/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/life.h"

#include "base/mutant.h"

static struct record_life life_by_origin(const struct record *rec)
{
	hlc_t at = rec->org.hlc;
	/* A ballot that finds no record writes a floor as the origin, and has deleted nothing. */
	if (at == 0 || rec->org.id == UINT64_MAX)
		return (struct record_life){.born = LIFE_UNBORN};
	return record_is_deleted(rec) ? (struct record_life){.born = at, .deleted = at}
				      : (struct record_life){.born = at, .set = at};
}

struct record_life life_of(const struct record *rec) { return rec->life.born ? rec->life : life_by_origin(rec); }

bool life_is_intact(const struct record *rec)
{
	hlc_t set = life_of(rec).set;
	return set != 0 && (set == rec->org.hlc || (set & LIFE_SET_INTACT));
}

void life_keep_intact(struct record *r)
{
	/* Where the put is the last write, the bit would only keep the life from being shortened. */
	if (r->life.set != 0 && r->life.set != r->org.hlc)
		r->life.set |= LIFE_SET_INTACT;
}

void life_note_touch(struct record *r, const struct record *old)
{
	KV_ASSERT(r->life.born != 0);
	if (r->life.set == 0 || r->life.set == r->org.hlc || r->life.begun != 0)
		return;
	if (r->tombstone || r->intent || !life_is_intact(old))
		return;

	uint64_t old_hash = old->intent ? record_committed(old).value_hash : old->value_hash;
	if (r->value_hash == old_hash)
		life_keep_intact(r);
}

void life_lapse(struct record_life *life, hlc_t floor, uint8_t *room)
{
	size_t size = 0;
	KV_ASSERT(life->marks.size % LIFE_MARK_SIZE == 0);
	for (size_t at = 0; at < life->marks.size; at += LIFE_MARK_SIZE) {
		if (load_le64(life->marks.data + at) > floor) {
			memcpy(room + size, life->marks.data + at, LIFE_MARK_SIZE);
			size += LIFE_MARK_SIZE;
		}
	}
	life->marks = slice_of(size > 0 ? room : NULL, size);
	if (life->deleted <= floor && life->deleted < life->born)
		life->deleted = 0;
}

void life_note(struct record *r, enum life_found found, unsigned manner)
{
	struct record_life *life = &r->life;
	hlc_t now = MAX(r->org.hlc, (hlc_t)LIFE_UNBORN + 1);
	if (life->born == 0)
		return;

	bool in_place = manner & MANNER_IN_PLACE;
	life->set = life_set_at(life);
	if (manner & MANNER_AFTER_DELETE)
		life->deleted = MAX(MAX(life->deleted, life->born), now - 1);

	/* Removing the last item is no delete: the items that a holder has added still merge. */
	if (r->tombstone && in_place && !MUTANT(mergeemptied)) {
		life->born = LIFE_UNBORN;
		life->begun = 0;
		return;
	}

	if (r->tombstone) {
		life->born = life->deleted = MAX(MAX(life->deleted, life->born), now);
		life->set = life->begun = 0;
		return;
	}

	/* The writes of one ballot share their time, so a birth may have to step over a delete. */
	bool keeps_ttl = found == LIFE_FOUND_TTL && r->expires_ms != 0;
	if (!keeps_ttl || (manner & MANNER_RENEWS) || MUTANT(mergeborn))
		life->born = MAX(now, life->deleted + 1);

	if (!in_place) {
		life->set = now;
		life->begun = 0;
	} else if (found == LIFE_FOUND_NOTHING || MUTANT(mergebegun)) {
		life->begun = now;
	}
}

void life_shorten(struct record *r)
{
	const struct record_life usual = life_by_origin(r), *life = &r->life;
	/* A restore may have to note the write of a lock's holder. */
	if (!r->intent && life->marks.size == 0 && life->born == usual.born && life->set == usual.set &&
	    life->deleted == usual.deleted && life->begun == 0)
		r->life = (struct record_life){0};
}

unsigned life_manner_of_both(unsigned first, bool existed, unsigned next)
{
	unsigned manner =
		(first & next & MANNER_IN_PLACE) | ((first | next) & (MANNER_RENEWS | MANNER_AFTER_DELETE));
	if (existed)
		return manner;
	return manner | MANNER_RENEWS | (first & MANNER_IN_PLACE ? 0u : MANNER_AFTER_DELETE);
}

static bool is_of_holder(struct version mark, struct version ver)
{
	return (mark.id | LIFE_MARK_LOST) == (ver.id | LIFE_MARK_LOST);
}

bool life_has_landed(const struct record_life *life, struct version ver, bool *ret_lost)
{
	for (struct reader in = reader_of(life->marks); in.rest.size >= LIFE_MARK_SIZE;) {
		const struct version mark = version_take(&in);
		if (is_of_holder(mark, ver) && mark.hlc >= ver.hlc) {
			*ret_lost = mark.id & LIFE_MARK_LOST;
			return true;
		}
	}
	return false;
}

hlc_t life_last_landing(const struct record_life *life, struct version except)
{
	hlc_t last = 0;
	for (struct reader in = reader_of(life->marks); in.rest.size >= LIFE_MARK_SIZE;) {
		const struct version mark = version_take(&in);
		if (!is_of_holder(mark, except))
			last = MAX(last, mark.hlc);
	}
	return last;
}

void life_mark(struct record_life *life, struct version ver, bool lost, struct buf *room)
{
	KV_ASSERT(room->size == 0 && !(ver.id & LIFE_MARK_LOST));
	version_append(room, (struct version){ver.hlc, ver.id | (lost ? LIFE_MARK_LOST : 0u)});
	for (struct reader in = reader_of(life->marks);
	     in.rest.size >= LIFE_MARK_SIZE && room->size < LIFE_MARKS_SIZE_MAX;) {
		const struct version mark = version_take(&in);
		if (!is_of_holder(mark, ver))
			version_append(room, mark);
	}
	life->marks = buf_slice(room);
}

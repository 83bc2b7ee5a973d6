/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/memory.h"

#include "base/cover.h"
#include "base/fetch.h"
#include "base/mutant.h"
#include "replication/model/derived.h"
#include "replication/model/record.h"

static void release_ring(struct memories *m)
{
	for (uint32_t i = 0; i < m->count; i++)
		free(memories_at(m, i)->lin);
	free(m->items);
}

void memories_release(struct memories *m)
{
	if (m->refused)
		release_ring(m->refused);
	free(m->refused);
	release_ring(m);
	*m = (struct memories){0};
}

static void memories_grow(struct memories *m)
{
	uint32_t capacity = MAX(m->capacity * 2, 1u);
	struct memory *items = capacity > 1 ? xmalloc(capacity * sizeof *items) : NULL;
	for (uint32_t i = 0; items && i < m->count; i++)
		items[i] = *memories_at(m, i);
	free(m->items);
	m->bytes += (capacity - m->capacity) * (uint32_t)sizeof *items;
	m->items = items;
	m->capacity = capacity;
	m->first = 0;
}

static bool is_built_on(const struct record *next, struct version ver)
{
	for (uint32_t i = 0; i < next->lin_count; i++) {
		if (version_equal(next->lin[i].ver, ver))
			return true;
	}
	return false;
}

/** How many of OLD's newest ancestors its chained copy keeps. */
static uint32_t unseen_ancestors(const struct memories *m, const struct record *old)
{
	const struct memory *before = m->count > 0 ? memories_at(m, m->count - 1) : NULL;
	if (!before)
		return record_combined_count(old);

	/* This replica had a write that lost a collision, so its copies do not lead to OLD's ancestors. */
	if (!before->chained)
		return old->lin_count;

	uint32_t count = 0;
	while (count < old->lin_count && version_less(before->ver, old->lin[count].ver))
		count++;
	return count;
}

/** A version above which all ancestors of OLD are among its first COUNT. Like a lin_floor, it is an ancestor or an absence. */
static struct version rest_of(const struct record *old, uint32_t count)
{
	if (count < old->lin_count)
		return old->lin[count].ver;
	if (!version_is_none(old->lin_floor))
		return old->lin_floor;
	return count > 0 ? old->lin[count - 1].ver : old->ver;
}

/** Appends REC with its newest LIN_COUNT ancestors. */
static struct memory *append(struct memories *m, const struct record *rec, uint32_t lin_count)
{
	KV_ASSERT(m->count < MEM_MAX);
	if (m->count == m->capacity)
		memories_grow(m);

	m->count++;
	struct memory *last = memories_at(m, m->count - 1);
	*last = (struct memory){.ver = rec->ver,
				.rid = rec->rid,
				.result = rec->result,
				.whole = lin_count == rec->lin_count && version_is_none(rec->lin_floor),
				.lin_count = lin_count,
				.rest = rest_of(rec, lin_count)};
	if (lin_count > 0) {
		uint32_t size = lin_count * (uint32_t)sizeof last->lin[0];
		last->lin = xmalloc(size);
		m->bytes += size;
		memcpy(last->lin, rec->lin, size);
	}
	return last;
}

static void drop_oldest(struct memories *m)
{
	struct memory *oldest = memories_at(m, 0);
	m->bytes -= oldest->lin_count * (uint32_t)sizeof oldest->lin[0];
	free(oldest->lin);
	m->first = (m->first + 1) % m->capacity;
	m->count--;
}

void memories_add(struct memories *m, const struct record *old, const struct record *next, usec_t now_us)
{
	KV_ASSERT(m->count == 0 || version_less(memories_at(m, m->count - 1)->ver, old->ver));

	/* A weak record is not remembered when its turn comes, so nothing may hang on it. */
	bool cut_off = COVER_IF(version_equal(next->lin_floor, old->ver), memory_of_cut_off);
	bool chained = !next->weak && (cut_off || is_built_on(next, old->ver));

	struct memory *last = append(m, old, chained && !cut_off ? unseen_ancestors(m, old) : old->lin_count);
	last->since_us = now_us;
	last->chained = chained;
}

void memories_add_refused(struct memories *m, const struct record *rec)
{
	/* Without a copy, nothing would ever forget it. Without ancestors, it leads nowhere. */
	if (m->count == 0 || rec->lin_count == 0)
		return;

	if (!m->refused)
		m->refused = xcalloc(1, sizeof *m->refused);
	struct memories *ring = m->refused;
	m->bytes -= ring->bytes;
	if (ring->count == MEM_MAX)
		drop_oldest(ring);
	const struct memory added = *append(ring, rec, record_combined_count(rec));
	m->bytes += ring->bytes;

	uint32_t at = ring->count - 1;
	for (; at > 0 && version_less(added.ver, memories_at(ring, at - 1)->ver); at--)
		*memories_at(ring, at) = *memories_at(ring, at - 1);
	*memories_at(ring, at) = added;
}

void memories_fetch(const struct memories *m)
{
	if (!m->items)
		return;
	fetch(memories_at(m, 0), sizeof *m->items);
	fetch(memories_at(m, m->count - 1), 2 * sizeof *m->items);
}

struct version memories_forget(struct memories *m)
{
	struct version ver = memories_at(m, 0)->ver;
	drop_oldest(m);

	if (m->count == 0) {
		memories_release(m);
	} else if (m->refused) {
		m->bytes -= m->refused->bytes;
		while (m->refused->count > 0 && version_less(memories_at(m->refused, 0)->ver, ver))
			drop_oldest(m->refused);
		m->bytes += m->refused->bytes;
	}
	return ver;
}

bool memories_have(const struct memories *m, struct version ver)
{
	if (m->count == 0 || version_less(memories_at(m, m->count - 1)->ver, ver))
		return false; /* as for every new write */
	uint32_t low = 0, high = m->count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		int order = version_compare(memories_at(m, middle)->ver, ver);
		if (order == 0)
			return true;
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return false;
}

/** A walk down one lineage: the newest entry below a copy that is sought. Copies are asked about newest first. */
struct walk {
	const struct lineage *lin;
	uint32_t count, at;
};

static bool is_sought(const struct sought *s, struct version ver, struct request_id rid)
{
	if (!request_id_is_none(s->rid) && request_id_equal(s->rid, rid))
		return true;
	for (uint32_t i = 0; i < s->count; i++) {
		if (version_equal(s->attempts[i], ver))
			return true;
	}
	return false;
}

/** Notes whether WRITE may hide something sought: as a later write of its lane, or as a landing that was derived from it. */
static void note_hiding(const struct sought *s, const struct lineage *write, struct found *found)
{
	/* Nearly all are of other clients, and then the owners need not be worked out. */
	if (write->rid.client == s->rid.client)
		found->later |= request_id_is_later(write->rid, s->rid);

	if (request_id_is_none(write->rid))
		found->foreign = version_max(found->foreign, derived_foreign_base(write));
}

static struct lineage write_of(const struct memory *copy)
{
	return (struct lineage){.ver = copy->ver, .rid = copy->rid, .result = copy->result};
}

static const struct lineage *walk_below(struct walk *w, const struct sought *s, struct version ver)
{
	while (w->at < w->count) {
		const struct lineage *entry = &w->lin[w->at];
		if (version_less(entry->ver, ver) && is_sought(s, entry->ver, entry->rid))
			return entry;
		w->at++;
	}
	return NULL;
}

static void add_carrier(const struct sought *s, struct version copy, const struct lineage *hit, struct found *found)
{
	if (!hit || version_less(copy, s->since))
		return;
	if (found->count == CARRIERS_MAX) {
		found->more = true;
		return;
	}
	found->out[found->count++] = (struct carrier){.copy = copy, .attempt = hit->ver, .result = hit->result};
}

/** What is sought of COPY and the ancestors that WALK stands for; NULL if nothing. */
static const struct lineage *find_in(const struct sought *s, const struct lineage *copy, struct walk *walk,
				     struct found *found)
{
	note_hiding(s, copy, found);
	return is_sought(s, copy->ver, copy->rid) ? copy : walk_below(walk, s, copy->ver);
}

static struct walk walk_start(const struct sought *s, const struct lineage *lin, uint32_t count,
			      struct found *found)
{
	for (uint32_t i = 0; i < count; i++)
		note_hiding(s, &lin[i], found);
	return (struct walk){.lin = lin, .count = count};
}

/** What is sought of the ancestors that the chained COPY keeps; NULL if nothing. */
static const struct lineage *find_kept(const struct sought *s, const struct memory *copy, struct found *found)
{
	struct walk walk = walk_start(s, copy->lin, copy->lin_count, found);
	return walk_below(&walk, s, copy->ver);
}

/** Copies and refused records together, newest first. */
struct descent {
	const struct memories *of;
	uint32_t copies, refused; /* that are left */
};

static const struct memory *descend(struct descent *d)
{
	const struct memory *copy = d->copies > 0 ? memories_at(d->of, d->copies - 1) : NULL;
	const struct memory *refused = d->refused > 0 ? memories_at(d->of->refused, d->refused - 1) : NULL;
	if (refused && (!copy || version_less(copy->ver, refused->ver))) {
		d->refused--;
		return refused;
	}

	d->copies -= copy != NULL;
	return copy;
}

/** True if RECORD is VER, or keeps it as an ancestor. */
static bool names(const struct memory *record, struct version ver, struct lineage *ret)
{
	*ret = write_of(record);
	if (version_less(ver, record->rest))
		return false;

	for (uint32_t i = 0; i < record->lin_count && version_less(ver, ret->ver); i++)
		*ret = record->lin[i];
	return version_equal(ret->ver, ver);
}

/** The chain of copies ends at FLOOR, an ancestor of REC. Any record that names it tells of its ancestors, even one that came to nothing. */
static void search_beyond_gap(const struct memories *m, const struct record *rec, const struct sought *s,
			      struct version floor, struct found *found)
{
	struct descent d = {.of = m, .copies = m->count, .refused = m->refused ? m->refused->count : 0};
	for (const struct memory *record; version_at_most(s->enough, floor) && (record = descend(&d));) {
		struct lineage ancestor;
		if (!names(record, floor, &ancestor))
			continue;

		const struct lineage own = write_of(record);
		note_hiding(s, &own, found);
		struct walk walk = walk_start(s, record->lin, record->lin_count, found);
		const struct lineage *hit = find_in(s, &ancestor, &walk, found);
		if (hit) {
			add_carrier(s, rec->ver, hit, found);
			found->searched = VERSION_NONE;
			return;
		}
		found->searched = floor = record->rest;
	}
}

/** A search proves nothing about the time before a foreign base. */
static struct version searched_of(const struct found *found)
{
	return version_is_none(found->searched) ? VERSION_NONE : version_max(found->searched, found->foreign);
}

/** A weak copy is never named as a carrier, but its ancestors can still show that it is none. Returns `searched`. */
static struct version search_below_weak(const struct memories *m, const struct record *rec, const struct sought *s)
{
	struct carrier carriers[CARRIERS_MAX];
	struct found found = {.out = carriers};
	const struct lineage own = {.ver = rec->ver, .rid = rec->rid, .result = rec->result};
	struct walk walk = walk_start(s, rec->lin, rec->lin_count, &found);
	if (!find_in(s, &own, &walk, &found))
		search_beyond_gap(m, rec, s, rec->lin_floor, &found);

	/* A later write of the lane may have replaced the attempt in a lineage. */
	return found.later ? VERSION_NONE : searched_of(&found);
}

void memories_find(const struct memories *m, const struct record *rec, const struct sought *s, struct found *found)
{
	struct walk walk = {0};
	/* While it is searching, the copies are ancestors of REC, and none of those above the floor is sought. */
	bool searching = false, is_missing = false;
	struct version floor = rec->lin_floor;
	if (!version_is_none(rec->ver) && !rec->weak) {
		struct lineage own = {.ver = rec->ver, .rid = rec->rid, .result = rec->result};
		walk = walk_start(s, rec->lin, rec->lin_count, found);
		const struct lineage *hit = find_in(s, &own, &walk, found);
		add_carrier(s, rec->ver, hit, found);
		is_missing = searching = s->search && !hit && !version_is_none(floor);
	}
	for (uint32_t i = m->count; i > 0; i--) {
		const struct memory *copy = memories_at(m, i - 1);
		struct lineage own = write_of(copy);
		if (!copy->chained)
			walk = walk_start(s, copy->lin, copy->lin_count, found);
		const struct lineage *hit = find_in(s, &own, &walk, found);
		if (!hit && copy->chained && s->search)
			hit = find_kept(s, copy, found);
		add_carrier(s, copy->ver, hit, found);
		searching &= (copy->chained && version_at_most(floor, copy->ver)) || MUTANT(searchgap);
		if (COVER_IF(searching && hit, search_finds)) {
			add_carrier(s, rec->ver, hit, found);
			found->searched = VERSION_NONE;
			is_missing = searching = false;
		} else if (searching && version_less(copy->rest, floor)) {
			found->searched = floor = copy->rest;
		}
		if (version_less(copy->ver, s->enough))
			break;
	}

	if (is_missing)
		search_beyond_gap(m, rec, s, floor, found);
	else if (rec->weak && s->search && !version_is_none(floor))
		found->searched = search_below_weak(m, rec, s);
	found->searched = searched_of(found);
}

/** True if FOUND names COPY with an attempt of at most the version UP_TO. */
static bool carries(const struct found *found, struct version copy, struct version up_to)
{
	for (uint32_t i = 0; i < found->count; i++) {
		if (version_equal(found->out[i].copy, copy) && version_at_most(found->out[i].attempt, up_to))
			return true;
	}
	return false;
}

/**
 * A run of copies ends at the ancestor FLOOR, and D has the records below that run. Follows those that are not sought down to an older copy
 * that is not among the CARRIERS, whose own run counts, and returns none then. Otherwise it returns how far they lead.
 */
static struct version bridge_gap(struct descent d, const struct sought *s, const struct found *carriers,
				 struct version floor)
{
	struct found found = {0};
	while (!version_is_none(floor) && !memories_have(d.of, floor)) {
		const struct memory *record = descend(&d);
		if (!record || version_less(record->ver, floor))
			return version_max(floor, found.foreign);

		struct lineage ancestor;
		if (!names(record, floor, &ancestor))
			continue;

		const struct lineage own = write_of(record);
		note_hiding(s, &own, &found);
		struct walk walk = walk_start(s, record->lin, record->lin_count, &found);
		if (find_in(s, &ancestor, &walk, &found) || found.later)
			return version_max(floor, found.foreign);
		floor = record->whole ? VERSION_NONE : record->rest;
	}
	return version_max(carries(carriers, floor, floor) ? floor : VERSION_NONE, found.foreign);
}

struct version memories_gap(const struct memories *m, const struct record *rec, const struct sought *s,
			    const struct found *found)
{
	KV_ASSERT(!found->more);

	/* Of the present run of chained copies, and of the runs before it. */
	struct version floor = rec->lin_floor, gap = VERSION_NONE;
	uint32_t refused = m->refused ? m->refused->count : 0; /* that are not above that run */

	for (uint32_t i = m->count; i > 0; i--) {
		const struct memory *copy = memories_at(m, i - 1);
		struct version rest = copy->whole ? VERSION_NONE : copy->rest;

		/* Both have the same ancestors up to COPY, but one of them may keep too few to have been named. */
		struct version next = i < m->count ? memories_at(m, i)->ver : rec->ver;
		if (copy->chained && carries(found, copy->ver, copy->ver) != carries(found, next, copy->ver))
			gap = version_max(gap, copy->ver);

		if (!copy->chained || version_less(copy->ver, floor)) {
			const struct descent below = {.of = m, .copies = i, .refused = refused};
			gap = version_max(gap, bridge_gap(below, s, found, floor));
			floor = rest;
		} else if (version_less(rest, floor)) {
			floor = rest;
		}

		while (refused > 0 && version_less(copy->ver, memories_at(m->refused, refused - 1)->ver))
			refused--;
	}
	return version_max(gap, floor);
}

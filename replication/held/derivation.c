/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/derivation.h"

#include "base/mutant.h"

bool derivation_is_current(const struct derivation *d, const struct held_write *row)
{
	if (!d->has_read || MUTANT(derivenocheck))
		return true;
	return d->found_held ? version_equal(row->rec.org, d->origin) : version_at_most(row->rec.org, d->origin);
}

/** A landing names its expiry by a TTL, which counts from its origin. */
static void end_if_expired(struct record *rec)
{
	if (rec->expires_ms != 0 && rec->expires_ms <= hlc_ms(rec->org.hlc))
		*rec = (struct record){.ver = rec->ver, .org = rec->org, .rid = rec->rid, .tombstone = true};
}

struct held_write derivation_make(const struct derivation *d, const struct held_write *row, struct record rec)
{
	KV_ASSERT(d->is_blind || d->has_read);
	KV_ASSERT(version_is_of_request(rec.org) && version_equal(rec.ver, rec.org));
	struct held_write w = {.rec = rec, .derived = !d->is_blind};
	hlc_t next = MAX(row->rec.org.hlc, d->origin.hlc) + 1;
	bool follows_value = w.derived && (d->found_held || d->found_value) && !MUTANT(derivefresh);
	w.rec.org.hlc = follows_value ? next : MAX(rec.org.hlc, MUTANT(derivefloor) ? 0 : next);
	if (!w.derived) {
		w.rec.ver = w.rec.org;
	} else if (d->found_held) {
		w.base = row->derived ? row->base : row->rec.org;
		w.shared = row->rec.tombstone && !row->derived ? VERSION_NONE : row->shared;
		w.rec.ver = row->rec.ver;
		w.rec.rid = MUTANT(derivechain) ? rec.rid : row->rec.rid;
		w.rec.org = version_of_request(w.rec.org.hlc, w.rec.rid);
	} else {
		w.base = d->origin;
	}
	end_if_expired(&w.rec);
	return w;
}

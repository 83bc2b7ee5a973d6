/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/derived.h"

#include "base/mutant.h"

bool derivation_is_current(const struct derivation *d, const struct held_write *row)
{
	if (row->merges)
		return false;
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

/* ---- Landing ---- */

bool held_base_stands(struct version base, struct version origin, struct version found)
{
	KV_ASSERT(version_is_of_request(origin));
	bool is_base = found.hlc == base.hlc && version_id_is_raised(found, base) && !MUTANT(deriveexpiry);
	bool was_never_written = version_at_most(found, version_floor(1)); /* as a ballot leaves an absent key */
	return version_at_most(found, base) || is_base || was_never_written ||
	       version_id_is_raised(found, origin) || MUTANT(derivebase);
}

struct derived_condition derived_condition_of(const struct held_write *w, const struct held_lead *lead)
{
	KV_ASSERT(!w->merges);
	hlc_t made = held_write_true_time(w, lead, w->rec.ver.hlc);
	if (!version_is_of_request(w->rec.org))
		return (struct derived_condition){0};
	bool was_ahead = held_write_is_timed(w) && made < w->rec.ver.hlc;
	if (!version_is_none(w->shared) && !MUTANT(heldrevive))
		return (struct derived_condition){.has_base = true, .is_shared = !was_ahead, .base = w->shared};
	return (struct derived_condition){.has_base = w->derived || was_ahead,
					  .base = was_ahead ? version_floor(made) : w->base};
}

/** For a WRITE that has left the value alone. Reads, locks and landings store no result for a request. */
static bool is_refusal_after(const struct lineage *write, struct version base)
{
	return version_less(base, write->ver) && !request_id_is_none(write->rid) && write->result != 0;
}

/** True if BASE is an attempt that FOUND lacks, and a client may have been told since that this attempt never takes effect. */
static bool may_be_denied(struct version base, const struct record *found)
{
	if (version_is_of_request(base) || found->org.hlc >= base.hlc)
		return false;

	/* The lineage no longer says. */
	if (version_less(base, found->lin_floor))
		return true;

	for (uint32_t i = 0; i < found->lin_count; i++) {
		if (is_refusal_after(&found->lin[i], base))
			return true;
	}
	return is_refusal_after(&(struct lineage){.ver = found->ver, .rid = found->rid, .result = found->result},
				base);
}

bool derived_conflicts(const struct derived_condition *c, const struct record *rec, const struct record *found,
		       hlc_t purged)
{
	if (c->has_base && !c->is_shared && may_be_denied(c->base, found))
		return true;

	bool is_later = version_less(found->org, rec->org);
	if (c->is_shared && (rec->tombstone ? found->tombstone || is_later : !found->tombstone && is_later))
		return false;
	return c->has_base && !held_base_stands(c->base, rec->org, found->org) &&
	       !(found->tombstone && found->org.hlc <= purged);
}

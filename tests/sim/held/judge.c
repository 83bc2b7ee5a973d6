/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/held/judge.h"

#include <inttypes.h>

#include "base/bytes.h"
#include "replication/model/version.h"

enum { FLUSHED_IDS_MAX = 1000 }; /* by which flushes raise the origin of a request */

static bool has_origin(const struct sim_held_write *w, struct version version)
{
	return w->origin.hlc == version.hlc && version.id - w->origin.id < FLUSHED_IDS_MAX;
}

struct sim_held_write *sim_held_identify(struct sim_held_judge *j, uint32_t key, const struct step_result *found)
{
	if (found->status != KV_OK)
		return NULL;
	for (uint32_t i = 0; i < j->count; i++) {
		struct sim_held_write *w = &j->writes[i];
		bool named = found->type == VALUE_STRING
				     ? found->value.size == 4 && load_le32(found->value.data) == i
				     : w->any;
		if (named && w->key == key && !w->deletes && (!w->any || has_origin(w, found->version)))
			return w;
	}
	verdict_fail(&j->sim->verdict, "once", key, "no write has that value and the origin %" PRIx64,
		     found->version.hlc);
	return NULL;
}

/** True if FOUND can be the write with ORIGIN, or a later one. */
static bool covers(const struct sim_held_judge *j, uint32_t key, const struct step_result *found,
		   struct version origin)
{
	if (found->status == KV_OK || version_is_none(origin))
		return version_at_most(origin, found->version);
	/* The origin of a deletion may be purged, or that of a floor. */
	for (const struct sim_held_write *w = j->writes; w < j->writes + j->count; w++) {
		if (w->key == key && w->deletes && version_at_most(origin, w->origin))
			return true;
	}
	return false;
}

struct losses {
	uint64_t dropped, conflicts;
};

static struct losses counted_losses(const struct sim *sim)
{
	struct losses count = {sim->cover.cores.held_dropped, sim->cover.cores.held_conflicts};
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		for (uint32_t core = 0; core < sim->options.core_count && n->cores[core].core; core++) {
			struct core_stats stats;
			sim_node_stats(n, core, &stats);
			count.dropped += stats.held_dropped;
			count.conflicts += stats.held_conflicts;
		}
	}
	return count;
}

/** True if the origin of W comes from a clock that was ahead, and FOUND has a time after the true one of W. */
static bool has_yielded(const struct sim_held_judge *j, const struct sim_held_write *w,
			const struct step_result *found)
{
	const hlc_t drift = hlc_from_ms(MAX_DRIFT_MS);
	if (w->origin.hlc <= w->made + drift || counted_losses(j->sim).conflicts == 0)
		return false;

	return covers(j, w->key, found, version_floor(w->made - drift));
}

static bool is_excused(struct sim_held_judge *j, struct sim_held_write *lost, const struct step_result *found)
{
	if (maps_is_dead(&j->sim->maps, &lost->holder_uuid) || has_yielded(j, lost, found))
		return true;

	/* A row stands for all writes of its key that the holder had, so they are dropped together. */
	for (const struct sim_held_write *w = j->writes; w < j->writes + j->count; w++) {
		if (w->dropped && w->key == lost->key && w->holder == lost->holder)
			return true;
	}
	lost->dropped = j->dropped < counted_losses(j->sim).dropped;
	j->dropped += lost->dropped;
	return lost->dropped;
}

void sim_held_judge_read(struct sim_held_judge *j, uint32_t key, const struct step_result *found, uint16_t node,
			 usec_t began_us)
{
	for (struct sim_held_write *w = j->writes; w < j->writes + j->count; w++) {
		bool stable = w->stable_us != 0 && w->stable_us <= began_us;
		bool held = w->held_us != 0 && w->held_us <= began_us &&
			    (w->holder == node || node == SIM_HELD_ALL_NODES);
		if (w->key == key && !covers(j, key, found, w->origin) &&
		    (stable || (held && !is_excused(j, w, found))))
			verdict_fail(&j->sim->verdict, "kept", key,
				     "a read at %" PRIu64 " through node %u finds %s at %" PRIx64
				     ", and misses write %td",
				     began_us, node, status_name(found->status), found->version.hlc, w - j->writes);
	}
	struct sim_held_write *read = sim_held_identify(j, key, found);
	if (!read)
		return;
	read->origin = read->any ? read->origin : found->version;
	read->stable_us = read->stable_us ? read->stable_us : j->sim->now_us;
	read->read = true;
}

void sim_held_judge_transactions(struct sim_held_judge *j)
{
	for (const struct sim_held_write *t = j->writes; t < j->writes + j->count; t++) {
		for (const struct sim_held_write *w = j->writes;
		     w < j->writes + j->count && !version_is_none(t->base); w++) {
			if (w->key == t->key && (w->read || !w->any) && version_less(t->base, w->origin) &&
			    version_less(w->origin, t->origin))
				verdict_fail(&j->sim->verdict, "serial", t->key,
					     "the transaction of write %td has missed write %td", t - j->writes,
					     w - j->writes);
		}
	}
}

void sim_held_print(const struct sim_held_judge *j, uint32_t key, struct buf *out)
{
	for (const struct sim_held_write *w = j->writes; w < j->writes + j->count; w++) {
		if (w->key == key)
			buf_printf(out,
				   "write %td: %s %s, origin %" PRIx64 ", stable at %" PRIu64 ", held at %" PRIu64
				   " by %u\n",
				   w - j->writes, w->any ? "any" : "strong", w->deletes ? "delete" : "put",
				   w->origin.hlc, w->stable_us, w->held_us, w->holder);
	}
}

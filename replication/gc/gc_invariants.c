/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/gc/gc_invariants.h"

#include "replication/gc/gc.h"
#include "replication/gc/gc_session.h"
#include "replication/replica/partition.h"
#include "replication/replica/slot.h"

static const char *broken_in_floors(struct node_core *core, uint16_t partition)
{
	const struct partition *p = partition_at(core, partition);
	const struct partition_floors *f = slots_floors(core->slots, partition);
	if (version_less(f->seal, f->drop))
		return "only what is sealed is purged";
	if (!version_equal(f->drop, p->drop) || version_less(f->seal, p->seal))
		return "the acceptor has the stored seal and drop floor";
	return NULL;
}

static const char *broken_in_session(struct node_core *core, const struct gc_session *s)
{
	const struct partition *p = partition_at(core, s->partition);
	const struct row row = cluster_map_row(core->map, s->partition);
	if (row.move || row.count != s->size || memcmp(row.nodes, s->nodes, s->size * sizeof *s->nodes) != 0)
		return "a purge has all replicas, and none of them moves";
	if (s->phase > GC_SEALING && version_less(p->seal, s->floor))
		return "a purge seals before it compares or removes anything";
	if (s->dropped && version_less(p->drop, s->floor))
		return "a purge raises the drop floor before it removes anything";
	return NULL;
}

const char *gc_broken_invariant(struct node_core *core, uint16_t partition)
{
	struct gc_session *const *sessions = core->gc->sessions;
	const char *broken = broken_in_floors(core, partition);
	for (uint32_t i = 0; !broken && i < GC_SESSIONS_MAX; i++) {
		if (!sessions[i])
			continue;
		for (uint32_t k = 0; k < i; k++) {
			if (sessions[k] && sessions[k]->partition == sessions[i]->partition)
				return "a core runs one purge of a partition at a time";
		}
		broken = broken_in_session(core, sessions[i]);
	}
	return broken;
}

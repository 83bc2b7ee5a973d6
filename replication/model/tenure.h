/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reuse of node indexes (docs/decisions/membership.md#0188).
 *
 * The problem: a map has NODES_MAX indexes, and a cluster whose machines are replaced regularly uses them up. But hints, cursors and
 * links know a node only by its index, and must not take one node for another.
 *
 * The algorithm: generation numbers. Once no fresh index is left, a new node *succeeds* the one that was removed longest ago. It gets
 * a *tenure*, which is one above all others in the map; the first holder of an index has tenure 0. Whatever outlives a map records the
 * tenure that it knew, and whoever sees another one forgets the predecessor. Counters that only rise begin above the predecessor's.
 *
 * For example, n9 gets index 2, which the removed n3 had with tenure 0. If that is the first reuse, n9 has tenure 1. A cursor with a
 * position for index 2 and tenure 0 then shows that the position is in n3's journal, and not in n9's.
 *
 * Pure.
 */
#ifndef KV_REPLICATION_MODEL_TENURE_H
#define KV_REPLICATION_MODEL_TENURE_H

#include "replication/model/cluster_map.h"

enum { TENURE_SHIFT = 40 };
_Static_assert(TENURE_MAX < 1u << (64 - TENURE_SHIFT), "a tenure fits above a counter");

/** COUNT, a counter of NODE, made greater than any of its predecessors'. */
static inline uint64_t tenure_raise(const struct map_node *node, uint64_t count)
{
	return (uint64_t)node->tenure << TENURE_SHIFT | (count & ((UINT64_C(1) << TENURE_SHIFT) - 1));
}

/** The tenure that a raised counter belongs to. */
static inline uint32_t tenure_of(uint64_t raised) { return (uint32_t)(raised >> TENURE_SHIFT); }

/** The highest tenure in MAP, which is the number of successions so far. */
uint32_t tenure_newest(const struct map_desc *map);

/** True if MAP still has every successor that came after the tenure KNOWN, so that none has come and gone unseen. */
bool tenure_shows_all_since(const struct map_desc *map, uint32_t known);

/** True if INDEX, which BEFORE has, belongs to another node in AFTER. BEFORE may be NULL. */
static inline bool tenure_changed(const struct map_desc *before, const struct map_desc *after, uint32_t index)
{
	return before && index < before->node_count && before->nodes[index].tenure != after->nodes[index].tenure;
}

/** True if a new node may get INDEX: it is fresh, or nothing in MAP refers to its removed holder. */
bool tenure_is_open(const struct map_desc *map, node_id index);

/** The index for a new node, or NODE_NONE. Fresh ones are used up to FRESH_MAX, and beyond it if there is no other. */
node_id tenure_next_index(const struct map_desc *map, uint32_t fresh_max);

#endif

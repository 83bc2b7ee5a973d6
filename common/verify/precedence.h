/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A precedence graph: an edge says that one transaction must come before another, so a cycle proves that no serial order exists.
 *
 * Nodes below the count given at the start are transactions. Further nodes stand for moments of real time and for unknown
 * writers; they keep the number of edges linear. Depth-first search finds a cycle, and breadth-first search then shortens it.
 */
#ifndef KV_VERIFY_PRECEDENCE_H
#define KV_VERIFY_PRECEDENCE_H

#include "base/buf.h"

enum precedence_reason {
	PRECEDENCE_WW,   /* the second overwrote what the first wrote */
	PRECEDENCE_WR,   /* the second read what the first wrote */
	PRECEDENCE_RW,   /* the second overwrote what the first read */
	PRECEDENCE_TIME, /* the first ended before the second began */
	PRECEDENCE_SENT, /* one connection sent the first before the second */
};

struct precedence_edge;

/* All fields are private. */
struct precedence {
	uint32_t txn_count, node_count;
	struct precedence_edge *edges;
	uint32_t edge_count, edge_capacity;
};

void precedence_init(struct precedence *g, uint32_t txn_count);
void precedence_release(struct precedence *g);

/** Adds COUNT nodes that are no transactions, and returns the first. */
uint32_t precedence_add_nodes(struct precedence *g, uint32_t count);

/** An edge from a node to itself is ignored. KEY is only for the description. */
void precedence_add(struct precedence *g, uint32_t from, uint32_t to, enum precedence_reason reason, uint32_t key);

/** True if there is a cycle; then it is appended to OUT, like "T1 -wr(key 3)-> T2 -time-> T1". */
bool precedence_find_cycle(const struct precedence *g, struct buf *out);

#endif

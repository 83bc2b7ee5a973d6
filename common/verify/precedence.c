/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/precedence.h"

#define NONE UINT32_MAX

struct precedence_edge {
	uint32_t from, to, key;
	enum precedence_reason reason;
};

/* The edges as one linked list for each node. */
struct adjacency {
	const struct precedence *g;
	uint32_t *first; /* by node */
	uint32_t *next;  /* by edge */
};

void precedence_init(struct precedence *g, uint32_t txn_count)
{
	*g = (struct precedence){.txn_count = txn_count, .node_count = txn_count};
}

void precedence_release(struct precedence *g)
{
	free(g->edges);
	*g = (struct precedence){0};
}

uint32_t precedence_add_nodes(struct precedence *g, uint32_t count)
{
	g->node_count += count;
	return g->node_count - count;
}

void precedence_add(struct precedence *g, uint32_t from, uint32_t to, enum precedence_reason reason, uint32_t key)
{
	KV_ASSERT(from < g->node_count && to < g->node_count);
	if (from == to)
		return;
	if (g->edge_count == g->edge_capacity) {
		g->edge_capacity = MAX(g->edge_capacity * 2, 256u);
		g->edges = xrealloc(g->edges, g->edge_capacity * sizeof(g->edges[0]));
	}
	g->edges[g->edge_count++] = (struct precedence_edge){from, to, key, reason};
}

static uint32_t *array_of_none(uint32_t count)
{
	uint32_t *array = xcalloc((size_t)count + 1, sizeof(array[0]));
	memset(array, 0xFF, count * sizeof(array[0]));
	return array;
}

/* The last transaction on some cycle, or NONE. Every cycle has one, because the other nodes only form chains. */
static uint32_t find_txn_on_cycle(const struct adjacency *a)
{
	enum { NEW, ON_PATH, DONE };
	const struct precedence *g = a->g;
	uint8_t *state = xcalloc((size_t)g->node_count + 1, 1);
	uint32_t *path = array_of_none(g->node_count), *untried = array_of_none(g->node_count), found = NONE;
	memcpy(untried, a->first, g->node_count * sizeof(untried[0]));
	for (uint32_t root = 0; root < g->node_count && found == NONE; root++) {
		uint32_t depth = 0;
		if (state[root] == NEW)
			path[depth++] = root;
		while (depth > 0 && found == NONE) {
			uint32_t node = path[depth - 1], edge = untried[node];
			state[node] = edge == NONE ? DONE : ON_PATH;
			if (edge == NONE) {
				depth--;
				continue;
			}
			untried[node] = a->next[edge];
			uint32_t to = g->edges[edge].to;
			if (state[to] == NEW)
				path[depth++] = to;
			while (state[to] == ON_PATH && found >= g->txn_count) {
				KV_ASSERT(depth > 0);
				found = path[--depth];
			}
		}
	}
	free(state);
	free(path);
	free(untried);
	return found;
}

/* Fills VIA, by node, with the edge that reaches it on a shortest path from START, until START itself is reached. */
static void search_from(const struct adjacency *a, uint32_t start, uint32_t *via)
{
	uint32_t *queue = array_of_none(a->g->node_count), count = 0;
	queue[count++] = start;
	for (uint32_t i = 0; via[start] == NONE; i++) {
		KV_ASSERT(i < count);
		for (uint32_t edge = a->first[queue[i]]; edge != NONE; edge = a->next[edge]) {
			uint32_t to = a->g->edges[edge].to;
			if (via[to] == NONE) {
				via[to] = edge;
				queue[count++] = to;
			}
		}
	}
	free(queue);
}

static void describe(const struct adjacency *a, uint32_t start, struct buf *out)
{
	static const char *const reasons[] = {"ww", "wr", "rw"};
	const struct precedence *g = a->g;
	uint32_t *via = array_of_none(g->node_count), *cycle = array_of_none(g->node_count), count = 0;
	search_from(a, start, via);
	for (uint32_t node = start; count == 0 || node != start; node = g->edges[via[node]].from)
		cycle[count++] = via[node];
	while (count-- > 0) {
		const struct precedence_edge *e = &g->edges[cycle[count]];
		if (e->from >= g->txn_count)
			continue;
		if (e->reason == PRECEDENCE_TIME)
			buf_printf(out, "T%u -time-> ", e->from);
		else if (e->reason == PRECEDENCE_SENT)
			buf_printf(out, "T%u -sent-> ", e->from);
		else
			buf_printf(out, "T%u -%s(key %u)-> ", e->from, reasons[e->reason], e->key);
	}
	buf_printf(out, "T%u", start);
	free(via);
	free(cycle);
}

bool precedence_find_cycle(const struct precedence *g, struct buf *out)
{
	struct adjacency a = {g, array_of_none(g->node_count), array_of_none(g->edge_count)};
	for (uint32_t i = 0; i < g->edge_count; i++) {
		a.next[i] = a.first[g->edges[i].from];
		a.first[g->edges[i].from] = i;
	}
	uint32_t start = find_txn_on_cycle(&a);
	if (start != NONE)
		describe(&a, start, out);
	free(a.first);
	free(a.next);
	return start != NONE;
}

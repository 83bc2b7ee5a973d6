/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The pieces (node.h) of a root or plain value in a treap with counts. Finding, inserting and removing by position take O(log n),
 * however much a root has buffered. Its ranks come from addresses, which clients cannot predict; the shape decides no result
 * on a well-formed value. Private to this folder.
 */
#ifndef KV_COLLECTION_ROPE_H
#define KV_COLLECTION_ROPE_H

#include "base/arena.h"
#include "collection/node.h"

/** The items at the positions from `from` up to, but without, `to`. */
struct coll_span {
	uint32_t from, to;
};

static inline uint32_t coll_span_count(struct coll_span span) { return span.to - span.from; }

/** Zero-initialised, it is empty. All is read-only. */
struct coll_rope {
	struct coll_knot *top;
	uint32_t count;
	size_t piece_count, run_size;
};

/** Memory from an ARENA without a limit. Like xmalloc, it does not fail. */
static inline void *coll_alloc(struct arena *arena, size_t size)
{
	void *memory = arena_alloc(arena, size);
	KV_ASSERT(memory);
	return memory;
}

/** The rope lives in ARENA, and borrows the bytes of the runs. */
struct coll_rope coll_rope_of(const struct coll_node *node, struct arena *arena);

/** Adds all pieces to NODE. */
void coll_rope_list(const struct coll_rope *rope, struct coll_node *node);

/** The piece that holds POSITION, and the position at which it starts. */
const struct coll_piece *coll_rope_at(const struct coll_rope *rope, uint32_t position, uint32_t *ret_start);

/** Likewise the last piece for which BEFORE holds, as it does for all earlier ones. NULL if there is none. */
const struct coll_piece *coll_rope_search(const struct coll_rope *rope,
					  bool (*before)(const void *context, const struct coll_piece *piece),
					  const void *context, uint32_t *ret_start);

/** Puts RUN, which may be empty, in the place of SPAN. */
void coll_rope_splice(struct coll_rope *rope, enum value_type type, struct coll_span span, struct coll_piece run,
		      struct arena *arena);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Why one run of a command cannot go on: pages are missing, bytes are malformed, or it has worked long enough.
 * A loop that may be long keeps its index outside the run, and asks coll_step before each turn. Private to this folder.
 */
#ifndef KV_COLLECTION_EFFORT_H
#define KV_COLLECTION_EFFORT_H

#include "collection/limits.h"
#include "collection/page.h"

/** A unit is the work of reading one item, or of copying BYTES_PER_COST bytes. */
enum { COST_ITEM = 1, COST_SEARCH = 8, COST_PAGE = 32, BYTES_PER_COST = 128 };

struct coll_effort {
	uint32_t budget; /* 0: none */
	uint64_t spent;
	uint32_t missing; /* about how many pages. Once it is not 0, reads only serve to find more of them */
	bool stepped, paused, malformed;
};

static inline enum coll_status coll_effort_status(const struct coll_effort *e)
{
	return e->malformed ? COLL_MALFORMED : e->missing ? COLL_MISSING : e->paused ? COLL_PAUSED : COLL_DONE;
}

static inline bool coll_halted(const struct coll_effort *e) { return coll_effort_status(e) != COLL_DONE; }

static inline uint32_t coll_missing_max(const struct coll_effort *e)
{
	return e->budget ? COLL_AHEAD_PAGES : COLL_RESTART_PAGES;
}

/** Whether to take a step. The first of a run never pauses, so every run makes progress. */
static inline bool coll_step(struct coll_effort *e, uint64_t cost)
{
	e->paused |= e->budget && e->stepped && e->spent >= e->budget;
	e->stepped = true;
	e->spent += cost;
	return !e->paused && !e->malformed && e->missing < coll_missing_max(e);
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/** A collection with its pages in memory, and a cache that keeps no more of them than collection/page.h demands. */
#ifndef KV_TESTS_SUPPORT_PAGED_H
#define KV_TESTS_SUPPORT_PAGED_H

#include "collection/command.h"
#include "collection/flush.h"

struct paged_page {
	struct buf bytes;
	uint64_t asked; /* the last run that asked for it */
	uint8_t *lent;  /* a copy that ends with the run */
};

struct paged {
	/* Settings. */
	uint32_t page_size, budget, effort, size_max;
	uint64_t now_ms;
	bool cold;   /* every call starts without pages */
	bool drafts; /* commands use `draft` */

	enum value_type type;
	bool exists;
	struct buf value, reply;
	struct coll_draft draft;
	uint32_t place_bits;      /* of its flushes; may be set */
	struct paged_page *pages; /* by paged_index */
	uint64_t page_limit, stamps, seed;
	struct coll_pages source;
	uint64_t run, kept_since;
	struct buf asked; /* numbers, in this run */

	uint64_t page_count, reads, written_size, runs;
	size_t held_max, page_size_max, writes_max;
};

void paged_init(struct paged *p, uint32_t page_size);
void paged_release(struct paged *p);

#define PAGED(name, page_size)                                                                                     \
	CLEANUP(paged_release) struct paged name;                                                                  \
	paged_init(&(name), page_size)

/** Runs the words of a line, or "flatten". The keys "a", "b" and so on are those of the array P. The reply is that of P[0]. */
const char *paged_run(struct paged *p, const char *format, ...) PRINTF_LIKE(2, 3);

/** The value, after it has taken over the changes of the draft. */
struct slice paged_value(struct paged *p);

enum coll_status paged_plan(struct paged *p, struct coll_flush *flush);
bool paged_commit(struct paged *p, const struct coll_flush *flush);

/** Flushes until none is due. */
void paged_settle(struct paged *p);

/** Asserts that the root names exactly the pages that exist. */
void paged_check(struct paged *p);

/** A page number without the byte that says how its tree is placed. */
static inline uint32_t paged_index(uint64_t number) { return (uint32_t)number; }

#endif

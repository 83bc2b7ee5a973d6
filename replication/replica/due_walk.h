/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A walk over the rows of one partition's due index (index/due.h) up to some time, a page at a time.
 *
 * Each row's record is read in its slot, so no write comes between judging it and changing its rows. The walk itself removes a row that
 * the record does not need, and moves one that is early. Its owner sees only the records that are really due.
 *
 * A walk begins at the partition's cursor, past the engine's deletion markers, and leaves it at the first row that is left. Callbacks
 * never run within a call of the owner.
 */
#ifndef KV_REPLICATION_REPLICA_DUE_WALK_H
#define KV_REPLICATION_REPLICA_DUE_WALK_H

#include "replication/index/due.h"

struct due_walk;

/** Borrowed for the callback. */
struct due_visit {
	const struct disk_key *key;
	const struct record *rec; /* except for an UNFINISHED row: not locked, and a string may lack its value */
	bool postponed;           /* an earlier visit has made this row */
};

struct due_walk_plan {
	uint16_t partition;
	enum due_kind kind;
	uint64_t until_ms;  /* included */
	bool reviews;       /* the walk leaves the cursor alone, */
	uint64_t review_ms; /* and begins here */
	/**
	 * An EXPIRY row is removed after this, and any other stays. It must not end the walk. NULL in a review that only prunes: it takes
	 * no record for due, so `until_ms` may lie ahead.
	 */
	void (*visit)(struct node_core *core, void *owner, const struct due_visit *visit);
	/** The page is through. No row behind it is before NEXT_MS. MORE: due_walk_on may follow. */
	void (*paused)(struct node_core *core, void *owner, bool more, uint64_t next_ms);
	void *owner;
	uint64_t *field_rows; /* optional: counts the rows that stay only for the fields of a hash */
};

/** Begins with the first page, of at most DUE_ROWS rows as all are. Never NULL. */
struct due_walk *due_walk_start(struct node_core *core, const struct due_walk_plan *plan);
void due_walk_on(struct node_core *core, struct due_walk *w);

/** Ends and frees W at any point. NULL is allowed. */
void due_walk_end(struct node_core *core, struct due_walk *w);

/** Gives the visited record another row, which counts as postponed: it has a value. Does nothing for DUE_NEVER. */
void due_walk_add(struct node_core *core, const struct due_visit *visit, struct due_time at);

#endif

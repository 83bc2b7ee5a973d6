/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Removes what no archive mark within the archive's retention needs, in a thread of its own.
 *
 * A mark is removed only after a newer one has recorded that it is no longer kept, so that readers can tell an expired mark from a lost
 * one. Marks go before their data. All objects of a mark are later than its `since`, so everything up to the `since` of the oldest
 * mark is garbage, including what crashed archivers left. Full storage takes no newer mark, so after a failed put, expired marks
 * are removed at once, if the oldest one that stays is whole.
 *
 * It also ends the term if someone else has removed what the newest mark needs. The next term takes a new base.
 */
#ifndef KV_CLI_ARCHIVE_RETENTION_H
#define KV_CLI_ARCHIVE_RETENTION_H

#include "cli/archive/term.h"

struct retention {
	struct term *term;              /* private, and all below */
	struct object_id orphans_after; /* of earlier archivers */
	bool has_orphans;
	uint64_t removed; /* all that only older marks than this need is gone */
	uint64_t runs;
	pthread_mutex_t running;
	pthread_t thread;
};

/** IDENTITY with the --keep, --backlog and --backlog-size that were given. */
struct archive_identity retention_with_flags(struct archive_identity identity, const struct args *args);

/**
 * Applies the flags to T's identity, which the caller then stores, and reports what they remove.
 * MARKS are those at the start of the term. Objects of earlier archivers after ORPHANS_AFTER belong to no mark; NULL: unknown.
 */
void retention_start(struct retention *r, struct term *t, const struct mark_list *marks,
		     const struct object_id *orphans_after);

/** Waits for the thread; the term is over. With FINISH, it then removes what is due. */
void retention_stop(struct retention *r, bool finish);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An archiver's term: the time for which it holds the cluster's archive lock, and what its threads share meanwhile.
 *
 * A thread renews the lock. Any thread may end the term, and all others then wind down. Every call is thread-safe but term_begin and
 * term_release.
 *
 * While the storage fails, the lock is not renewed, so that a spare can take it. Without a spare, the term goes on and keeps its work.
 */
#ifndef KV_CLI_ARCHIVE_TERM_H
#define KV_CLI_ARCHIVE_TERM_H

#include <pthread.h>
#include <stdatomic.h>

#include "cli/archive/owner.h"
#include "cli/ctl/ctl.h"

struct term {
	/* Set by the caller before term_begin, and read-only then. */
	struct ctl *ctl;
	const struct archive *archive;
	uint64_t lock_token;
	uint64_t interval_ms;
	bool once; /* it ends after one archive mark, and at the first failure but a rate limit */

	/* Set before any other thread needs them. */
	struct archive_identity identity;
	uint64_t keep_ms;             /* that of the identity, or for ever */
	void (*make_room)(void *arg); /* called when a put has failed */
	void *make_room_arg;

	_Atomic bool failing;     /* the storage has failed since the last put that succeeded */
	uint64_t token;           /* in the names of objects; set before the first is written */
	_Atomic uint64_t mark_ms; /* of the newest stored mark; 0: none */
	/* Retention: the oldest mark to keep, and the same as the newest stored mark says it. Only older ones may be removed. */
	_Atomic uint64_t first_wanted, first_stored;
	_Atomic bool damaged; /* it was ended so that the next term takes a new base */

	_Atomic uint64_t objects; /* private, and all below */
	_Atomic bool ending, over;
	struct error why;
	pthread_t renewer;
};

void term_begin(struct term *t);

/** Ends the term with WHY, or for NULL without an error, unless it has ended. */
void term_end(struct term *t, const struct error *why);

/** Also true after Ctrl-C. */
bool term_is_over(const struct term *t);

/** Unlocks, after all other threads have stopped. Returns the error that ended the term. KV_CONDITION_FAILED: the lock was lost. */
enum kv_status term_release(struct term *t, struct error *err);

/** Waits for MS. False if the term is over. */
bool term_sleep(const struct term *t, uint64_t ms);

/** Reports the storage's failure WHY, which is number FAILURES in a row, and backs off. False if the term is over. */
MUST_USE bool term_retry(struct term *t, unsigned failures, const struct error *why);

/** The same for a failure of the cluster. One that no retry can fix ends the term. WHAT says what failed. */
MUST_USE bool term_retry_request(struct term *t, unsigned failures, const char *what, const struct kv_error *err);

/** True for the failures of an archive that no retry can fix. */
bool term_is_refusal(enum kv_status status);

/** Renews the lock at once. False if that fails. */
bool term_renew(struct term *t);

/** A new ID, and the highest so far. */
struct object_id term_next_id(struct term *t);
struct object_id term_last_id(const struct term *t);

/* These try until they succeed, and return false only if the term is over. */

/** Ends the term if another cluster has stored an archive mark after LAST. */
MUST_USE bool term_check_marks(struct term *t, const struct mark_id *last);

/** Ends the term if the archive is no longer this cluster's. */
MUST_USE bool term_put(struct term *t, const char *name, struct slice object);

/** Stores CONTENT under a new ID. */
MUST_USE bool term_store(struct term *t, struct slice content, struct object_ref *ret);

/** Stores CHAIN as a list, and leaves it with that list as its only member. */
MUST_USE bool term_store_list(struct term *t, struct chain *chain);

/** Adds a stored segment to CHAIN. */
MUST_USE bool term_link(struct term *t, struct chain *chain, const struct object_ref *segment);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The audit log of a node: JSON lines, queued by any thread and written by a thread of its own. audit_event.h makes
 * the lines.
 *
 * Anyone who can connect can cause failed logins and denials at will, and any user some acts. So that they cannot push
 * out what matters more, the acts of admins have their own queue and their own file, and each other kind has a budget
 * of lines (a token bucket). Events beyond it are counted by user and host, and the counts are written once a second.
 *
 * A running node never drops an administrative line. If its file cannot be written it goes to the process's log, and while the
 * writer hangs on either, audit_has_room stops further acts.
 */
#ifndef KV_SERVER_ACCESS_AUDIT_H
#define KV_SERVER_ACCESS_AUDIT_H

#include "base/ilist.h"
#include "base/jsonw.h"
#include "server/access/caller.h"
#include "server/sys/stats.h"

#define AUDIT_BURST           20000u /* lines of one kind, other than AUDIT_ADMIN */
#define AUDIT_LINES_PER_SEC   1000u  /* after the burst */
#define AUDIT_TALLIES_MAX     64u    /* pairs of user and host that are counted apart, for each kind */
#define AUDIT_TALLY_US        (1 * USEC_PER_SEC)
#define AUDIT_PAUSE_US        (10 * USEC_PER_MSEC) /* between two batches */
#define AUDIT_EXIT_US         (5 * USEC_PER_SEC)   /* how long a node that stops waits for the writer */
#define AUDIT_ACCESS_SIZE_MAX (8u << 20)           /* bytes that wait to be written */
#define AUDIT_ADMIN_SIZE_MAX  (1u << 20)
#define AUDIT_TEXT_MAX        256u /* bytes of a key or another text from a client */

#define AUDIT_FULL_TEXT "the audit log is not being written, so administrative acts are refused; check its disk"

/** AUDIT_ACT is an act of a user who is not an admin. The kinds before AUDIT_ADMIN have a budget. */
enum audit_kind { AUDIT_LOGIN, AUDIT_LOGIN_FAILED, AUDIT_DENIED, AUDIT_ACT, AUDIT_ADMIN };

/** Copied by audit_new, except for STATS. */
struct audit_config {
	const char *directory, *node;
	uint64_t file_size;
	uint32_t keep; /* rotated files */
	struct server_stats *stats;
};

/** A line in the making. */
struct audit_line {
	struct jsonw json;   /* public: inside the line's object */
	struct audit *audit; /* private, and all below */
	enum audit_kind kind;
	struct ilink link;
	struct buf text;
};

/** Starts the thread. Never NULL. */
struct audit *audit_new(const struct audit_config *config);

/**
 * Ends the open lines as IN_DOUBT, and writes all that is queued. After AUDIT_EXIT_US it leaves a hanging writer behind, and logs the
 * administrative lines that are still queued. No other thread uses it. NULL is allowed.
 */
void audit_free(struct audit *audit);

/** False if too many administrative lines wait to be written, so that no further act may begin. NULL is allowed. */
bool audit_has_room(struct audit *audit);

/**
 * Begins a line about USER (empty: anonymous) on the connection of CALLER. NULL if the log is off, or the event has
 * only been counted.
 */
struct audit_line *audit_begin(enum audit_kind kind, const struct caller *caller, const char *user);

/** Adds the outcome, queues the line and frees it. Any thread. LINE may be NULL. */
void audit_end(struct audit_line *line, enum kv_status status, struct slice message);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds out in batches whether keys have changed elsewhere, for parked waits (wait.h).
 *
 * The problem: a replica may miss a write, so a wait has to look at a quorum now and then. A strong read for each of thousands
 * of idle keys would keep the nodes busy.
 *
 * The caller knows that this core's copy is unchanged. One READ_MANY to each other member of the nearest quorum asks for the
 * versions of many keys. If all of them still have the version of the last strong read, no later write has reached a quorum.
 * Anything else, failures included, proves nothing and is left to a strong read.
 */
#ifndef KV_REPLICATION_FEED_RECHECK_H
#define KV_REPLICATION_FEED_RECHECK_H

#include "replication/core/call.h"

struct recheck;

/** May free R. */
typedef void recheck_fn(struct node_core *core, struct recheck *r, bool is_unchanged);

/** The caller's, and private; starts zeroed. */
struct recheck {
	struct recheck **place; /* in its batch; NULL unless it runs */
	struct version version;
	bool differs;
	recheck_fn *done;
};

/** Batches. Private. */
struct rechecks {
	struct ilist open, sent;
};

void rechecks_init(struct node_core *core);

/** All rechecks have ended or are cancelled. */
void rechecks_release(struct node_core *core);

/**
 * Compares the other copies of KEY, which this core holds, with VERSION. DONE runs once, never within this call. False if that
 * cannot be done now, as during a move.
 */
MUST_USE bool recheck_start(struct node_core *core, struct recheck *r, uint32_t bucket, struct slice key,
			    struct version version, recheck_fn *done);

static inline bool recheck_is_running(const struct recheck *r) { return r->place != NULL; }

/** DONE will not run. Accepts a recheck that is not running. */
void recheck_cancel(struct recheck *r);

/** Sends what was started in this step. */
void rechecks_send(struct node_core *core);

#endif

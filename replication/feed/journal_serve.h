/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Answers FEED requests from a journal: from its tail in memory if that reaches back far enough, otherwise from disk.
 *
 * A follower has one request open at a time, which is parked until there is a note. So a slow follower costs nothing
 * here, and a busy one gets its notes in batches. With both
 * `from_now` and `waits`, it is a barrier: the reply waits until the core's earlier writes are durable.
 *
 * Any request keeps the journal active. A request that cannot be
 * served now is dropped, and the follower repeats it.
 */
#ifndef KV_REPLICATION_FEED_JOURNAL_SERVE_H
#define KV_REPLICATION_FEED_JOURNAL_SERVE_H

#include "replication/feed/journal.h"

/** All private. */
struct journal_askers {
	struct ilist parked; /* oldest first */
	struct ilist woken, scanning;
	uint32_t parked_count, scanning_count;
};

void journal_askers_init(struct node_core *core);
void journal_askers_release(struct node_core *core);

void journal_asked(struct node_core *core, node_id from, const struct msg *m);

/** J has a new note. journal_askers_run answers its parked requests. */
void journal_askers_wake(struct node_core *core, struct journal *j);
void journal_askers_run(struct node_core *core);

/** Answers the requests that have waited for FEED_PARK_US, or all of them. */
void journal_askers_tick(struct node_core *core);
void journal_askers_answer_all(struct node_core *core);

#endif

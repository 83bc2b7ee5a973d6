/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Watches, as the node that a client polls serves them (docs/internals/watches.md).
 *
 * A note only marks its key as dirty. Every event is the result of a strong read that began after the poll arrived.
 * That is why no event shows a write that never took effect, and why a key never goes back, whichever node is polled.
 *
 * All state here is soft. A poll continues its watch only if its cursor came with the last page of events; otherwise
 * the watch is built anew from the cursor. A watch that is not polled keeps a bounded number of dirty keys. Beyond that
 * it remembers only which stretch of a journal it has missed, and fetches that later.
 */
#ifndef KV_REPLICATION_FEED_WATCH_H
#define KV_REPLICATION_FEED_WATCH_H

#include "replication/feed/follow.h"
#include "replication/feed/note.h"
#include "replication/feed/read_window.h"

/** All private, but for by_id.count. */
struct watches {
	struct hmap by_id;
	struct hmap groups; /* watches of the same prefix */
	struct hmap dirty;  /* by watch and key */
	size_t bytes;       /* of the watches themselves */
	size_t dirty_bytes;
	struct ilist due;
	struct ilist list_line; /* watches that wait for a turn to list a page */
	uint32_t list_turns;    /* taken */
	struct read_window list_window;
	struct watch_newest
		*newest; /* ARCHIVE_NEWEST_MAX; NULL unless there has been a watch of all buckets since `given` */
	uint64_t *given; /* fingerprints of recent events; NULL while there is no watch */
};

void watches_init(struct node_core *core);
void watches_release(struct node_core *core);

/** A poll. It is answered exactly once: by its deadline, or within FEED_FIRST_US if it has no cursor. */
void watch_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us);

void watches_run(struct node_core *core);

/** Ends every poll as if its deadline had come. */
void watches_answer_all(struct node_core *core);

/* From follow.c. None of these ends a poll or frees a watch. */

void watches_note(struct node_core *core, const struct source *source, const struct note *note);

/** Notes of NODE were deleted before F read them. */
void watches_missed(struct node_core *core, struct follow *f, node_id node);

void watches_nodes_added(struct follow *f);

/** Every core of NODE has told its position. */
void watches_node_heard(struct node_core *core, struct follow *f, node_id node);

/** The sources of NODE are about to be replaced. */
void watches_node_reset(struct node_core *core, struct follow *f, node_id node);

/** DRAINED: F has read its journals to their end. */
void watches_node_removed(struct node_core *core, struct follow *f, node_id node, bool drained);

/** F has taken a new map. */
void watches_map_changed(struct node_core *core, struct follow *f);

/** The index of NODE, which was removed, has passed to a new node. WHOLE: nobody has held it in between. */
void watches_node_succeeded(struct node_core *core, struct follow *f, node_id node, bool whole);

/** The number of partitions in which F is impaired has changed. */
void watches_wake(struct node_core *core, struct follow *f);

#endif

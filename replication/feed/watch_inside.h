/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the files of watch.h share:
 *
 *   watch.c         the life of a watch, and what a poll does next
 *   watch_keys.c    dirty keys, and the reads that make events of them
 *   watch_nodes.c   the position in each node's journals: catching up, holes, removed nodes
 *   watch_late.c    skipping the events that a returning node's notes would repeat
 *   watch_list.c    the present state, for `initial` and after a resync
 *   archive_mark.c  the archive marks of the watch of all buckets
 *   watch_reply.c   the reply
 */
#ifndef KV_REPLICATION_FEED_WATCH_INSIDE_H
#define KV_REPLICATION_FEED_WATCH_INSIDE_H

#include "proto/scan_pager.h"
#include "replication/feed/cursor.h"
#include "replication/feed/feed.h"

struct watch_group {
	struct hmap_node node;
	struct ilist watches;
	uint64_t bucket;
	size_t size;
	uint8_t prefix[];
};

struct watch_node {
	hlc_t position; /* as of the last cursor */
	uint8_t state;  /* enum cursor_state */
	bool joined;    /* later notes come from the follower, or are covered by a lag */
	bool resharded; /* dirty keys may have notes from journals that the node no longer has */
};

/** A core whose last note for the watch is above its node's position. */
struct watch_core {
	struct cursor_ahead at;
	hlc_t noted;
};

/** The version of a key that a watch of all buckets has delivered. */
struct watch_newest {
	uint64_t key_hash; /* salted with the watch's serial */
	struct version version;
};

struct reply_event {
	enum watch_event type;
	struct version version;
	struct blob *key, *value;
	uint64_t value_hash, expires_ms, fence;
	enum value_type value_type;
};

struct poll {
	bool open;
	bool keys_only;
	bool unfolds;       /* the server replaces the roots of large collections with whole values */
	bool may_want_mark; /* it wants none, but its client may soon */
	bool failing;       /* the last request of a listing has failed */
	bool full;          /* something did not fit */
	uint64_t client, id;
	usec_t arrived_us, deadline_us;
	usec_t first_us; /* when it got its first event */
	uint32_t limit;
	struct reply_event *events;
	uint32_t count, capacity;
	size_t bytes;            /* of their keys and values */
	uint64_t unfolded_bytes; /* of those whole values, as their roots estimate them */
};

enum watch_stage {
	WATCH_NEW,     /* it has no position yet */
	WATCH_LOST,    /* it has lost its position, and owes a RESYNC */
	WATCH_RUNNING, /* it lists, or else follows */
};

struct watch {
	struct hmap_node node;
	struct core_timer timer;
	struct ilink follow_link, group_link, due_link;
	struct follow *follow;
	struct watch_group *group;
	uint64_t id;
	uint64_t serial; /* salts its fingerprints; a resync changes it */
	uint64_t ticket; /* of the last page that had events */
	bool one_key, initial;
	bool unreplicated; /* see struct cursor */
	enum watch_stage stage;
	struct poll poll;
	usec_t wake_us; /* something is to be tried again then */

	struct watch_node *nodes; /* as many as the follower has */
	uint32_t node_count;
	struct watch_core *cores;
	uint32_t core_count;
	struct ilist lags;
	struct cursor_late late;

	struct ilist waiting, reading; /* dirty keys */
	uint32_t dirty_count, reading_count;
	uint32_t window;    /* keys read at a time */
	bool dropped_reads; /* the last poll has ended before some of its reads */

	bool listing;
	struct scan_pager list; /* zeroed unless it is listing */
	uint64_t list_barrier;  /* that the listing has yet to pass; 0: none */
	usec_t list_rest_us;
	struct ilink list_link; /* in watches.list_line; it keeps its place from one poll to the next */
	bool list_turn;         /* it may ask for one page */
	struct core_call list_call;
	struct key_reader list_reader;

	struct archive_marking
		*mark; /* NULL unless it follows all buckets; its keys then begin with their bucket (note.h) */
};

static inline struct slice watch_prefix(const struct watch *w)
{
	return slice_of(w->group->prefix, w->group->size);
}

static inline uint32_t watch_dirty_max(const struct watch *w)
{
	return w->mark ? ARCHIVE_DIRTY_MAX : WATCH_DIRTY_MAX;
}

static inline struct watch *watch_of_follow(const struct ilink *link)
{
	return container_of(link, struct watch, follow_link);
}

/** NULL unless the watch keeps a position for that core. */
static inline struct watch_core *watch_find_core(const struct watch *w, node_id node, uint32_t from_core)
{
	for (uint32_t i = 0; i < w->core_count; i++) {
		if (w->cores[i].at.node == node && w->cores[i].at.core == from_core)
			return &w->cores[i];
	}
	return NULL;
}

/** Has the watch looked at within this step, if it is being polled. */
void watch_make_due(struct node_core *core, struct watch *w);

/** The same at AT_US. Only while it is looked at. */
static inline void watch_wake_at(struct watch *w, usec_t at_us) { w->wake_us = MIN(w->wake_us, at_us); }

/** True if the follower hears no quorum of some partition in which W can have keys. */
bool watch_is_impaired(const struct node_core *core, const struct watch *w);

/** For how long changes of some of W's keys may have gone unnoticed, and at least 1; 0 if there is no outage. */
uint32_t watch_outage_ms(const struct node_core *core, const struct watch *w);

/** Notes may have been missed: drops all that the watch knows. */
void watch_lose(struct node_core *core, struct watch *w);

/* watch_keys.c */

/** Marks the note's key as dirty. False if the watch has no room for it. *KEY caches a copy of the key. */
MUST_USE bool watch_keys_add(struct node_core *core, struct watch *w, node_id node, uint32_t from_core,
			     const struct note *note, struct blob **key);
bool watch_keys_have_room(const struct node_core *core, const struct watch *w);
void watch_keys_read(struct node_core *core, struct watch *w);
void watch_keys_stop(struct watch *w);
void watch_keys_clear(struct node_core *core, struct watch *w);

/** Lowers POSITIONS, by node, below every note that is not dealt with. */
void watch_keys_hold_back(const struct watch *w, hlc_t *positions);

/** The same by core, in the order of w->cores. */
void watch_keys_hold_back_cores(const struct watch *w, hlc_t *positions);

/** Remembers that the watch has delivered this state of KEY, so that the notes of the other replicas cause nothing. */
void watch_keys_given(struct node_core *core, const struct watch *w, struct slice key, struct version version,
		      bool deleted);

/* watch_nodes.c */

/** Starts at the follower's present positions, or at those of C. */
void watch_nodes_begin(struct watch *w);
/** False if C may lack notes of a node whose index another one has taken since. */
bool watch_nodes_can_resume(const struct node_core *core, const struct cursor *c);

void watch_nodes_resume(struct node_core *core, struct watch *w, const struct cursor *c);

/** The watch is to fetch the note with STAMP again. */
void watch_nodes_defer(struct node_core *core, struct watch *w, node_id node, uint32_t from_core, hlc_t stamp,
		       usec_t rest_us);

/** The same, but not before another partition has its quorum again. Only if watch_nodes_can_park. */
void watch_nodes_park(struct watch *w, node_id node, uint32_t from_core, hlc_t stamp);
bool watch_nodes_can_park(const struct watch *w, node_id node, uint32_t from_core);

/** True unless notes of NODE were lost, skipped or put off. */
bool watch_nodes_has_all_notes(const struct watch *w, node_id node);
void watch_nodes_catch_up(struct node_core *core, struct watch *w);

/** True while old notes are on their way. */
bool watch_nodes_are_fetched(const struct watch *w);

/** The watch has taken the note with STAMP. */
void watch_nodes_noted(struct watch *w, node_id node, uint32_t from_core, hlc_t stamp);

/** The position in the journal of NODE that holds PARTITION, as of the last cursor. */
hlc_t watch_nodes_reach(const struct watch *w, node_id node, uint16_t partition);

/** True if the watch has been given all notes of the core FROM_CORE of NODE up to POSITION. */
bool watch_nodes_have_given(const struct watch *w, node_id node, uint32_t from_core, hlc_t position);

/** A position above every note that any node has made so far. */
hlc_t watch_nodes_after_now(const struct node_core *core);

/** Reads the notes of NODE above POSITION again. */
void watch_nodes_rewind(struct node_core *core, struct watch *w, node_id node, hlc_t position);

/** Brings w->nodes and w->cores up to date. */
void watch_nodes_advance(struct watch *w);
void watch_nodes_clear(struct node_core *core, struct watch *w);

/* watch_late.c */

/** Nothing that was written so far may be skipped. The positions are set. */
void watch_late_begin(const struct node_core *core, struct watch *w);

/** True if RESULT, which only notes of NODE from STAMP on have asked for, is left to the notes of the key's other replicas. */
bool watch_late_skips(struct node_core *core, struct watch *w, struct slice key, node_id node, hlc_t stamp,
		      const struct key_result *result);

/** NODE's note of VERSION was dealt with by a read that found an older version. */
void watch_late_void(struct watch *w, node_id node, struct version version);

/** After the positions have advanced. */
void watch_late_advance(struct watch *w);

/** After a node's state has changed: takes the skips back if the other nodes can no longer make up for them. */
void watch_late_judge(struct node_core *core, struct watch *w);

/* watch_list.c */

void watch_list_begin(struct watch *w);

/** W is not listing afterwards. A request in flight needs watch_list_stop. */
void watch_list_forget(struct watch *w);
void watch_list_next(struct node_core *core, struct watch *w);
bool watch_list_is_running(const struct watch *w);
void watch_list_stop(struct node_core *core, struct watch *w);

/* archive_mark.c. All but the first accept a watch of one bucket. */

struct archive_marking *archive_mark_new(struct watch *w);
void archive_mark_free(struct node_core *core, struct watch *w);

/** The watch has a new position, and owes nothing from the maps before EPOCH. */
void archive_mark_reset(struct node_core *core, struct watch *w, uint64_t epoch);
uint64_t archive_mark_epoch(const struct watch *w);

/** A poll wants the archive mark NUMBER, or none. */
void archive_mark_want(struct node_core *core, struct watch *w, uint64_t number);

/** While the running watch is looked at. May add the archive mark to the page, or lose the watch. False: no key may be read now. */
bool archive_mark_advance(struct node_core *core, struct watch *w);

/** Notes of NODE were deleted before the watch read them. */
void archive_mark_missed(struct watch *w, node_id node);

/** A note of NODE has made no event, because its version had not taken effect. The node may be rescuing that write. */
void archive_mark_void(struct watch *w, node_id node);

/* watch_reply.c */

/** True if the poll has room for COUNT more events with BYTES of keys and values. */
bool watch_reply_fits(const struct watch *w, uint32_t count, size_t bytes);

/** Takes references to the event's blobs. */
void watch_reply_add(struct node_core *core, struct watch *w, struct reply_event event);
void watch_reply_clear(struct watch *w);

/** What a cursor must have in `scope` and `cluster`. */
uint32_t watch_scope(uint64_t bucket, struct slice prefix, bool one_key);
uint32_t watch_cluster(const struct node_core *core);

/** Answers the poll with its events and the cursor. */
void watch_reply_send(struct node_core *core, struct watch *w);

/** Answers the poll with the news that some of its keys have no quorum. */
void watch_reply_outage(struct node_core *core, struct watch *w);
void watch_refuse(struct node_core *core, uint64_t client, uint64_t id, enum kv_status status, const char *text);

#endif

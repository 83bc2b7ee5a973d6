/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Hinted handoff: which keys a replica has missed, and pushing them to it when it is back.
 *
 * A hint names a key and a version, not a value: replay reads the node's own record as it is then and pushes it, so order
 * does not matter and many writes of a key are one hint. Hints never count for a quorum.
 *
 * A dirty mark is a row of the hint table too: leaf HINT_MARK_LEAF, which no key has. It says that the target may lack anything of
 * the partition, and is settled by an exchange, or by pushing all records.
 *
 * Bounded: beyond hints_max pending hints of a target, or HINT_AGE_MS of age, the whole partition is marked dirty for that target
 * instead, durably. The receiver grants how many keys may come (replication/handoff/hint_credit.h).
 *
 * A coordinator is a target too, for the writes that its own replica refused or did not store in time. It fetches those from the other
 * replicas. While its disk is full or stalled it only marks partitions, which adds no row for each write.
 *
 * When replicas change: a new member gets a mark from every old one that still owes another member something; what is owed
 * to a node that is no member any more, or no node of the cluster, is dropped; a node that is no replica itself any more
 * still delivers, or hands a mark on to a replica where the target is down (replication/handoff/hint_hand.h).
 */
#ifndef KV_REPLICATION_HINTS_H
#define KV_REPLICATION_HINTS_H

#include "base/hmap.h"
#include "base/ilist.h"
#include "proto/msg.h"
#include "replication/core/call.h"
#include "replication/core/step.h"
#include "replication/model/record.h"
#include "replication/peers/window.h"

struct cluster_map;
struct node_core;

#define HINT_MARK_LEAF    0xFFFFu
#define HINT_RECENT_COUNT 4096u

/** A hint or, of a dirty partition, a record, read from disk and waiting for credit. One allocation. */
struct hint_row {
	struct ilink link;
	uint16_t partition, leaf;
	uint32_t bucket;
	struct version ver; /* none: push whatever the record is */
	size_t key_size;
	uint8_t key[];
};

enum hint_phase {
	HINT_COUNTING,   /* at start: what is on disk from before */
	HINT_IDLE,       /* nothing to do, or the target is not up */
	HINT_ASKING,     /* for credit */
	HINT_SCANNING,   /* a page of hints is being read */
	HINT_PUSHING,    /* pages are pushed while there is credit */
	HINT_EXCHANGING, /* a dirty partition is compared with the target's */
	HINT_DROPPING,   /* a page of hints that nobody wants any more is being read */
};

/** A mark that a replica is asked to take over. */
struct hint_hand {
	struct core_call call;
	uint16_t partition;
	uint64_t epoch; /* of the map when it was asked */
	usec_t next_us; /* not before */
};

/** Hints for one node. */
struct hint_target {
	node_id node;
	uint64_t pending; /* estimate, never too low: hints on disk */
	struct hint_recent {
		uint64_t hash; /* of a key hinted lately: written again it counts once */
		struct version ver;
	} recent[HINT_RECENT_COUNT];
	uint64_t added; /* since the present pass began */
	uint64_t left;  /* seen by the present pass and not yet delivered */
	uint32_t keyed_count, dirty_count;
	uint8_t keyed[PARTITIONS_MAX / 8]; /* there may be hints of keys of it; never wrongly not */
	uint8_t dirty[PARTITIONS_MAX / 8];
	enum hint_phase phase;
	usec_t next_us;       /* not before */
	struct core_call ask; /* ASKING */
	uint32_t credit;
	uint32_t nearby_count; /* pushes that may be in flight at any distance: follows the target's grants */
	struct window window;
	struct ilist pushes;              /* of struct hint_push */
	uint32_t in_flight;               /* pushes, of this partition and earlier ones */
	uint32_t unsent;                  /* of them: the record is being read or looked for */
	uint64_t in_flight_bytes;         /* their sizes, added up */
	uint32_t last_size;               /* of the last key and record sent: the estimate for the next */
	uint16_t pushing[PARTITIONS_MAX]; /* pushes in flight, by partition */
	uint32_t partition;               /* of the pass; the map's count when the pass is over */
	bool whole;                       /* settling a dirty partition */
	bool whole_failed;
	uint32_t exchanges_failed; /* in a row */
	bool has_after;
	struct disk_key after; /* key points into after_key */
	struct blob *after_key;
	bool scan_outdated;   /* a hint was added while the page was read: read it again */
	struct ilist rows;    /* of struct hint_row: read and not yet pushed */
	bool page_last;       /* the partition has no row behind the page */
	uint64_t swept_epoch; /* of the map under which nothing was found that nobody wants any more */
	uint64_t drop_epoch;  /* DROPPING: of the map that says so */
	struct hint_hand hand;
	bool has_backlog;     /* it has been away, and no whole pass has ended since */
	bool pass_is_partial; /* the present pass began before it was back, or has put off a mark */
	/* By the wall clock, since hints outlive the process. */
	uint64_t owed_since_ms; /* nothing older is owed, except by marks from before the start; 0: nothing is */
	uint64_t pass_began_ms;
};

/** One key on its way to a target. */
struct hint_push {
	struct ilink link; /* in its target's pushes */
	struct hint_target *target;
	struct core_call call;
	uint64_t epoch; /* of the partition's row when the record was asked for */
	uint16_t partition, leaf;
	uint32_t bucket;
	struct blob *key;
	struct version ver;  /* of the hint; none for a record of a dirty partition */
	struct version sent; /* of the record pushed: all this node can hand over */
	uint32_t size;       /* of key and record; an estimate until it is sent */
	bool renewed;        /* a newer hint of the key was written meanwhile: keep it */
};

struct hints {
	struct hint_target *targets[NODES_MAX]; /* NULL until needed */
	node_id targets_end;                    /* none at or above it */

	/* As a receiver (hint_credit.h). */
	uint32_t mean_size;              /* of the keys and records pushed here lately; 0: none yet */
	usec_t asked_us[NODES_MAX];      /* when each sender asked last */
	usec_t given_us[NODES_MAX];      /* and was granted something */
	uint64_t mark_tokens[NODES_MAX]; /* of the last mark taken over for each node: the write that keeps it */
};

/** True while this node's disk should get neither the writes that it missed nor a hint for each. */
bool hints_disk_is_unfit(const struct node_core *core);

/** Notes that TARGET, which may be this node, may lack VER of a key. */
void hints_add(struct node_core *core, node_id target, uint16_t partition, uint16_t leaf, uint32_t bucket,
	       struct slice key, struct version ver, bool strong, bool tombstone);

/** What is kept for NODE; made if there is nothing yet. */
struct hint_target *hints_target(struct node_core *core, node_id node);

/** Whether a partition is marked for a target, and marking it durably. */
bool hints_is_dirty(const struct hint_target *t, uint32_t partition);
void hints_set_dirty(struct node_core *core, struct hint_target *t, uint32_t partition, bool dirty);

/** Whether there may be hints of keys of the partition, and taking note of it. */
bool hints_is_keyed(const struct hint_target *t, uint32_t partition);
void hints_set_keyed(struct hint_target *t, uint32_t partition, bool keyed);

/** Deletes the hint of a key. KEY needs no table and target. */
void hints_remove(struct node_core *core, struct hint_target *t, const struct disk_key *key);

/** Takes a hint's bytes apart; false if they are too few. */
MUST_USE bool hints_parse(struct slice value, struct version *ret_ver, hlc_t *ret_created);

/** A mark from before the start was read. */
void hints_found_mark(struct hint_target *target, uint32_t partition);

/** True once it is known what was left for TARGET before the start / true if the target is known to have all that was hinted. */
bool hints_are_counted(const struct node_core *core, node_id target);
bool hints_are_delivered(const struct node_core *core, node_id target);

/**
 * True while TARGET has not been offered what it missed while it was away. One whole pass ends that, so hints that later writes add, or
 * that the target refuses, cannot prolong it.
 */
bool hints_have_backlog(const struct node_core *core, node_id target);

/** True if this core may owe a record of the partition to NODE. */
bool hints_owe_node(const struct node_core *core, node_id node, uint32_t partition);

/** True if this core may have a write that no quorum has: the replicas of some partition that it owes nothing are no majority. */
bool hints_owe_quorum(const struct node_core *core);

/** One target's, for status. */
uint64_t hints_pending(const struct node_core *core, node_id target);
uint32_t hints_dirty(const struct node_core *core, node_id target);
uint64_t hints_age_ms(const struct node_core *core, node_id target);

#endif

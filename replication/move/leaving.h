/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Giving up partitions: removing what this core still has of those whose row does not name this node.
 *
 * One at a time, in the background: is there anything? Then, once every node that can be reached has the map, the members are
 * given what this node alone may hold: eventual writes that it acknowledged before it stopped or lost its links, and attempts of strong
 * ones that took the place of such a write. That is what was written since a majority was last known to have the same, or all. Merkle tree
 * leaves that a majority has exactly as this node does are skipped, which is usually all of them. Eventual writes are
 * pushed. What strong operations wrote is never pushed from outside the row; op_hand_over looks whether a replica has it. When
 * a majority of the members has all that, or after LEAVING_WAIT_US, the range goes.
 *
 * A node that becomes a member anew begins with an empty range. If it still had to hand over from that range, it does so first, to
 * the old members: the move waits. If that is what a majority of the new members is doing, strong writes cannot be looked after then.
 *
 * Hints for others stay: their replay finds the record gone and brings the members in step by a read of all of them.
 */
#ifndef KV_REPLICATION_LEAVING_H
#define KV_REPLICATION_LEAVING_H

#include "proto/msg.h"
#include "replication/core/call.h"

struct node_core;

/** What is known of one partition's range. */
struct leaving_partition {
	bool member;      /* of the row at the last map */
	bool full;        /* as a replica, not only as one to be */
	bool left;        /* the range may hold something, and should not */
	uint64_t epoch;   /* of the row then */
	usec_t failed_us; /* when it could not be handed over first; 0: never yet */
	hlc_t since;      /* writes from then on are handed over */
	hlc_t common;     /* a majority had all that was here then; 0: not in this life */
	hlc_t late;       /* when a write came in last that was not new */
	uint32_t
		failures; /* passes over the range that a ballot ended which came to nothing although a majority was up */
};

enum { LEAVING_PAGE_ROWS = 64 };
_Static_assert(ROW_MAX <= 16, "a member a bit");

enum leaving_phase {
	LEAVING_NOTHING,
	LEAVING_LOOKING,   /* is there a row? */
	LEAVING_COMPARING, /* the members are asked for their leaves */
	LEAVING_READING,   /* a page to hand over from */
	LEAVING_PUSHING,   /* its rows are on their way to the members */
	LEAVING_UNLISTING, /* all is handed over: a page whose keys leave the index */
	LEAVING_WAITING,   /* too much is in flight to go on with the page */
};

/** A row on its way to the members. */
struct leaving_push {
	struct core_call call;
	uint32_t waits; /* members, by position, that have not answered */
};

struct leaving {
	struct leaving_partition *items; /* private: one a partition of the map */
	uint32_t count;
	uint32_t left_count; /* with `left` */
	hlc_t common_max;    /* nothing in items was common later */
	enum leaving_phase phase;
	uint16_t partition; /* at work on, unless phase is NOTHING; or where to look next */
	bool outdated;      /* the row has changed meanwhile: what is being read does not count */
	uint64_t epoch;     /* of the row that is told */
	usec_t next_us;     /* not before */
	usec_t lagging_us;  /* since when a node that is up has an older map; 0: none has */
	/* comparing */
	bool compared; /* in this pass over the range */
	struct core_call compare;
	uint32_t compare_waits;                 /* members, by position, that have not answered */
	uint16_t holders[LEAVES_PER_PARTITION]; /* of each leaf: members, by position, that have all of it */
	/* pushing */
	uint32_t push_count; /* rows pushed */
	struct leaving_push pushes[LEAVING_PAGE_ROWS];
	uint32_t left;         /* answers awaited, with those of ballots */
	uint32_t ballots_lost; /* of this page: that came to nothing */
	uint32_t lacking;      /* members, by position, that did not take all of this page */
	usec_t push_us;        /* give up waiting */
	bool page_last;
	struct blob *cursor; /* of the next page; NULL: the start */
};

/** True while PARTITION, of which this node was a member, has to be handed over before a move may empty it. */
bool leaving_owes(const struct node_core *core, uint16_t partition);

/** VER was stored in PARTITION; another node was found to have the same as this one. */
void leaving_note_stored(struct node_core *core, uint16_t partition, struct version ver);
void leaving_note_equal(struct node_core *core, uint16_t partition);

/** A map came into force. */
void leaving_set_map(struct node_core *core);
void leaving_tick(struct node_core *core);
void leaving_release(struct node_core *core);

/** True if nothing is left to give up: a node that leaves the cluster may go. */
bool leaving_is_done(const struct node_core *core);

/** True if this node leaves, and this core has no partition and owes nobody anything any more. */
bool leaving_is_drained(const struct node_core *core);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Follows the journals of one bucket on every core of every node, for all watches of that bucket on this core. Each
 * source has one long poll open, so the traffic does not grow with the number of watches.
 *
 * A follower starts at the present and keeps no notes: it hands each one to the watches (watch.h), which fetch older
 * ones themselves. It lives while it has a watch.
 */
#ifndef KV_REPLICATION_FEED_FOLLOW_H
#define KV_REPLICATION_FEED_FOLLOW_H

#include "replication/core/call.h"

struct follow;

/** One core of one node. */
struct source {
	struct core_call call, barrier;
	uint64_t barrier_asked, barrier_passed; /* numbers of follow_new_barrier */
	struct follow *follow;
	node_id node;
	uint32_t core;
	bool heard;      /* it has told a position */
	bool drained;    /* it will note nothing more */
	hlc_t position;  /* the watches have been given all notes up to it */
	usec_t heard_us; /* last reply */
};

struct followed_node {
	struct source **sources; /* one for each core; only the first until the node has said how many it has */
	uint32_t count;          /* 0: the node was removed */
	bool heard;              /* all of them are */
};

/** How many watched prefixes have one size. */
struct prefix_size {
	uint32_t size, groups;
};

struct follow {
	struct ilink link;
	uint64_t bucket;             /* or FEED_ALL_BUCKETS */
	usec_t hurried_until_us;     /* see follow_hurry */
	struct followed_node *nodes; /* by index */
	uint32_t node_count;
	uint32_t tenure; /* the newest in the map */
	uint64_t barrier_last;
	usec_t began_us, judged_us;
	uint32_t impaired;  /* partitions of which too many replicas are silent */
	usec_t impaired_us; /* since when there have been some */
	/* For watch.c. */
	struct ilist watches;
	struct prefix_size *sizes;
	uint32_t size_count;
};

struct follows {
	struct ilist all;
	uint32_t count;
};

void follows_init(struct node_core *core);
void follows_release(struct node_core *core);
void follows_set_map(struct node_core *core);

/** Asks sources again whose request was lost, and frees followers without a watch. */
void follows_tick(struct node_core *core);

/** The follower of BUCKET, started if necessary; NULL if there are too many. Add a watch within this step. */
struct follow *follow_open(struct node_core *core, uint64_t bucket);

/**
 * The follower of all buckets asks for notes once a tick, because batches cost the nodes much less. Until UNTIL_US it asks without
 * delay, as all others do.
 */
void follow_hurry(struct node_core *core, struct follow *f, usec_t until_us);

/** False if F is impaired in the partition of KEY. */
bool follow_hears_quorum(const struct node_core *core, const struct follow *f, struct slice key);

/** True once every node that can be expected to answer has done so. IS_IMPAIRED: a partition that matters lacks a quorum. */
bool follow_is_settled(const struct node_core *core, const struct follow *f, bool is_impaired);

/** Names the present, for follow_pass_barrier. */
static inline uint64_t follow_new_barrier(struct follow *f) { return ++f->barrier_last; }

/**
 * True once every quorum has a replica on whose disk are the writes from before BARRIER. Until then it asks the sources:
 * call it again. A note is sent before its record is on disk, and an ordered scan reads only the disk.
 */
bool follow_pass_barrier(struct node_core *core, struct follow *f, uint64_t barrier);

/** A FEED request for BUCKET to the core TO_CORE. */
struct msg *follow_request(struct node_core *core, uint64_t bucket, uint32_t to_core);

#endif

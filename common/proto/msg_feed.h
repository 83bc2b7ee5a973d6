/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The message with which a node follows the change feed of another. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_FEED_H
#define KV_PROTO_MSG_FEED_H

#include "proto/msg_types.h"

/** In place of a bucket: the journal of all buckets, which the archive follows. */
#define FEED_ALL_BUCKETS ((uint64_t)1 << 32)

/** OP_FEED and its reply, between two cores. A position is a stamp of the answering core's journal. */
struct msg_feed {
	uint64_t bucket;
	uint32_t core; /* the sending shard */
	/* request */
	hlc_t after;         /* return the journal's notes above this position */
	bool from_now;       /* no notes, only the present position */
	bool waits;          /* if there is no note, wait for one, at most FEED_PARK_US */
	struct slice prefix; /* only keys that begin with it */
	/* reply */
	uint32_t cores;     /* how many shards the responding node has */
	hlc_t floor;        /* notes up to this position are not kept */
	hlc_t upto;         /* the reply covers the positions up to this one */
	bool drained;       /* the node holds no partition, and there is no later note */
	struct slice notes; /* replication/feed/note.h */
};

#endif

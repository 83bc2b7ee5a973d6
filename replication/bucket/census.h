/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Adds up the keys and bytes of each named bucket over the cluster: a scatter-gather by core 0 of the node that wants
 * to know. It serves BUCKET_USAGE of clients, and the quotas of the node's own cores (quota.h). The Redis port also
 * gets the buckets below CENSUS_NUMBERED_END, which are its databases and need no name.
 *
 * In a round, core 0 asks every core of every node that is up for its sums over the partitions that it holds
 * (tree_usage.h). The total is the mean over all copies of partitions that were counted, times the number of
 * partitions. It is exact when all replicas answer and agree, and an estimate when some are missing. A round that
 * covers fewer copies than there are partitions is not scaled up, so a node that is cut off never overestimates.
 * Held writes and losers have one copy, so their bytes are added up apart, and not scaled.
 *
 * Whoever asks gets the result of a round that began afterwards. Messages may be lost: a round ends after
 * CENSUS_TIMEOUT_US with what it has. Nothing is sent while nobody asks. The core owns all memory here.
 */
#ifndef KV_REPLICATION_BUCKET_CENSUS_H
#define KV_REPLICATION_BUCKET_CENSUS_H

#include "proto/msg.h"
#include "replication/bucket/bucket_limits.h"

struct node_core;

/** Rows in order of number, one for each bucket that is counted. */
struct usage_sums {
	struct usage_row *rows;
	uint32_t count;
	uint32_t partitions; /* copies that the rows cover */
};

/** Who waits for a round. */
struct census_askers {
	uint64_t cores; /* a bit for each core of this node */
	uint32_t client_count;
	struct {
		uint64_t client, id;
		uint16_t opcode;
	} clients[CENSUS_CLIENTS_MAX];
};

/** All private. */
struct census {
	struct usage_sums own; /* this core's sums for buckets with a quota */
	usec_t own_until_us;   /* they are reused until then, if they were costly */
	/* core 0 */
	struct census_askers waiting, served;
	uint64_t id;                 /* of the round's messages; 0: no round is running */
	usec_t end_us, next_us;      /* of this round; earliest start of the next */
	uint64_t missing[NODES_MAX]; /* a bit for each core that has not answered */
	uint32_t missing_count;
	struct usage_sums sums;
	struct usage_sums unlanded;
};

void census_release(struct node_core *core);

/** Ends a round that is overdue, and starts the next. */
void census_tick(struct node_core *core);

/**
 * BUCKET_USAGE, or a CENSUS from the Redis port of this node; only at core 0.
 * The reply is KV_NOT_READY without a catalog, KV_OVERLOADED if too many wait.
 */
void census_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us);

/** A CENSUS request, or a reply that is no total. */
void census_message(struct node_core *core, node_id from, const struct msg *m);

/** Asks core 0 for the totals of the buckets that have a quota. They come as a CENSUS reply with `total` set. */
void census_ask_total(struct node_core *core);

/** This core's sums for the buckets that have a quota. Valid until the next call of this module. */
const struct usage_sums *census_own(struct node_core *core);

#endif

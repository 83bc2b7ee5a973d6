/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How far away the other nodes are, for routing and for timeouts.
 *
 * The problem: a smoothed round trip grows with load, and a busy neighbour must not be taken for another region.
 *
 * The algorithm: the distance of a peer is the shortest round trip of its recent heartbeats (a windowed minimum, as in BBR). A
 * distance below FAR_US counts as 0. So in one data centre every distance is 0.
 */
#ifndef KV_REPLICATION_DISTANCE_H
#define KV_REPLICATION_DISTANCE_H

#include "replication/model/cluster_map.h"

struct node_core;

/** Of one peer. Private; zeroed, nothing is known. */
struct distance {
	usec_t least_us[2]; /* in the present window and the one before */
	uint64_t seq;       /* of the last heartbeat */
	uint32_t samples;   /* one for each interval of heartbeats */
	uint32_t alike;     /* samples within an eighth of the fastest, counted up to DISTANCE_SAMPLES */
	usec_t quorum_us;   /* distance_own_quorum_us as the peer reports it; 0: it does not */
};

/** A heartbeat was answered after ROUND_TRIP_US. An early one has the SEQ of the regular one before it. */
void distance_measured(struct distance *d, uint64_t seq, usec_t round_trip_us);

/** Brings the figures for the whole cluster up to date. */
void distance_survey(struct node_core *core);

/** The round trip to NODE; 0 if it is near, this node, or not measured yet. At most ROUND_TRIP_MAX_US. */
usec_t distance_us(const struct node_core *core, node_id node);

/** The longest of these, as of the last survey. */
usec_t distance_span_us(const struct node_core *core);

/** The round trip to the nearest quorum of ROW that responds; the span if there is none. */
usec_t distance_quorum_us(const struct node_core *core, const struct row *row);

/**
 * NODE's round trip to its nearest quorum: at least 1 in a cluster across regions, and 0 if not known. Failures do not change it, so
 * that the preferred coordinator of a key moves at most once when a region is lost.
 */
usec_t distance_own_quorum_us(const struct node_core *core, node_id node);

/** A timeout of US that was chosen for one data centre, plus TRIPS round trips to the farthest node. */
static inline usec_t distance_allow_us(const struct node_core *core, usec_t us, uint32_t trips)
{
	return us + trips * distance_span_us(core);
}

/** All the first heartbeats of a node that starts under load can be slow. A long link gives the same round trip again and again. */
bool distance_is_confirmed(const struct distance *d);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How far away the other nodes are, for routing and for timeouts.
 *
 * The problem: a smoothed round trip grows with load, and a busy neighbour must not be taken for another region.
 *
 * The algorithm: the distance of a peer is the shortest round trip of its recent heartbeats (a windowed minimum, as in BBR). A
 * distance below FAR_US counts as 0. So in one data centre every distance is 0, and no peer is overdue.
 *
 * A region that is cut off breaks no connection, and the detector needs seconds to call its nodes down. A distant peer is therefore
 * overdue once it has owed a response for two round trips and OVERDUE_US. Its next response ends that. Requests are the probes,
 * so this adds no traffic. Like the detector's verdict, it is only a hint: no quorum is counted by it. Writes are refused because of
 * it, though, and all the first heartbeats of a node that starts under load can be slow. So the distance must be confirmed: a long
 * link gives the same round trip again and again, and a queue does not.
 *
 * A near peer that is paused breaks no connection either, but a slow response may only mean a slow disk. So it gets an early heartbeat
 * once it has owed a response for OVERDUE_CHECK_US, and is hung if it then responds to nothing for HUNG_US. Its next response ends
 * that. Whatever waits for a hung node turns to another, and nothing is refused because of it.
 */
#ifndef KV_REPLICATION_DISTANCE_H
#define KV_REPLICATION_DISTANCE_H

#include "replication/model/cluster_map.h"

#define HUNG_US (200 * USEC_PER_MSEC)

struct node_core;

/** Of one peer. Private; zeroed, nothing is known. */
struct distance {
	usec_t least_us[2]; /* in the present window and the one before */
	uint32_t samples;
	uint32_t alike;   /* samples within an eighth of the fastest, counted up to DISTANCE_SAMPLES */
	usec_t owed_us;   /* since when a request is known to be unanswered; 0: none is */
	usec_t asked_us;  /* when the last request was sent */
	usec_t busy_us;   /* until then large values may be on their way, and hold up all responses */
	usec_t quorum_us; /* distance_own_quorum_us as the peer reports it; 0: it does not */
	usec_t pinged_us; /* when a near peer got its early heartbeat; 0: it has responded since */
	bool hung;
	bool was_hung; /* and has answered no heartbeat since */
};

/** A heartbeat was answered after ROUND_TRIP_US. */
void distance_measured(struct distance *d, usec_t round_trip_us);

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

/** NODE was sent a request that it answers at once, with a value of SIZE bytes; or a response of it has come. */
void distance_asked(struct node_core *core, node_id node, size_t size);
void distance_answered(struct node_core *core, node_id node);

bool distance_is_overdue(const struct node_core *core, node_id node);

enum distance_news { DISTANCE_SAME, DISTANCE_PING, DISTANCE_HUNG };

/** For each tick, GAP_US after the last: whether NODE is to get its early heartbeat now, or has just become hung. */
enum distance_news distance_watch(struct node_core *core, node_id node, usec_t gap_us);

bool distance_is_hung(const struct node_core *core, node_id node);

/** The replicas of ROW that are hung, as bits. */
uint32_t distance_hung(const struct node_core *core, const struct row *row);

/** The replicas of ROW that are reachable and not overdue, as bits. */
uint32_t distance_responsive(const struct node_core *core, const struct row *row);

#endif

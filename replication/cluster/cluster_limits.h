/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of forming and changing a cluster. */
#ifndef KV_REPLICATION_CLUSTER_CLUSTER_LIMITS_H
#define KV_REPLICATION_CLUSTER_CLUSTER_LIMITS_H

#include "proto/limits.h"

/* Forming a cluster. */
#define FORM_DEADLINE_MS 30000u
#define FORM_RESEND_US   (200 * USEC_PER_MSEC)
#define FORM_RESERVE_US  (70 * USEC_PER_SEC)   /* a node that agreed to one cluster refuses others that long */
#define FORM_GUEST_US    (5 * USEC_PER_SEC)    /* link to an asker that is no node of the cluster */
#define FORM_PROBE_US    (500 * USEC_PER_MSEC) /* between two questions to the other initial nodes */
#define FORM_LISTEN_US   (3 * USEC_PER_SEC) /* an empty node waits for members of a cluster that it may belong to */

/* Changing the cluster. */
#define DRIVER_INTERVAL_US (100 * USEC_PER_MSEC) /* between two maps that the same node proposes */
#define VOTE_TIMEOUT_US    (500 * USEC_PER_MSEC) /* of one phase of a vote on the map */
#define VOTE_LINGERS_US    (2 * USEC_PER_SEC) /* a voter that does not hear what came of its vote asks the others */
#define VOTE_RESEND_US     (100 * USEC_PER_MSEC)
#define VOTE_REFUSAL_US                                                                                            \
	(1 * USEC_PER_SEC) /* before its deadline, a change stops waiting for voters that are down */
#define VOTE_BACKOFF_MIN_US (10 * USEC_PER_MSEC) /* between two ballots on one map, doubled six times at most */
#define VOTER_SILENT_US                                                                                            \
	(30 * USEC_PER_SEC)      /* a voter that is silent for so long is replaced, if another can vote */
#define CHANGES_MAX          16u /* changes of the cluster that a node carries out at a time */
#define JOIN_RETRY_US        (1 * USEC_PER_SEC)
#define JOIN_REACH_US        (3 * USEC_PER_SEC) /* a node that is to be added can be reached by then */
#define MOVES_NARROW_MAX     8u                 /* partitions that move into a node at a time, and out of it */
#define MOVES_WIDE_MAX       32u                /* the same in a map with many partitions */
#define PLAN_DEADLINE_MS     3000u /* the newest map is known by then, or whoever asked for a plan hears why not */
#define TOKEN_TTL_DEFAULT_MS (3600u * 1000u)
#define TOKEN_TTL_MAX_MS     (7u * 24u * 3600u * 1000u) /* whoever finds a token may join with it */

_Static_assert(MOVE_LIST_MAX >= MOVES_NARROW_MAX * NODES_MAX, "a list has room for every move at a time");

#endif

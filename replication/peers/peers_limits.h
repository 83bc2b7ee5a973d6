/* SPDX-License-Identifier: Apache-2.0 */
/** Time-outs and thresholds by which a node judges its peers. */
#ifndef KV_REPLICATION_PEERS_PEERS_LIMITS_H
#define KV_REPLICATION_PEERS_PEERS_LIMITS_H

#include "base/types.h"

/* Heartbeats. */
#define PING_INTERVAL_US (500 * USEC_PER_MSEC)
#define PING_SUSPECT_US  (1500 * USEC_PER_MSEC) /* silence until SUSPECT */
#define PING_DOWN_US     (2000 * USEC_PER_MSEC) /* silence until DOWN */
#define STRANDED_US   (1500 * USEC_PER_MSEC) /* a node cannot serve strong requests, until it sends clients away */
#define PING_UP_COUNT 2u                     /* answers in a row until UP again */

/* Slow links (replication/peers/transfer.h). */
#define TRANSFER_QUIET_US     PING_DOWN_US          /* without progress, until a transfer is over */
#define TRANSFER_DELAY_MAX_US (5 * USEC_PER_MINUTE) /* that transfers may add to one timeout */

/* Distance between regions (replication/peers/distance.h, client/link/link_distance.c). */
#define DISTANCE_WINDOW 60u /* intervals of heartbeats; the fastest of one to two such windows counts */

/* The standing of a peer (replication/peers/standing.h). */
#define OVERDUE_US         (100 * USEC_PER_MSEC) /* a distant peer may take this and two round trips to respond */
#define OVERDUE_LARGE_SIZE (64u << 10)           /* from this size, a value adds the time that it may travel */
#define OVERDUE_CHECK_US   (10 * USEC_PER_MSEC)  /* between two checks by what waits for one */
#define STALL_MIN_US       (15 * USEC_PER_MSEC)  /* that an early heartbeat may take on a quiet cluster */
#define STALL_PER_OPERATION_US ((usec_t)250)     /* and for each operation in flight */
#define HUNG_US                (240 * USEC_PER_MSEC)
#define DISK_HUNG_US           USEC_PER_SEC         /* without a confirmed write, of a peer that reports a stall */
#define STOP_NOTICE_US         (50 * USEC_PER_MSEC) /* a node that stops serves its peers for so long, */
#define STOP_NOTICE_TRIPS      3u                   /* and so many round trips between regions */
#define STOP_NOTICE_MAX_US     (2 * USEC_PER_SEC)   /* while they keep asking about earlier attempts, */
#define STOP_NOTICE_MAX_TRIPS  60u                  /* and so many round trips */
#define STOP_QUIET_TRIPS       30u                  /* without such a question show that no more will come */
#define SLOW_HOLD_US           (4 * PING_INTERVAL_US) /* after its last slow heartbeat */

/* Rollback detection (replication/peers/revert_detector.h). */
#define REVERT_DETECTOR_TICK_US     (20 * USEC_PER_MSEC)
#define REVERT_DETECTOR_BUSY_US     (50 * USEC_PER_MSEC) /* least time between two progress marks, */
#define REVERT_DETECTOR_PER_PEER_US (5 * USEC_PER_MSEC)  /* or so much for each peer if that is more */
#define REVERT_DETECTOR_IDLE_US     (2 * USEC_PER_SEC)   /* between two progress marks while no record is stored */
#define REVERT_DETECTOR_GAP_US      (2 * USEC_PER_SEC)   /* a longer step of the wall clock begins a run */
#define REVERT_DETECTOR_RUNS_MAX    64u                  /* of its own that a node remembers */

/* Doubts about oneself and about links. */
#define HEALTH_MAX       7u                    /* worst */
#define HEALTH_POOR      3u                    /* from then on others are preferred */
#define HEALTH_LAG_US    (100 * USEC_PER_MSEC) /* a tick so late makes it worse */
#define PROBE_HELPERS    3u                    /* nodes asked about a silent one */
#define PROBE_TIMEOUT_US (500 * USEC_PER_MSEC)
#define PROBE_FRESH_US                                                                                             \
	(800 * USEC_PER_MSEC) /* a node heard within it is reached; below what PING_SUSPECT_US allows */
#define PROBE_AGAIN_US        (5 * USEC_PER_SEC) /* while it stays silent */
#define REQUEST_TIMEOUTS_MAX  5u                 /* requests in a row without an answer until SUSPECT */
#define REQUEST_TIMEOUTS_US   (5 * USEC_PER_SEC) /* and how long that is held against a node */
#define READ_EXPLORE_ONE_IN   16u /* reads sent to other replicas than the nearest, to see how they do */
#define READ_EXPLORE_PAUSE_US (10 * USEC_PER_MSEC)  /* between two strong ones of these */
#define READ_REFUSED_US       (100 * USEC_PER_MSEC) /* a replica that refused is asked after others for so long */
#define READ_HEDGE_MIN_US (2 * USEC_PER_MSEC) /* the nearest replicas have that long before others are asked too */

#define FORM_OFFER_US (1 * USEC_PER_SEC)    /* map offered to nodes that lack it */
#define FORM_PULL_US  (500 * USEC_PER_MSEC) /* between two requests for a newer map */
#define FAREWELL_US   (30 * USEC_PER_SEC)   /* a node that was removed is told so for that long */
#define HINT_BUSY_US  (100 * USEC_PER_MSEC) /* a receiver of hints whose requests wait so long grants nothing */

_Static_assert(PING_SUSPECT_US < PING_DOWN_US, "suspicion comes first");
_Static_assert(PROBE_FRESH_US < PING_SUSPECT_US - PING_INTERVAL_US,
	       "what is silent to us has been silent to a helper for at least the difference");

#endif

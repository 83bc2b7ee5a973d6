/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of operations on one key, and of scans in partition order. */
#ifndef KV_REPLICATION_OP_OP_LIMITS_H
#define KV_REPLICATION_OP_OP_LIMITS_H

#include "proto/limits.h"
#include "proto/request_facts.h"

/* The register. Times as in `docs/internals/paxos.md`. */
#define LIN_BLIND_AGE_MS 1000u /* LIN_AGE_MS when a blind write replaces a stable record */
#define CACHED_WINDOW_MS                                                                                           \
	50u /* a ballot promised ahead is used at most so far below a write's arrival, and its t0 */
#define DIRECT_TRIES_MAX       2u    /* puts without a ballot that one operation may try */
#define PROMISES_MAX           4096u /* keys whose next ballot a core holds promised */
#define PROMISE_VALUE_MAX      4096u /* bytes of a value kept with one, unless a transaction is about to use it */
#define PROMISES_SIZE_MAX      (8u << 20) /* bytes of the records kept with all of them */
#define SPLICE_SIZE_MIN        1024u /* a transaction moves a value of this size only to replicas that lack it */
#define SPLICE_WRITE_MIN       (128u << 10) /* the same for a write that changes a part of it */
#define PROMISE_AGE_US         (1 * USEC_PER_SEC)
#define PROMISE_AGE_TRIPS      64u         /* and so many round trips to the farthest node */
#define BALLOT_WRITES_MAX      64u         /* writes that one ballot combines */
#define BALLOT_BYTES_MAX       (64u << 20) /* of the strings in between them, each of which is a copy */
#define BALLOT_ROOTS_MAX       (4u << 20)  /* the same of collections, which take longer to make */
#define KEPT_RESPONSES_MAX     1024u       /* of writes that ended in doubt, for their retries */
#define KEPT_RESPONSES_SIZE    (8u << 20)  /* bytes of their values */
#define FORWARD_PROMPT_OPS_MAX 64u         /* in flight on a core that gives forwarded writes a short window */
#define CHAINS_IDLE_MAX        1024u       /* chains without an open write that a core remembers */
#define CONTENTION_US          (10 * USEC_PER_SEC) /* a preempted node delegates a busy key's updates for so long */

/* Deadlines and time-outs. */
#define PHASE_TIMEOUT_MIN_US (10 * USEC_PER_MSEC)
#define ANSWER_MARGIN_MAX_US (50 * USEC_PER_MSEC) /* answer that much before the deadline, at most a tenth of it */
#define RETRY_BACKOFF_MIN_US (2 * USEC_PER_MSEC)  /* between two ballots of one operation, doubled each time */
#define RETRY_BACKOFF_MAX_US (100 * USEC_PER_MSEC)

#define BALLOT_LEAD_MAX_US (MAX_DRIFT_MS / 2 * USEC_PER_MSEC) /* a distant proposer dates a ballot ahead */
#define RIVAL_TRIPS        4u         /* a node that wrote a key within so many round trips is a rival */
#define SCAN_READS_MAX     8u         /* reads of rows for one page of a scan */
#define SCAN_SPAN_SIZE     (4u << 20) /* a page covers the leaves that hold about so many bytes, of all buckets */
#define SCAN_LEAVES_MIN    64u        /* but at least so many leaves */
#define ARCHIVE_HEDGE_US                                                                                           \
	(50 * USEC_PER_MSEC)   /* the archive's reads wait so much longer before they ask more replicas */
#define LINGER_VALUE_MAX 4096u /* a read that was answered waits for late replicas only with a value so small */
#define OP_SPARES_MAX    256u  /* memory of operations that ended, kept for the next */
#define READ_REPAIR_RATE_PER_SEC 1000u

#endif

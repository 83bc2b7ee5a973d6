/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Rate control for bulk transfers (hinted handoff, anti-entropy and partition moves), so that they use spare capacity only.
 *
 * Each direction has a token bucket of bytes. Both are filled at one rate, which a multiplicative-increase,
 * multiplicative-decrease controller sets from the p99 latency of the client operations that this shard coordinates:
 *
 * - Without clients, the rate is the ceiling (limits.transfer_rate).
 * - While nothing is transferred, or only at the minimum rate, the p99 of each window updates the baseline.
 * - During a transfer, a window whose p99 exceeds twice the baseline halves the rate, and any other raises it by a
 *   quarter. The long windows of a light load up to double it, unless one was slow lately. The rate never
 *   falls below the minimum, so every transfer finishes.
 *
 * A bucket may be overdrawn; the debt is paid before anything else is sent. The state is part of the core, owns no
 * memory, and no call fails.
 */
#ifndef KV_REPLICATION_PACE_H
#define KV_REPLICATION_PACE_H

#include "base/hist.h"
#include "replication/core/step.h"

struct node_core;

enum pace_way { PACE_IN, PACE_OUT, PACE_WAYS };

struct pace {
	uint64_t rate;           /* read-only: bytes a second, in each direction */
	int64_t left[PACE_WAYS]; /* private, and all below: bytes that may be transferred now; below 0: overdrawn */
	int64_t spent[PACE_WAYS]; /* in the current window */
	usec_t filled_us;         /* when the buckets were last filled */
	usec_t window_us;         /* when the current window began */
	usec_t active_until_us;   /* a transfer counts as running until then */
	usec_t wary_until_us;     /* a window was slow shortly before */
	bool doubted;             /* the last window was slow, perhaps by chance */
	usec_t baseline_us;       /* smoothed p99 without transfers; 0: not known */
	struct hist latency_us;   /* of client operations in the current window */
};

void pace_init(struct node_core *core);

/** Records the latency of a client operation. */
static inline void pace_observe(struct pace *pace, usec_t took_us) { hist_add(&pace->latency_us, took_us); }

/** Adjusts the rate at the end of a window, and fills the buckets. */
void pace_tick(struct node_core *core);

/** The time between two ticks: shorter while a bucket is empty, so that a transfer goes in small steps. */
usec_t pace_tick_us(const struct node_core *core);

/** This shard's part of the node's ceiling, and the rate that it keeps under any load, in bytes a second. */
uint64_t pace_ceiling(const struct node_core *core);
uint64_t pace_minimum(const struct node_core *core);

/** True if something may be transferred in that direction now. */
bool pace_allows(const struct node_core *core, enum pace_way way);

/** Takes BYTES from the bucket. */
void pace_spend(struct node_core *core, enum pace_way way, uint64_t bytes);

/** Corrects an estimate: SPENT bytes were taken for what turned out to be ACTUAL bytes. */
void pace_correct(struct node_core *core, enum pace_way way, uint64_t spent, uint64_t actual);

#endif

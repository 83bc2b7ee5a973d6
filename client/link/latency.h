/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How long a node usually takes to respond, so that a client can tell "slow" from "far away". This is TCP's estimator
 * (Jacobson and Karels): moving averages of the round trip and of its deviation. Pure; a zeroed struct has no samples.
 */
#ifndef KV_CLIENT_LATENCY_H
#define KV_CLIENT_LATENCY_H

#include "base/types.h"

struct latency {
	usec_t mean_us, deviation_us; /* private */
};

static inline void latency_add(struct latency *l, usec_t sample_us)
{
	if (l->mean_us == 0) {
		*l = (struct latency){.mean_us = sample_us, .deviation_us = sample_us / 2};
		return;
	}
	usec_t off_us = MAX(sample_us, l->mean_us) - MIN(sample_us, l->mean_us);
	l->deviation_us = (3 * l->deviation_us + off_us) / 4;
	l->mean_us = (7 * l->mean_us + sample_us) / 8;
}

/** 0 without samples. */
static inline usec_t latency_mean_us(const struct latency *l) { return l->mean_us; }

/** A time that few responses exceed; 0 without samples. */
static inline usec_t latency_high_us(const struct latency *l) { return l->mean_us + 4 * l->deviation_us; }

#endif

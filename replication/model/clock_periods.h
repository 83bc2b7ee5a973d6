/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a node has learned about its clock since it took the held writes of a partition.
 *
 * The problem: a write with a timestamp from a clock that was ahead must not replace later writes. But a timestamp does not tell which clock
 * it is from. A clock that is set back shows the same times twice, and a client may have the right time while its node does not.
 *
 * So a write also stores its *arrival*: the time at which the node believed that it took the write, and the number of a *period*. A period ends
 * whenever that belief jumps, and the jump is added to the error of the earlier periods. For example, a node takes A at 10:00. Its clock
 * jumps an hour ahead, it takes B at "11:01", and the clock is set back. A's period then has the error -1 h + 1 h, and B's has 1 h.
 *
 * A period is *settled* once a majority of the nodes has told the time after it. Its error is then final.
 *
 * A node does not see a jump while it is stopped, and a crash may lose the last one. In the example, A's period would then get the error 1 h.
 * So a period is *confirmed* if a majority had shown the same time before a write of it arrived, and a start settles it as right.
 *
 * The functions are pure, and own no memory. A zeroed struct has no periods.
 */
#ifndef KV_REPLICATION_MODEL_CLOCK_PERIODS_H
#define KV_REPLICATION_MODEL_CLOCK_PERIODS_H

#include "base/buf.h"
#include "base/hlc.h"

enum {
	CLOCK_PERIODS_MAX = 16, /* beyond that, the neighbours with the closest errors share the smaller one */
	CLOCK_PERIOD_SIZE = 12,
	CLOCK_PERIODS_TAIL_SIZE = 15,
};

struct clock_period {
	uint32_t last;    /* it stands for the numbers up to this one */
	int64_t ahead_ms; /* its arrivals were so much earlier than the node believed */
};

struct clock_periods {
	struct clock_period of[CLOCK_PERIODS_MAX]; /* the oldest first */
	uint8_t count, settled;                    /* the settled ones come first */

	/* For the next start. */
	uint32_t confirmed;  /* the number of the last such period; 0: none */
	bool knew_better;    /* the node went by the clocks of its peers, and not by its own */
	hlc_t setback_limit; /* the clock's durable limit at the last setback that is in the errors */
};

/** The number of the period for a write that arrives now. */
uint32_t clock_periods_enter(struct clock_periods *p);

/** It is BACK_MS earlier than the node has believed, or later if that is negative. */
void clock_periods_shift(struct clock_periods *p, int64_t back_ms);

static inline void clock_periods_settle(struct clock_periods *p) { p->settled = p->count; }

/** Settles the confirmed period without an error, and the earlier ones by their jumps up to it. */
void clock_periods_settle_confirmed(struct clock_periods *p);

static inline bool clock_periods_are_settled(const struct clock_periods *p) { return p->settled == p->count; }

/** The true time of an arrival AT in the period NUMBER, as far as P knows. */
hlc_t clock_periods_correct(const struct clock_periods *p, uint32_t number, hlc_t at);

/** Appends the periods (u32 last, i64 ahead_ms), and then setback_limit (u64), confirmed (u32), knew_better, settled and count (u8), little-endian. */
void clock_periods_append(const struct clock_periods *p, struct buf *out);

/** Takes them from the end of BYTES. False if they are damaged. */
MUST_USE bool clock_periods_take(struct slice *bytes, struct clock_periods *ret);

#endif

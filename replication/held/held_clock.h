/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds out whether this node's clock was ahead when it took its held writes, and records that in their leads (model/held_row.h).
 *
 * The node believes its wall clock, unless most of its peers contradict that. Comparing the belief with the monotonic clock shows each
 * jump of it, whether the clock was set or the peers were heard. model/clock_periods.h says what follows from those.
 *
 * Nothing here fails or owns memory. held_store.c stores the leads.
 */
#ifndef KV_REPLICATION_HELD_HELD_CLOCK_H
#define KV_REPLICATION_HELD_HELD_CLOCK_H

#include "replication/core/core.h"
#include "replication/model/held_row.h"

/** All private. */
struct held_clock {
	int64_t belief_us; /* less the monotonic clock */
	usec_t moved_us;   /* when that last jumped, or a write arrived */
	hlc_t arrived;     /* the last arrival since that jump */
	bool knows_better; /* the belief is not the wall clock */
	bool awaits_peers; /* some period may not be settled */
};

struct held_clock_news {
	int64_t back_ms; /* the jump of the belief */
	bool settles;
	bool concerns_periods;
	struct held_window window;
};

/** The leads of an earlier life are loaded. Without any, a zeroed CLOCK will do. */
void held_clock_start(const struct node_core *core, struct held_clock *clock);

/** Adds to the lead of an earlier life what has happened to the clock since. True if that has to be stored. */
MUST_USE bool held_clock_resume(const struct node_core *core, struct held_lead *lead);

/** What has become known since the last look. Every partition with held writes must get it. */
struct held_clock_news held_clock_look(struct node_core *core, struct held_clock *clock);

/** True if that has changed LEAD. */
MUST_USE bool held_clock_apply(const struct node_core *core, const struct held_clock *clock,
			       const struct held_clock_news *news, struct held_lead *lead);

/** E replaces the row BEFORE, right after a look. Gives its new times their arrival, and enters that into LEAD. */
void held_clock_date(const struct node_core *core, struct held_clock *clock, const struct held_entry *before,
		     struct held_entry *e, struct held_lead *lead);

#endif

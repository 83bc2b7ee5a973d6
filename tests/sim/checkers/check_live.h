/* SPDX-License-Identifier: Apache-2.0 */
/** The last check of a run: every member's store holds what is live (tests/support/live_rows.h). */
#ifndef KV_TESTS_SIM_CHECKERS_CHECK_LIVE_H
#define KV_TESTS_SIM_CHECKERS_CHECK_LIVE_H

#include "tests/sim/sim.h"

/** Lets a healed cluster rest until that is so. False, with the run's verdict, if it never is. */
bool check_live(struct sim *sim);

#endif

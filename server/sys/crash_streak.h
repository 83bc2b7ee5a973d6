/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Detects a crash loop. A node that the OOM killer ends and systemd starts again is up whenever somebody looks, so it has to count.
 *
 * Each start raises a number in the file CRASH_STREAK_FILE. A clean stop removes the file, and so does running for CRASH_STREAK_US.
 * So a start finds the number of short runs in a row that have ended in a crash. No call fails: without the file, the streak is 0.
 */
#ifndef KV_SERVER_SYS_CRASH_STREAK_H
#define KV_SERVER_SYS_CRASH_STREAK_H

#include "base/types.h"

#define CRASH_STREAK_FILE "unsettled-starts"
#define CRASH_STREAK_US   (30 * USEC_PER_MINUTE)

/** Counts this start, and returns the number of crashes before it. */
uint64_t crash_streak_begin(const char *data_dir);

void crash_streak_end(const char *data_dir);

#endif

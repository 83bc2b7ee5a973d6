/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What else a program does through its first client while the load runs. The argument `beside` names any of these:
 *
 *   timed     increments with a timeout, four a second, each of a new key
 *   watch     a watch of those keys
 *   lock      a lock that it has acquired before
 *   election  a campaign that begins with the load
 *
 * All use the default bucket, which has no quota and no rate limit.
 */
#ifndef KV_TESTS_PROGRESS_CALLER_BYSTANDERS_H
#define KV_TESTS_PROGRESS_CALLER_BYSTANDERS_H

#include <stdbool.h>

/** Just before the load. Runs the event loop until the lock is held and the watch is established. */
void bystanders_prepare(void);

/** Just after the first burst was submitted. */
void bystanders_start(void);

/** After the load. Runs the event loop until they have ended. */
void bystanders_stop(void);

/** Each client makes a few increments, one at a time. They are reported as `before`, or as `after` if IS_AFTER. */
void bystanders_measure(bool is_after);

#endif

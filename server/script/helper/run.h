/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Executes the runs that the node sends, one at a time, in one Lua state that keeps the compiled scripts.
 *
 * A run has a Lua thread of its own. A run is abandoned by a jump out of that thread, which no pcall can catch; the
 * thread is never used again.
 */
#ifndef KV_SERVER_SCRIPT_RUN_H
#define KV_SERVER_SCRIPT_RUN_H

#include "base/slice.h"

NORETURN void run_serve(void);

/**
 * Asks the node the COMMAND that is drafted in the channel, and returns the answer, borrowed until the next call.
 * Does not return if the run is abandoned.
 */
struct slice run_ask(void);

/** True while recorded commands are left, so that what the script does has been done before. */
bool run_is_replaying(void);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Takes the log (base/klog.h) off the threads that serve. A write to standard error waits for as long as its pipe, socket or disk
 * does, so a thread of its own does the writing, from a double buffer.
 *
 * A line that finds the buffer full, or whose write fails, is dropped and counted. The event log.dropped reports that once lines are
 * written again. Lines keep their order, and each is one write. There is one queue in a process; any thread may use it.
 *
 * If standard error is the journal, each line begins with its syslog priority, as sd-daemon(3) describes.
 */
#ifndef KV_SERVER_LOG_QUEUE_H
#define KV_SERVER_LOG_QUEUE_H

#include "base/types.h"

#define LOG_QUEUE_SIZE       (1u << 20)         /* of the lines that wait */
#define LOG_QUEUE_ERROR_SIZE (128u << 10)       /* of that, kept for errors */
#define LOG_QUEUE_EXIT_US    (2 * USEC_PER_SEC) /* how long a process that ends waits for its last lines */

/** Once, before other threads start, and with the signals blocked that they block. The thread lives as long as the process. */
void log_queue_start(void);

/** Waits until the lines that were logged before are written or dropped. False after TIMEOUT_US. True if the queue was not started. */
bool log_queue_flush(usec_t timeout_us);

/**
 * For the handler of a fatal signal, which may have interrupted the queue: waits briefly for the earlier lines without blocking on a
 * lock. From then on this thread writes its lines itself, and those of other threads are discarded.
 */
void log_queue_bypass(void);

/** Lines since the start. */
uint64_t log_queue_dropped(void);

#endif

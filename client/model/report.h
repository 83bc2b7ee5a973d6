/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a client lets the program see of its work: log events, and counters. The I/O thread reports, and any thread may read the
 * counters. Names are part of the interface, and docs/reference/client-library.md lists them. Nothing here allocates or fails.
 */
#ifndef KV_CLIENT_MODEL_REPORT_H
#define KV_CLIENT_MODEL_REPORT_H

#include <stdatomic.h>

#include "client/model/options.h"

#define CLIENT_COUNTERS(X)                                                                                         \
	X(requests)                                                                                                \
	X(requests_failed)                                                                                         \
	X(requests_in_doubt)                                                                                       \
	X(requests_pending)                                                                                        \
	X(retries)                                                                                                 \
	X(hedges)                                                                                                  \
	X(connections) X(connections_opened) X(connections_failed) X(bytes_sent) X(bytes_received) X(map_epoch)

struct client_counters {
#define X(name) _Atomic uint64_t name;
	CLIENT_COUNTERS(X)
#undef X
};

/** A counter has one writer, so it needs no locked instruction. */
static inline void report_count(_Atomic uint64_t *counter, int64_t change)
{
	atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + (uint64_t)change,
			      memory_order_relaxed);
}

/** As kv_counters. */
size_t report_counters(const struct client_counters *counters, struct kv_counter *ret, size_t room);

/** Calls the program's log function, if it has one. */
void report_event(const struct kv_config *config, enum kv_log_level level, const char *event, const char *format,
		  ...) PRINTF_LIKE(4, 5);

#endif

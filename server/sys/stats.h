/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the server counts around the cores. One table, so that names in status, metrics and docs agree. Any thread.
 */
#ifndef KV_SERVER_STATS_H
#define KV_SERVER_STATS_H

#include <stdatomic.h>

#include "base/striped.h"
#include "proto/limits.h"
#include "server/sys/redis_errors.h"

#define SERVER_COUNTERS(X) SERVER_COUNTERS_BY_KIND(X, X)

/* HOT: all shards count it for every request. */
#define SERVER_COUNTERS_BY_KIND(X, HOT)                                                                            \
	X(connections)       /* gauge */                                                                           \
	X(connections_peer)  /* gauge: of other nodes */                                                           \
	X(connections_plain) /* gauge: of both, without encryption */                                              \
	X(connections_accepted)                                                                                    \
	X(connections_refused)   /* over the limit, or while draining */                                           \
	X(connections_timed_out) /* no HELLO in time, or a reader that stood still */                              \
	X(connections_overrun)   /* closed because unsent output passed its limit */                               \
	HOT(frames_received)                                                                                       \
	HOT(frames_sent)                                                                                           \
	X(frames_bad) /* did not match their checksums */                                                          \
	HOT(bytes_received)                                                                                        \
	HOT(bytes_sent)                                                                                            \
	HOT(requests_read) /* of clients, for keys: as they come in, retries included */                           \
	HOT(requests_write)                                                                                        \
	HOT(requests_crossed) /* handed to another shard's core */                                                 \
	X(requests_delayed)   /* waited for admission for ADMISSION_WARN_US, or until they were refused */         \
	X(audit_written)      /* lines */                                                                          \
	X(audit_failed)                                                                                            \
	X(audit_suppressed) /* events that were only counted */                                                    \
	X(throttled_user)   /* requests refused because of a rate limit */                                         \
	X(throttled_bucket)                                                                                        \
	X(progress_marks) /* of this node, stored and announced */                                                 \
	X(peer_connects)  /* outgoing links that came up */                                                        \
	X(peer_failures)  /* attempts that failed and links that broke */                                          \
	HOT(peer_messages_sent)                                                                                    \
	X(peer_messages_dropped) /* to nodes that cannot be reached or do not take them fast enough */             \
	HOT(reads_cached)        /* answered from memory on the loop */                                            \
	HOT(reads_pooled)        /* handed to the reader threads */                                                \
	X(script_processes)      /* gauge */                                                                       \
	X(script_process_starts)                                                                                   \
	X(script_runs)                                                                                             \
	X(script_replays) /* of parked runs */                                                                     \
	X(scripts_timed_out)                                                                                       \
	X(scripts_exhausted) /* reached the memory limit */                                                        \
	X(scripts_shed)      /* slow, while others waited for a process */                                         \
	X(scripts_crashed)   /* processes that ended or broke the protocol */                                      \
	X(scripts_refused)   /* no process could start */                                                          \
	X(traces_kept)       /* of operations that were sampled, failed or slow */                                 \
	X(traces_slow)       /* of them slow */                                                                    \
	X(traces_exported)   /* taken by the collector */                                                          \
	X(traces_dropped)    /* the collector did not take them, or not fast enough */

struct server_stats {
#define SERVER_COUNTER_FIELD_(name) _Atomic uint64_t name;
#define SERVER_HOT_FIELD_(name)     struct striped name;
	SERVER_COUNTERS_BY_KIND(SERVER_COUNTER_FIELD_, SERVER_HOT_FIELD_)
#undef SERVER_HOT_FIELD_
#undef SERVER_COUNTER_FIELD_
	_Atomic uint64_t foreign_us; /* monotonic: the last HELLO with a node of another cluster; 0: none */
	_Atomic uint64_t delayed_us; /* the same for the last of requests_delayed */
	struct redis_errors redis_errors;
	_Atomic uint64_t transfer_changes, transfer_us[NODES_MAX]; /* for server/link/flow.h */
	atomic_bool peer_spoke[NODES_MAX];                         /* the same */
};

static inline void stats_add(_Atomic uint64_t *counter, uint64_t count)
{
	atomic_fetch_add_explicit(counter, count, memory_order_relaxed);
}

static inline void stats_sub(_Atomic uint64_t *counter, uint64_t count)
{
	atomic_fetch_sub_explicit(counter, count, memory_order_relaxed);
}

static inline uint64_t stats_get(const _Atomic uint64_t *counter)
{
	return atomic_load_explicit(counter, memory_order_relaxed);
}

#endif

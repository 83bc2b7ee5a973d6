/* SPDX-License-Identifier: Apache-2.0 */
/** The stores that the program `events` can measure. Each has one writer and one watcher, on connections of their own. */
#ifndef KV_BENCH_COMPARE_EVENTS_H
#define KV_BENCH_COMPARE_EVENTS_H

#include "base/slice.h"
#include "base/types.h"

#define EVENTS_PREFIX "events/"

/** When a put was acknowledged, and when the watcher had its event, by clock_mono_us. */
struct arrival {
	usec_t ack_us, event_us;
};

/* `open` returns once EVENTS_PREFIX is watched. `put` writes a key that is new, and waits for both arrivals. */
void events_kvd_open(const char *address);
struct arrival events_kvd_put(const char *key, struct slice value);
void events_etcd_open(const char *address);
struct arrival events_etcd_put(const char *key, struct slice value);

/** Parks COUNT watches of different prefixes in BUCKET at one node, each after one event. They last until exit. */
void events_kvd_hold(const char *address, uint32_t bucket, unsigned count);

_Noreturn void events_die(const char *why);

#endif

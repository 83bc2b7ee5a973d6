/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Latency in virtual time, on a cluster across regions without faults but those that the test makes.
 *
 * Each client sends one kind of request to one node, waits for the response and sends the next. It has the library's default
 * deadline and never retries, so every failure of the nodes shows.
 */
#ifndef KV_SIM_STOPWATCH_H
#define KV_SIM_STOPWATCH_H

#include "tests/sim/sim.h"

enum timed_kind { TIMED_GET, TIMED_PUT, TIMED_INCREMENT, TIMED_CAS, TIMED_TXN, TIMED_KINDS };

struct timed_client {
	/* Set by the test. */
	enum timed_kind kind;
	uint16_t node;
	uint32_t key; /* the number of the key that it shares with others; 0: a new key each time */
	usec_t think_us;
	bool local;   /* a get or put is eventual, with a local quorum; else it is strong */
	bool unnamed; /* its writes have no request ID, so they cannot be delegated */

	uint32_t done, refused, doubted;
	struct buf took;      /* of usec_t: the requests that succeeded */
	usec_t slowest_us;    /* of all requests */
	usec_t stall_us;      /* the longest time between two successes */
	usec_t last_doubt_us; /* when the last one was sent that ended in doubt */
	int64_t sum;          /* the greatest result of an increment */
	usec_t done_us;       /* the last success */
	usec_t sent_us;       /* private; 0: idle */
};

struct stopwatch {
	struct sim *sim;
	struct timed_client clients[SIM_CLIENTS_MAX];
	uint32_t count;
	uint64_t sent; /* private */
	bool running;  /* private */
};

/** Starts NODES nodes with three replicas of each key, and round trips of AB, AC and BC milliseconds. */
void stopwatch_init(struct stopwatch *w, uint32_t nodes, uint32_t ab, uint32_t ac, uint32_t bc);

/** The same with regions in the map, as sim_options_set_layout takes them, all TRIP_MS apart. */
void stopwatch_init_layout(struct stopwatch *w, const uint8_t replicas[SIM_REGIONS],
			   const uint8_t machines[SIM_REGIONS], uint32_t trip_ms);
void stopwatch_release(struct stopwatch *w);

/** The client begins at once, or with the next sim_until. */
struct timed_client *stopwatch_add(struct stopwatch *w, struct timed_client client);

/** Lets the requests in flight end. The figures stay until stopwatch_clear, which removes all clients. */
void stopwatch_stop(struct stopwatch *w);
void stopwatch_clear(struct stopwatch *w);

/** Of the requests that succeeded. There must be one. */
usec_t stopwatch_percentile_us(struct timed_client *c, uint32_t percent);

#endif

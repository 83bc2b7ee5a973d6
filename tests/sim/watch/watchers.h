/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Consumers that follow the workload's keys (kvsim --watches), judged by verify/check_watch.h.
 *
 * Each watches all keys, some of them, or one; or it follows one key by WAIT. It starts at any time, changes nodes,
 * gives polls up, stalls, and restarts from an earlier cursor. In some runs the journals keep notes for so short a time
 * that consumers must resync. Before the closing reads, every value whose TTL has ended must have been reported.
 */
#ifndef KV_SIM_WATCHERS_H
#define KV_SIM_WATCHERS_H

#include "base/rng.h"
#include "proto/msg.h"
#include "tests/sim/run/options.h"
#include "verify/watch_log.h"

struct sim;

#define SIM_WATCHERS_MAX 4u

struct sim_watcher {
	struct watch_log log;
	struct msg_request request; /* without prefix and cursor */
	char prefix[16];
	uint32_t key;          /* if it watches or waits for one */
	bool waits;            /* by WAIT */
	uint32_t stall_ppm;    /* of pages: it does not poll for a while */
	bool hops;             /* often changes nodes after a page of events, also once the faults have ended */
	uint16_t node;         /* that it polls */
	uint64_t turn;         /* older answers and timers are void */
	bool polling;          /* the timer is that of a poll */
	struct buf cursor;     /* of the last page */
	struct buf saved;      /* an earlier one */
	uint32_t saved_count;  /* of the log then */
	usec_t asked_us;       /* last poll */
	usec_t quiet_since_us; /* no poll that was sent since then had an event or failed */
	usec_t quiet_until_us; /* the last of them was sent then */
	uint64_t expires_ms[SIM_KEYS_MAX]; /* of the values that it knows */
};

struct sim_watchers {
	struct rng rng;
	uint32_t count;
	struct sim_watcher all[SIM_WATCHERS_MAX];
	uint32_t own_keys; /* beside those of the workload, once the check of repeats has begun */
	usec_t closed_us;  /* end of the closing reads */
};

/** How long the journals of a run keep notes; 0: as in a server. */
uint64_t sim_watchers_age_ms(const struct sim_options *o);

void sim_watchers_start(struct sim *sim);

/** They poll no more, and ignore the answers that are on their way. */
void sim_watchers_stop(struct sim *sim);
void sim_watchers_release(struct sim *sim);

/** True for the token of a watcher's request. */
static inline bool sim_watchers_own(uint64_t token) { return token >> 44 == 1; }
void sim_watchers_on_answer(struct sim *sim, uint64_t token, const struct msg *m);

/** The cluster is healed: runs until the watchers have heard of every expiry. */
void sim_watchers_await_expiry(struct sim *sim);

/** The closing reads are done: runs until the watchers have caught up, and judges what they received. */
void sim_watchers_finish(struct sim *sim);

void sim_watchers_print(const struct sim *sim, uint32_t key, struct buf *out);

#endif

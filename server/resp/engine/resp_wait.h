/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Waiting for items: when a blocking command is to try again.
 *
 * A waiter holds nothing in the cluster. It takes its item by an ordinary operation, so no item goes to two clients, and a
 * waiter that is gone takes none. The waiters of a shard on one key form a line, with one WAIT (replication/feed/wait.h) that
 * names the last version seen. Any later write answers it, so no wake-up is missed.
 *
 * A version wakes all readers, but only the oldest taker. Each taker that is served wakes two more, and one that finds nothing
 * ends that. So one item wakes at most three takers on a shard.
 *
 * The shards race for an item, and the nearest would always win. So a taker that keeps losing claims the next turn on all nodes
 * (resp_claims.h), and younger ones give it a head start. A newcomer does not overtake those that wait.
 *
 * Each consumer group of a stream gets every entry, so it has a line of its own. Its takers claim no turns, because acknowledgements
 * and other groups wake them in vain. The end of the stream wakes them too, since it ends their group.
 *
 * The owner provides the memory of a waiter. Events come from timers, and may run a pipeline.
 */
#ifndef KV_SERVER_RESP_WAIT_H
#define KV_SERVER_RESP_WAIT_H

#include "server/resp/engine/resp_op.h"

struct resp_waiter;

struct resp_waiter_events {
	/* The owner runs its operation, and then calls resp_wait_again or resp_wait_end. No other event comes meanwhile. */
	void (*attempt)(struct resp_waiter *w);
	/* The time is up, and at least one attempt has found nothing. The owner calls resp_wait_end. */
	void (*expired)(struct resp_waiter *w);
};

struct resp_waiter {
	/* The owner sets these and zeroes the rest. */
	const struct resp_waiter_events *events;
	struct resp_op *op; /* its first steps name the keys */
	uint32_t key_count;
	enum value_type type; /* a value of another type does not wake it */
	bool takes;           /* otherwise it only reads */
	uint64_t group;       /* a hash of its consumer group; 0: none */
	usec_t deadline_us;   /* or USEC_NEVER */

	/* read-only */
	bool has_tried;
	bool is_awake; /* an attempt is due or running */

	/* private */
	struct resp_engine *engine;
	struct resp_timer timer;
	struct wait_place *places; /* one for each key; NULL until it has to wait */
	struct wait_place *waker;  /* whose line has woken it */
	hlc_t since;
	uint32_t losses;
};

/** True if the owner is to make an attempt now, as after that event. */
MUST_USE bool resp_wait_begin(struct resp_engine *e, struct resp_waiter *w);

/** The attempt has found nothing. */
void resp_wait_again(struct resp_waiter *w);

/** At any time. No further event comes. */
void resp_wait_end(struct resp_waiter *w);

/** For resp_engine_release. */
void resp_wait_free_all(struct resp_engine *e);

#endif

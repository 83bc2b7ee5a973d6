/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Waiting for items: when a blocking command is to try again.
 *
 * A waiter holds nothing in the cluster. It takes its item by an ordinary operation, so no item goes to two clients, and a
 * waiter that is gone takes none. The waiters of a shard on one key form a line. The key has one WAIT (replication/feed/wait.h),
 * which names the last version seen. Any later write answers it, so no wake-up is missed.
 *
 * A version wakes all readers, but only the oldest taker. Each taker that is served wakes two more, and one that finds nothing
 * ends that. So one item wakes at most three takers on a shard.
 *
 * The shards race for an item, and the nearest would always win. So a taker that keeps losing claims the next turn on all nodes
 * (resp_claims.h), and younger ones give it a head start. A newcomer does not overtake those that wait.
 *
 * Each consumer group of a stream gets every entry, so it has a line of its own. Its takers claim no turns, because acknowledgements
 * and other groups wake them in vain. The end of the stream wakes them too, since it ends their group. The lines of a key wake at the
 * same moment, so their takers share a commit (resp_group.h).
 *
 * An attempt on many keys reads only those that have changed. Its view presumes the others to be as their WAITs last saw them: absent,
 * or at a version in which an earlier attempt found nothing. The commit checks that like any read, so a late WAIT costs only a conflict.
 *
 * The owner provides the memory of a waiter. Events come from timers, and may run a pipeline.
 */
#ifndef KV_SERVER_REDIS_WAIT_H
#define KV_SERVER_REDIS_WAIT_H

#include "server/redis/engine/resp_op.h"

#define RESP_WAIT_MANY 8u /* keys of a waiter, or groups on a key, from which they get the treatment above */

struct resp_waiter;
struct view_key;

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
	/* NULL, or for each key a hash of what it asks of a value that may have nothing for it. 0: the value is needed. */
	const uint64_t *questions;

	/* read-only */
	bool has_tried;
	bool is_awake; /* an attempt is due or running */

	/* private */
	struct resp_engine *engine;
	struct resp_timer timer;
	struct wait_place *places; /* one for each key */
	struct wait_place *waker;  /* whose line has woken it */
	bool has_joined;           /* its lines */
	hlc_t since;
	uint32_t losses;
};

/** The memory of a waiter for KEY_COUNT keys, which its owner charges. */
size_t resp_wait_places_size(uint32_t key_count);

/** About what the node would charge if it began to wait for the first KEY_COUNT keys of OP. A key that others wait for costs nothing. */
size_t resp_wait_lines_size(const struct resp_engine *e, struct resp_op *op, uint32_t key_count);

/** True if the owner is to make an attempt now, as after that event. */
MUST_USE bool resp_wait_begin(struct resp_engine *e, struct resp_waiter *w);

/** The attempt has found nothing. */
void resp_wait_again(struct resp_waiter *w);

/** At any time. No further event comes. */
void resp_wait_end(struct resp_waiter *w);

/** True if so many groups wait for its first key that its operation should be `is_crowded`. */
bool resp_wait_is_crowded(const struct resp_waiter *w);

/**
 * True if a write of the key with HASH need not wait until a crowd has taken its turns, although it may cost them a commit.
 * One write may do so each time that a waiter has left, so the crowd cannot starve.
 */
bool resp_wait_lets_overtake(struct resp_engine *e, uint64_t hash);

/* ---- For an operation whose `waiter` is set ---- */

/** For resp_view_want_op: true if the view has presumed key number INDEX, which therefore needs no read. */
bool resp_wait_spares_read(struct resp_waiter *w, uint32_t index, struct resp_view *v);

/** True if that key exists and has nothing for W. The view then lacks its value, so the evaluation has to leave it out. */
bool resp_wait_skips(const struct resp_waiter *w, uint32_t index);

/** The evaluation has found nothing for QUESTION in K. Does nothing unless K is as it was read. */
void resp_wait_note_quiet(struct resp_waiter *w, const struct view_key *k, uint64_t question);

/** A commit has found K changed. It is not presumed again until its WAIT returns. */
void resp_wait_doubt(struct resp_engine *e, const struct view_key *k);

/** For resp_engine_release. */
void resp_wait_free_all(struct resp_engine *e);

#endif

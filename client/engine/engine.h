/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What all parts of a client share: the event loop, the links, the map, the clock, the lists of requests by phase, and the
 * one queue through which other threads hand requests in.
 *
 * Every callback of the event loop ends with a turn, which works until nothing is left to do: routes READY
 * requests, flushes dirty links (one write for all requests of the turn), runs completions with no lock held, and
 * arms the one timer. Only `lock` and what stands under it is touched by other threads.
 */
#ifndef KV_CLIENT_ENGINE_H
#define KV_CLIENT_ENGINE_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/cancel.h"
#include "base/clock.h"
#include "base/pool.h"
#include "client/engine/cluster_clock.h"
#include "client/engine/crowd.h"
#include "client/engine/defaults.h"
#include "client/engine/locality.h"
#include "client/engine/request.h"
#include "client/engine/route.h"

#define SUBMITTED_MAX       65536u       /* requests not yet done */
#define SUBMITTED_BYTES_MAX (256u << 20) /* of their keys and values */

struct engine {
	/* Immutable after engine_init. */
	struct kv_config config;
	struct kv_session *session; /* used when none is given */

	/* Immutable while started, as is `wake_fd` of the links. */
	pthread_t thread;         /* the I/O thread, or with the caller's loop the one that opened the client */
	atomic_bool thread_ended; /* so its ID may be that of another thread */

	_Atomic pthread_t turn_thread;  /* that ran the last turn */
	_Atomic uint32_t standby_token; /* that its writes carry, from kv_standby_begin to kv_standby_end */
	struct crowd crowd;

	/* For fork.h. */
	struct ilink watched;
	atomic_bool inherited; /* from the parent process, and not yet restarted */
	pthread_mutex_t
		turn_lock; /* held by the I/O thread while it works, but not while the program's callbacks run */

	/* I/O thread only. */
	struct loop_source wake;
	struct hmap order_lines; /* order.h */
	struct pool spare_lines;
	struct defaults_cache defaults;
	uint64_t confirmed_buckets; /* defaults_confirm: a bit for the hash of each */
	struct cluster_clock clock;
	struct retry_budget budget, hedge_budget;
	struct route route;
	struct locality locality;
	uint64_t heard_epoch; /* the highest in any response; the map of `route` may still be older */
	struct link_set links;
	uint32_t turn_start;   /* where the search for any node begins: spreads load */
	struct ilist ready;    /* requests to be routed */
	struct ilist parked;   /* requests that wait for a map */
	struct ilist finished; /* requests whose `done` is due */
	struct ilist active;   /* all, in the order of submission */
	usec_t armed_us;       /* when the loop's timer fires: never later than the first timer is due */
	struct lanes lanes;    /* names of writes */
	uint64_t owner;        /* of the link that opened last: for IDs that are made in advance */
	struct request map_request;
	bool map_wanted;           /* map_request is under way */
	usec_t map_pause_until_us; /* an answer brought nothing new: not again before */
	bool draining;
	usec_t drain_until_us;

	/* Under lock. */
	pthread_mutex_t lock;
	struct ilist submitted;
	size_t submitted_count; /* submitted and not done, batches included */
	size_t submitted_bytes;
	struct ilist works;     /* see work.h; they count as submitted */
	atomic_uint work_count; /* may be read without the lock */
	bool wake_sent;
	bool polls_cancelled;
	bool closing;
	unsigned drain_ms;
};

/** KV_IO, KV_REFUSED, KV_INVALID: certificates. On errors nothing is left behind. */
enum kv_status engine_init(struct engine *e, const struct kv_config *config, struct kv_error *err);

/**
 * Enters the caller's loop or starts a thread, with request IDs that no other client or process has. KV_OVERLOADED: out of
 * descriptors or threads; nothing is left behind.
 */
enum kv_status engine_start(struct engine *e, struct kv_error *err);

/** Starts a thread that takes none of the program's signals. KV_OVERLOADED: out of threads. */
enum kv_status engine_start_thread(pthread_t *thread, void *(*run)(void *arg), void *arg, struct kv_error *err);

/** True if the client runs in the program's loop, and this may be that loop's thread. */
bool engine_is_callers_loop(const struct engine *e);

/** In a child, inside fork(): lets go of the parent's descriptors and sets `inherited`. Allocates and frees nothing. */
void engine_disown(struct engine *e);

/** Drops the requests and connections of an inherited engine, and detaches it. Sends nothing and runs no completion. */
void engine_forget(struct engine *e);

/** Frees everything but the locks, so that engine_submit can still refuse. No request is active. */
void engine_release(struct engine *e);
void engine_release_locks(struct engine *e);

/**
 * Hands COUNT requests over, from any thread. Either all or, with KV_CLOSED or KV_OVERLOADED, none; then no `done` runs.
 * Polls (long_poll.h) and single blocking calls are never refused as overload.
 */
enum kv_status engine_submit(struct engine *e, struct request *const *requests, size_t count, struct kv_error *err);

/** Any thread: soon ends every submitted poll whose `cancelled` is set, with KV_CLOSED. */
void engine_cancel_polls(struct engine *e);

/** Any thread: nothing new is taken, and once all is done or DRAIN_MS have passed the loop is left. */
void engine_close(struct engine *e, unsigned drain_ms);

/** Outside the loop, which has ended or runs on this thread: ends all active requests with KV_CLOSED, waits for the works, and runs all completions. */
void engine_fail_all(struct engine *e);

/* ---- For the parts of the client, on the I/O thread ---- */

/** If no node of the client's cluster is connected and an address answers for another cluster: that link. Otherwise NULL. */
const struct link *engine_find_replacement(const struct engine *e);

/** Fetches the map, from PREFER first if not NULL, unless that is under way already. */
void engine_fetch_map(struct engine *e, struct link *prefer);

#endif

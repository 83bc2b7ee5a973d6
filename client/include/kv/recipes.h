/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Coordination recipes: locks, leader election, rate limits, idempotent handlers and sagas. They are built on the
 * public calls alone, keep their state in ordinary strong keys, and work in any bucket unless noted. The
 * conventions of <kv/client.h> apply. See docs/guide/recipes.md.
 *
 * All calls block. From a kv_callback or your event loop, make them inside kv_work_async. Options may
 * be NULL for the defaults. timeout_ms limits each request, and 0 means the client's default. A wait_ms of 0 does not
 * wait, and KV_WAIT_FOREVER has no limit. A call that has begun to wait rides out node failures.
 *
 * Inside kv_work_async, kv_close ends a wait with KV_CLOSED. On your own threads, every call must have returned before
 * kv_close: to stop one that waits, use on_wait where there is one, or a short wait_ms in a loop. Release every lock
 * before kv_close, or in the kv_work_async function that acquired it.
 *
 * A call needs a quorum only of the key that it names, or of its saga's record.
 *
 * Locks, handlers and sagas are held by a lease: a key with a time to live, which a thread of the library renews. A
 * process that is paused or cut off loses its lease and may notice late. Pass the fencing token with your writes
 * (kv_options.fence), so that they are refused once a successor has written. In a child of fork() a lease is lost:
 * releasing it there only frees it, and the parent still holds it.
 */
#ifndef KV_RECIPES_H
#define KV_RECIPES_H

#include <kv/client.h>
#include <kv/watch.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/** The shortest time to live of a lease, which leaves time for renewal and for clock skew. */
#define KV_LEASE_TTL_MS_MIN 2000

/** The time to live of a lease whose options give 0. */
#define KV_LEASE_TTL_MS_DEFAULT 10000

/** How long the result of a handler and a finished saga are kept if the options give 0: a day. */
#define KV_KEEP_MS_DEFAULT 86400000

/* ---- Locks --------------------------------------------------------------------------------------------------- */

/** A lock that is or was held. Any thread may use it until it is released. */
struct kv_lock;

struct kv_lock_options {
	uint32_t size;       /* sizeof(struct kv_lock_options) */
	uint32_t bucket;     /* 0: the default bucket */
	uint64_t ttl_ms;     /* the lock is free this long after its last renewal */
	uint32_t timeout_ms; /* per request */
	uint32_t reserved;
	/* Runs on the calling thread about every 100 ms while it waits. HOLDER is the name of the holder that was
	 * seen last, or absent. Return false to stop waiting. */
	bool (*on_wait)(struct kv_slice holder, void *arg);
	/* Runs on the lock's thread when a renewal has failed and will be tried again. It must not block. */
	void (*on_retry)(const struct kv_error *why, void *arg);
	/* Runs at most once, on the lock's thread, when the lock is lost: with KV_CONDITION_FAILED if its key was
	 * changed, with KV_DEADLINE if it was not renewed in time, or with KV_WRONG_CLUSTER if the cluster was restored
	 * or replaced. *RET_LOCK is set by then, and the callback may release it if no other thread uses it. */
	void (*on_lost)(const struct kv_error *why, void *arg);
	void *arg;
};

#define KV_LOCK_OPTIONS_INIT {sizeof(struct kv_lock_options), 0, 0, 0, 0, NULL, NULL, NULL, NULL}

/**
 * Acquires the lock KEY, and renews it until kv_lock_release. The holder's name, "host:pid", is the key's value.
 * Waiters are served in order of arrival, and use the keys that begin with KEY and ".kv-queue". The lock is not
 * reentrant.
 *
 * KV_CONDITION_FAILED: after WAIT_MS it is still held, or an earlier waiter is next. KV_CLOSED: on_wait returned
 * false.
 */
enum kv_status kv_lock_acquire(struct kv_client *client, const struct kv_lock_options *options, struct kv_slice key,
			       uint32_t wait_ms, struct kv_lock **ret_lock, struct kv_error *err);

/** The fencing token, which is higher than that of every earlier holder. Renewals do not change it. */
uint64_t kv_lock_fence(const struct kv_lock *lock);

/** The version of the key when the lock was acquired. */
struct kv_version kv_lock_version(const struct kv_lock *lock);

/** How long the lock is held even if no renewal succeeds. 0: it is lost, and stays lost. It makes no request. */
uint64_t kv_lock_remaining_ms(struct kv_lock *lock);

/**
 * Releases and frees a lock, also a lost one. Accepts NULL. Call it before kv_close. No callback runs after it has
 * returned. After an error the lock is freed too, and its key expires by itself. With kv_config_set_event_base, call it
 * inside kv_work_async: it waits for a renewal in flight, which on the loop's thread would never end.
 */
enum kv_status kv_lock_release(struct kv_lock *lock, struct kv_error *err);

/* ---- Leader election ----------------------------------------------------------------------------------------- */

/**
 * Waits to become the leader of the election KEY. It works like kv_lock_acquire, with NAME as the key's value. Give
 * each candidate a name of its own that is not empty. The kv_lock calls apply to the leadership.
 */
enum kv_status kv_elect_campaign(struct kv_client *client, const struct kv_lock_options *options,
				 struct kv_slice key, struct kv_slice name, uint32_t wait_ms,
				 struct kv_lock **ret_leadership, struct kv_error *err);

/** Hands the leadership to the next candidate. It works like kv_lock_release. */
enum kv_status kv_elect_resign(struct kv_lock *leadership, struct kv_error *err);

/**
 * Waits until the leader is not KNOWN, which is a name, or absent for no leader. A short term of office may be
 * missed. Of the options, bucket and timeout_ms apply.
 *
 * KV_OK: the value of RET_LEADER, which the caller releases, is the leader's name. KV_NOT_FOUND: KNOWN is gone and
 * there is no leader. KV_AGAIN: nothing changed within WAIT_MS.
 */
enum kv_status kv_elect_observe(struct kv_client *client, const struct kv_lock_options *options,
				struct kv_slice key, struct kv_slice known, uint32_t wait_ms,
				struct kv_item *ret_leader, struct kv_error *err);

/* ---- Rate limits --------------------------------------------------------------------------------------------- */

#define KV_RATE_SLICES_MAX 16

/**
 * A limit of `limit` units in each window. All processes must give a key the same limit, window and slices.
 *
 * With `slices` 0 the windows are fixed, and up to twice the limit can pass around the end of one. Otherwise the window
 * slides in steps of window_ms / slices, rounded up to a millisecond. No span of window_ms has more than `limit` units,
 * and a unit counts for up to slices + 1 steps. Each decision is then a transaction on slices + 1 keys, so the bucket
 * needs strong writes.
 */
struct kv_rate_options {
	uint32_t size;       /* sizeof(struct kv_rate_options) */
	uint32_t bucket;     /* 0: the default bucket */
	uint32_t limit;      /* at least 1 */
	uint32_t window_ms;  /* at least 1; fixed windows begin at its multiples on the cluster's clock */
	uint32_t timeout_ms; /* per request */
	uint32_t slices;     /* 0: fixed windows; 1 to KV_RATE_SLICES_MAX: a sliding window */
};

#define KV_RATE_OPTIONS_INIT(limit, window_ms) {sizeof(struct kv_rate_options), 0, (limit), (window_ms), 0, 0}

struct kv_rate_decision {
	bool allowed;
	uint32_t remaining; /* units left in this window */
	uint32_t reset_ms;  /* until the next window or slice begins; at least 1 */
};

/**
 * Asks for COST units, from 1 to the limit. KV_OK means that there is a decision, which may be a refusal. In a fixed
 * window refused units count too, so asking for more than remain uses it up. It uses the keys that begin with KEY and
 * ".kv-rate/", in at most two requests, or in one if KEY has a {tag}. With slices, also the errors of kv_txn_commit.
 */
enum kv_status kv_rate_take(struct kv_client *client, const struct kv_rate_options *options, struct kv_slice key,
			    uint32_t cost, struct kv_rate_decision *ret_decision, struct kv_error *err);

/** Asks once in each window or slice until COST units are allowed. KV_THROTTLED: none within WAIT_MS had room. */
enum kv_status kv_rate_wait(struct kv_client *client, const struct kv_rate_options *options, struct kv_slice key,
			    uint32_t cost, uint32_t wait_ms, struct kv_error *err);

/* ---- Handlers and steps -------------------------------------------------------------------------------------- */

/** One run of a kv_once handler or of a saga's step. It is valid until that function returns. */
struct kv_attempt;

/** A fencing token that is higher than that of every earlier process that ran this handler or saga. */
uint64_t kv_attempt_fence(const struct kv_attempt *attempt);

/** Like kv_lock_remaining_ms. At 0 another process may take over, so a long handler should stop. */
uint64_t kv_attempt_remaining_ms(struct kv_attempt *attempt);

/** The maximum size of a handler's result, a saga's input and a step's output, in bytes. */
#define KV_RESULT_SIZE_MAX 65536

/**
 * Copies RESULT, which is stored if the handler or step succeeds. False: it is too large, alone or for
 * KV_SAGA_DATA_SIZE_MAX, and was not taken.
 */
bool kv_attempt_set_result(struct kv_attempt *attempt, struct kv_slice result);

/** Copies up to 200 bytes of TEXT, which say why the handler or step did not succeed. */
void kv_attempt_set_error(struct kv_attempt *attempt, const char *text);

/* ---- Idempotent handlers ------------------------------------------------------------------------------------- */

struct kv_once_options {
	uint32_t size;       /* sizeof(struct kv_once_options) */
	uint32_t bucket;     /* 0: the default bucket */
	uint64_t ttl_ms;     /* of the lease: a crashed handler is replaced after this time */
	uint64_t keep_ms;    /* how long the result is kept; at least ttl_ms */
	uint32_t timeout_ms; /* per request */
	uint32_t reserved;
	struct kv_slice request; /* the request's parameters; their hash detects a reused idempotency key */
};

#define KV_ONCE_OPTIONS_INIT {sizeof(struct kv_once_options), 0, 0, 0, 0, 0, {NULL, 0}}

/**
 * Runs on the calling thread. KV_OK stores its result. Any other status stores nothing and is returned by kv_once,
 * and the next caller runs the handler again.
 */
typedef enum kv_status (*kv_once_handler)(struct kv_attempt *attempt, void *arg);

/**
 * Runs HANDLER unless the idempotency key KEY has a result, and waits up to WAIT_MS while another caller runs it. On
 * KV_OK every caller gets the same result as the value of RET_RESULT, which it releases. The handler runs again only
 * if it failed, or if its process lost the lease before the result was stored.
 *
 * KV_AGAIN: the handler is still running elsewhere. KV_REFUSED: KEY was used with another request, or holds other
 * data. KV_IN_DOUBT: the handler ran, but its result may not be stored.
 */
enum kv_status kv_once(struct kv_client *client, const struct kv_once_options *options, struct kv_slice key,
		       uint32_t wait_ms, kv_once_handler handler, void *arg, struct kv_item *ret_result,
		       struct kv_error *err);

/* ---- Sagas --------------------------------------------------------------------------------------------------- */

/** The maximum number of steps of a saga. */
#define KV_SAGA_STEPS_MAX 64

/** The maximum size of a saga's input and outputs together, so that its record fits in a value of 1 MiB. */
#define KV_SAGA_DATA_SIZE_MAX 983040

/** The maximum size of the name of a saga's type or step, and of its ID, in bytes. */
#define KV_SAGA_NAME_SIZE_MAX 200

enum kv_saga_state {
	KV_SAGA_RUNNING = 1,      /* the steps run in order */
	KV_SAGA_COMPENSATING = 2, /* a step failed, and the compensations run in reverse order */
	KV_SAGA_COMPLETED = 3,    /* all steps succeeded */
	KV_SAGA_COMPENSATED = 4   /* all compensations succeeded */
};

/** Returns a static string: "running", "compensating", "completed", "compensated" or "unknown". */
const char *kv_saga_state_name(enum kv_saga_state state);

/** A saga's stored progress. The library allocates it, and later releases may add fields at the end. */
struct kv_saga {
	const char *type, *id;
	enum kv_saga_state state;
	uint32_t step;     /* the step that is run or compensated next; step_count once it is finished */
	uint32_t attempts; /* how often that was begun */
	uint32_t step_count;
	uint32_t failed_step; /* step_count: none has failed */
	const char *const *step_names;
	const struct kv_slice *outputs; /* the result of each step; empty until it has succeeded */
	struct kv_slice input;
	const char *failure; /* why failed_step failed; otherwise empty */
	const char *error;   /* why the last attempt asked for a retry; empty: it did not */
	const char *worker;  /* "host:pid" of the process that holds the lease; empty: none */
	uint64_t started_ms; /* on the cluster's clock */
	uint64_t step_ms;    /* when it reached this step, or finished */
};

enum kv_step_result {
	KV_STEP_DONE = 1,
	KV_STEP_RETRY = 2, /* stop here; the next kv_saga_run or kv_saga_resume tries again */
	KV_STEP_FAILED = 3 /* compensate this step and all earlier ones; from a compensation, it means retry */
};

/**
 * An action or a compensation, which runs on the calling thread. It runs at least once, so it must be idempotent;
 * the saga's ID and the step make an idempotency key. A compensation must also accept that its action had no effect.
 */
typedef enum kv_step_result (*kv_step_function)(struct kv_attempt *attempt, const struct kv_saga *saga, void *arg);

struct kv_saga_step {
	const char *name;
	kv_step_function action;
	kv_step_function compensation; /* NULL: nothing to undo */
};

/** A kind of saga. Its sagas use the keys that begin with "kv-saga/", its name and "/". */
struct kv_saga_type {
	uint32_t size;    /* sizeof(struct kv_saga_type) */
	uint32_t bucket;  /* 0: the default bucket */
	const char *name; /* without "/" */
	const struct kv_saga_step *steps;
	uint32_t step_count;
	uint32_t timeout_ms; /* per request */
	uint64_t ttl_ms;     /* of the lease: another worker can take over this long after a crash */
	uint64_t keep_ms;    /* how long a finished saga is kept */
	void *arg;           /* for the steps */
};

#define KV_SAGA_TYPE_INIT(name, steps, step_count)                                                                 \
	{sizeof(struct kv_saga_type), 0, (name), (steps), (step_count), 0, 0, 0, NULL}

/**
 * Stores a new saga without running it. If the saga ID exists with the same input, it returns KV_OK and changes
 * nothing, so it is safe to repeat. KV_REFUSED: it exists with another input.
 */
enum kv_status kv_saga_start(struct kv_client *client, const struct kv_saga_type *type, const char *id,
			     struct kv_slice input, struct kv_error *err);

/**
 * Runs a saga from its stored progress to its end. On KV_OK, *RET_STATE is KV_SAGA_COMPLETED or KV_SAGA_COMPENSATED,
 * also if it had finished before. After any error the saga can be run again.
 *
 * KV_AGAIN: a step asked for a retry. KV_CONDITION_FAILED: another worker has the saga. KV_NOT_FOUND: it was not
 * started. KV_REFUSED: it was started with steps of other names.
 */
enum kv_status kv_saga_run(struct kv_client *client, const struct kv_saga_type *type, const char *id,
			   enum kv_saga_state *ret_state, struct kv_error *err);

/**
 * Runs each unfinished saga of TYPE that has no worker. Call it periodically in any number of processes. It goes on
 * after an error, and returns the first one other than KV_AGAIN and KV_CONDITION_FAILED. *RET_UNFINISHED, which may
 * be NULL, is always set: to the number of sagas that it saw and left unfinished.
 */
enum kv_status kv_saga_resume(struct kv_client *client, const struct kv_saga_type *type, size_t *ret_unfinished,
			      struct kv_error *err);

/**
 * Reads a saga; free it with kv_saga_free. Of the options, bucket and timeout_ms apply. KV_NOT_FOUND: there is none.
 * KV_CORRUPT: its key holds other data.
 */
enum kv_status kv_saga_get(struct kv_client *client, const struct kv_options *options, const char *type,
			   const char *id, struct kv_saga **ret_saga, struct kv_error *err);

/** Accepts NULL. */
void kv_saga_free(struct kv_saga *saga);

/** Receives a saga that is valid during the call. Return false to stop. */
typedef bool (*kv_saga_visitor)(const struct kv_saga *saga, void *arg);

/**
 * Calls VISIT for the unfinished sagas of TYPE, or of all types for NULL, in key order. With FINISHED it includes the
 * others. Options are as for kv_saga_get. KV_CORRUPT: a key held other data, and all other sagas were visited.
 */
enum kv_status kv_saga_list(struct kv_client *client, const struct kv_options *options, const char *type,
			    bool finished, kv_saga_visitor visit, void *arg, struct kv_error *err);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif

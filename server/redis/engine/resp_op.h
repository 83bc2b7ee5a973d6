/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An operation: what one command, EXEC or script does with keys.
 *
 * Most are a fixed list of steps (proto/msg_txn.h), whose results their owner turns into a reply. A program decides from
 * what it reads, so it runs on a view; its steps only name the keys that it is likely to read. An operation may be evaluated
 * several times, and only the last evaluation before `done` counts.
 *
 * The owner provides the memory, which stays until `done` or resp_pipeline_release. No event may call a core.
 */
#ifndef KV_SERVER_REDIS_OP_H
#define KV_SERVER_REDIS_OP_H

#include "server/redis/engine/resp_engine.h"

#define RESP_LARGE_SIZE (64u << 10) /* a collection up to this size is read without a pause */
#define RESP_CORE_ARGS  4096u       /* a collection command with more arguments is evaluated on a view */

struct coll_call;
struct resp_op;
struct resp_queue;
struct resp_view;
struct resp_waiter;

enum resp_progress {
	PROGRESS_WAITS,   /* for keys that it has asked the view for, or for resp_group_resume */
	PROGRESS_YIELDS,  /* resp_engine_must_yield */
	PROGRESS_ENDED,   /* its reply holds if the view commits */
	PROGRESS_UNDONE,  /* the same, but its writes are to be taken back */
	PROGRESS_ABORTED, /* it fails whatever the view holds, and its owner knows why */
	PROGRESS_VOID,    /* it has to start again */
};

struct resp_op_events {
	/* Step number INDEX. It points to memory that lasts as long as the operation. */
	struct txn_step (*step)(struct resp_op *op, uint32_t index);
	/* Takes the results in order. False ends the operation: without an effect if it is tentative. Not for a program. */
	bool (*take)(struct resp_op *op, uint32_t index, const struct msg_result *result);
	/* Forgets the evaluation so far, if there is one. */
	void (*rewind)(struct resp_op *op);
	/* Called once. FAILURE is NULL, or has KV_CONDITION_FAILED if a watched key has changed, or why there is no result. */
	void (*done)(struct resp_op *op, const struct msg_result *failure);

	/* The rest may be NULL. A program goes on as far as it can. With VIEW NULL it is void if it needs one. */
	enum resp_progress (*run)(struct resp_op *op, struct resp_view *view);
	/* The program's turn comes soon, so it may begin what depends on no key. */
	void (*warm_up)(struct resp_op *op);
	/* With `computes`: true if the next result is read for a command on a collection, which RET then gets. */
	bool (*command)(struct resp_op *op, struct coll_call *ret);
	/* With ATOMIC_NEVER: how long step INDEX, which is not the first, has to wait. USEC_NEVER ends the operation. */
	usec_t (*pace)(struct resp_op *op, uint32_t index);
};

/** Whether the steps of an operation take effect at one instant. If not, they are all of one kind, and none is chained. */
enum resp_atomicity { ATOMIC_ALWAYS, ATOMIC_IF_POSSIBLE, ATOMIC_NEVER };

enum resp_method { METHOD_NONE = 0, METHOD_DIRECT = 1, METHOD_LOCKING = 2, METHOD_OPTIMISTIC = 4 };

struct resp_op {
	/* The owner sets these and zeroes the rest. Atomic steps pass msg_txn_check, with the watches before them. */
	const struct resp_op_events *events;
	uint32_t step_count;
	struct msg_txn watches;      /* checks that are conditions of the whole */
	struct bucket_policy policy; /* resp_level_in_force */
	uint32_t bucket;             /* whose policy that is */
	enum resp_atomicity atomicity;
	bool scripted;         /* a script has called it, so it may depend on any read */
	bool strong;           /* whatever the level of the policy */
	bool ordered;          /* it keeps its place among all keys, whatever resp_pipeline.order says */
	bool declares_one_key; /* it is a lone script that does */
	bool keys_only;        /* its reads need no value */
	bool prefers_view;     /* which can pause, and notes whether a collection is large */
	bool computes;         /* it has reads for commands on collections */
	bool writes;           /* to be set for a program that may; otherwise the steps say */
	bool is_crowded; /* many others on its key run at the same moment, so it shares their commit whatever it loses */
	struct resp_waiter
		*waiter; /* NULL, or that of a program whose view may skip keys (resp_wait_spares_read) */

	/* The owner keeps these up to date during an evaluation. */
	size_t reply_size;
	size_t program_memory; /* outside the view: in its process, or in a listing */
	uint32_t answers;      /* commands that a lone script has been answered */

	/* read-only */
	enum resp_method method; /* METHOD_NONE while it waits */
	hlc_t now;               /* on a view: its instant; otherwise 0 */
	uint32_t taken;          /* results, on a view */
	bool weak;               /* its level is not strong */
	bool local;              /* it runs without a quorum (resp_local.h) */
	bool evaluated;          /* the results of those reads have the replies, in place of the collections */

	/* private to this folder */
	struct resp_pipeline *pipeline;
	struct resp_queue *queue;
	struct ilink link, group_link;
	void *runner;      /* of its method */
	uint64_t hash;     /* of its first key */
	size_t size;       /* of its steps */
	uint32_t patience; /* lost commits after which its batch leaves its group; 0: never */
	unsigned refused;  /* methods */
	bool one_key;
	bool is_large;    /* see resp_op_meets_large */
	bool returns;     /* a step replies with what it removed or replaced, which no retry can recover */
	bool overtakes;   /* it waits for no claim: see resp_wait_lets_overtake */
	bool counted;     /* in resp_engine.writers */
	bool hurried;     /* it has waited behind one that ran out of time, so it is not retried */
	bool met_quorum;  /* when it was local */
	usec_t outage_us; /* when resp_local_takes_over first gave it another try, or 0 */
	bool presumed;    /* its group takes it to have ended */
	hlc_t since;      /* its age among claims; 0 until that matters */
	usec_t started_us;
};

/** True if the results that OP is given may yet be discarded, and nothing has changed so far. */
static inline bool resp_op_is_tentative(const struct resp_op *op)
{
	return op->method == METHOD_OPTIMISTIC || !op->writes;
}

static inline uint64_t resp_key_hash(uint32_t bucket, struct slice key) { return hash64_seeded(key, bucket); }

/** Appends the watches and steps of OP to STEPS, an array of struct txn_step. */
void resp_op_append_steps(struct resp_op *op, struct buf *steps);

static inline struct msg_txn resp_steps_of(const struct buf *steps)
{
	return (struct msg_txn){.count = (uint32_t)(steps->size / sizeof(struct txn_step)),
				.steps = (const struct txn_step *)(const void *)steps->data};
}

/** Makes M, whose body is zero, the GET, PUT or UPDATE that does what STEP does. A check becomes a read without the value. */
void resp_step_request(const struct txn_step *step, struct msg *m);

/** What the request of a step would have returned. It borrows from RESULT. */
struct msg_result resp_step_result(const struct step_result *result);

/** True if STEP, as a command of its own, runs below level strong under the POLICY in force. */
bool resp_step_is_weak(const struct txn_step *step, const struct bucket_policy *policy);

/** True for a step of DEL or UNLINK. Its result has update.existed if it counts. */
bool resp_step_is_del(const struct txn_step *step);

/**
 * Makes STEP of OP, if it is a DEL, write a tombstone even if its key is absent, while an earlier write of that key may wait on another
 * node. That write would otherwise appear later. In a healthy cluster, a miss costs no fsync and aborts no WATCH.
 */
void resp_step_cover_absent(const struct resp_engine *e, const struct resp_op *op, struct txn_step *step);

/** See resp_op.returns. */
bool resp_step_returns(const struct txn_step *step);

static inline bool resp_op_command(struct resp_op *op, struct coll_call *ret)
{
	return op->computes && op->events->command && op->events->command(op, ret);
}

/** True if OP has read VALUE for a command that takes pages or time. It has to run again, where it gets the reply instead. */
bool resp_op_meets_large(struct resp_op *op, enum value_type type, struct slice value);

/** Derives the private facts of OP from its steps. */
void resp_op_examine(struct resp_op *op);

/** Discards its evaluation. */
void resp_op_rewind(struct resp_op *op);

#endif

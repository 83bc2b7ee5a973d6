/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The engine of the Redis port: it orders, executes and retries what commands do with keys.
 *
 * The problem: a Redis client expects its commands to take effect in order, and to get every reply. The cores order only
 * the requests of one key, and may fail halfway. One command at a time would cost a round trip and an fsync each.
 *
 *   operation  resp_op.h        what one command, EXEC or script does with keys: fixed steps, or a program
 *   pipeline   resp_pipeline.h  the operations of a connection, in order
 *   batch      resp_batch.h     consecutive operations that take effect at one instant. A pipeline runs one at a time
 *   request    resp_request.h   one message to a core, retried under one ID. Nothing else in the port sends any
 *
 * A batch runs by one of three methods, and by another if that one is refused or meets contention:
 *
 *   direct      resp_direct.h   a GET, PUT or UPDATE for each step, which the key's coordinator evaluates
 *   locking     resp_locking.h  one transaction of the core, with two-phase locking
 *   optimistic  resp_group.h    evaluated here on a view (resp_view.h), and committed if what it read is unchanged.
 *                               Batches on one key commit as a group, and groups take turns by claims (resp_claims.h)
 *
 * At level `available`, keys without a quorum are evaluated on a view too, and the results are held (resp_local.h).
 * An operation that deletes more keys than a transaction can is evaluated again, with a deletion list (resp_deletions.h).
 * A blocking command repeats its operation whenever resp_wait.h says so.
 *
 * The engine knows no command, user, clock or socket. Its host provides time and transport, so the simulator runs the same
 * code as a shard. There is one engine for each shard, and all calls are for that thread.
 */
#ifndef KV_SERVER_REDIS_ENGINE_H
#define KV_SERVER_REDIS_ENGINE_H

#include "base/buf.h"
#include "base/hmap.h"
#include "base/iheap.h"
#include "base/ilist.h"
#include "base/rng.h"
#include "proto/lanes.h"
#include "replication/node_core.h"
#include "server/redis/syntax/resp_limits.h"
#include "server/sys/presence.h"
#include "server/sys/workspace.h"

#define RESP_WINDOW_SIZE       (4u << 20)   /* bytes expected in the replies to a connection's requests in flight */
#define RESP_REPLY_GUESS_FIRST (256u << 10) /* the size expected of a reply before any was seen */
#define RESP_DIRECT_WINDOW     256u         /* requests in flight for one operation or view */
#define RESP_SLICE_US          (5 * USEC_PER_MSEC) /* long work pauses after this time */
#define RESP_YIELD_US          100u                /* the length of that pause */
#define RESP_PAUSE_US (10 * USEC_PER_MSEC) /* between attempts of a command that waits for its bucket or its turn */
#define RESP_POLL_US  (USEC_PER_MSEC / 2)  /* between checks of whether a claim has ended */
#define RESP_WRITER_SLOTS    32768u
#define RESP_CONTENDED_SLOTS 1024u

struct resp_claims;
struct resp_engine;
struct resp_request;

struct resp_host {
	usec_t (*now_us)(struct resp_engine *e);    /* monotonic, and above 0 */
	hlc_t (*clock)(struct resp_engine *e);      /* the cluster's */
	uint64_t (*secret)(struct resp_engine *e);  /* a number that no client can guess */
	bool (*is_stopping)(struct resp_engine *e); /* then only a pop in doubt is retried */
	bool (*is_stranded)(
		struct resp_engine *e); /* then a strong request is retried only in doubt; may be NULL */
	/* Asks for resp_engine_tick at DUE_US, in place of any later time. With 0 it asks for one more, at once. */
	void (*wake)(struct resp_engine *e, usec_t due_us);
	/* True if R may be sent now. Otherwise the host calls resp_request_admitted later, unless R is withdrawn. */
	bool (*admit)(struct resp_request *r);
	void (*withdraw)(struct resp_request *r);
	/* Gives M to a core of this node. The host calls resp_request_answered once, from here or later. */
	void (*send)(struct resp_request *r, const struct msg *m);
	/* Sends M, an OP_KEY_CLAIM, to the other nodes, which pass it to resp_claims_hear. It may be lost. */
	void (*broadcast)(struct resp_engine *e, const struct msg *m);
	size_t request_size; /* of resp_request.host */
};

struct resp_engine {
	/* The host sets these before resp_engine_init. They outlive the engine. */
	const struct resp_host *host;
	struct node_core *core; /* only for its limits, map, catalog and page cache */
	struct workspace_desk *desk;
	struct resp_claims *claims; /* shared by all shards of the node */

	struct rng rng;
	uint32_t keys_max; /* of a view: TXN_KEYS_MAX, unless a simulation lowers it */

	/* private to this folder */
	struct lanes lanes;
	struct ilist soon; /* of timers that are due */
	struct iheap timers;
	usec_t wake_us;
	bool running;
	usec_t slice_end_us;
	struct ilist requests, groups;
	struct hmap lines;             /* of the groups that others may join, by the hash of their key */
	struct hmap waits, wait_lines; /* the keys and the lines of resp_wait.h */
	hlc_t instant;                 /* the cluster's time at the last operation on a view */
	uint32_t unserved;             /* partitions without a quorum, as counted for resp_local.h */
	usec_t unserved_until_us;
	/* Hints by the hash of a key. A collision costs only time. */
	uint16_t writers[RESP_WRITER_SLOTS];       /* batches in flight that write it */
	usec_t contended_us[RESP_CONTENDED_SLOTS]; /* until then, optimism does not pay */
	uint64_t large[RESP_CONTENDED_SLOTS];      /* the hash itself, if the key has held a large collection */
};

/** The rest of E is zero. SEED differs from that of every other engine, earlier ones included. */
void resp_engine_init(struct resp_engine *e, uint64_t seed);

/** All pipelines are released, and the host delivers no further response. */
void resp_engine_release(struct resp_engine *e);

/** Does the work that is due, for about RESP_SLICE_US. Not from inside a core's reply. */
void resp_engine_tick(struct resp_engine *e);

static inline struct budget *resp_engine_budget(const struct resp_engine *e) { return e->desk->budget; }

static inline usec_t resp_engine_now_us(struct resp_engine *e) { return e->host->now_us(e); }

/** A hint: whether the key with HASH (resp_key_hash) has been seen with a large collection. */
static inline bool resp_engine_is_large(const struct resp_engine *e, uint64_t hash)
{
	return e->large[hash % RESP_CONTENDED_SLOTS] == hash;
}

/** True if long work has to stop, and go on after resp_timer_yield. */
bool resp_engine_must_yield(struct resp_engine *e);

/** Work for later, which then runs outside any core's reply. Zeroed but for `run`, it is not set. */
struct resp_timer {
	void (*run)(struct resp_timer *timer);
	struct ilink link; /* private, and below */
	struct iheap_item item;
};

/** Replaces the time that was set. 0 is as soon as possible, and USEC_NEVER cancels. */
void resp_timer_set(struct resp_engine *e, struct resp_timer *timer, usec_t due_us);

/** Runs TIMER after the thread has served others. */
void resp_timer_yield(struct resp_engine *e, struct resp_timer *timer);

/** Runs TIMER, and what follows from it, before the thread goes on. Not from inside a core's reply. */
void resp_timer_run(struct resp_engine *e, struct resp_timer *timer);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A task sends requests to the cores, one at a time, for one key of a command or for one part of a walk.
 *
 * Order: the tasks of one key form a chain, and each starts when the one before it has ended. Tasks of different keys
 * run concurrently. Flow control: the number in flight shrinks as replies grow, and while replies pile up behind an
 * unfinished command only that command's tasks run. Retries: a request is repeated by the rules of proto/retry.h until
 * RESP_DEADLINE_US. A write keeps its request ID, so it takes effect at most once. Rate limits: a command whose first
 * request is over one is refused. After that its requests wait instead, so that no limit leaves a command half done.
 * Overload: the session waits for admission as a whole and keeps its order, so its commands are delayed, not refused.
 *
 * The call owns its tasks. For the shard's thread.
 */
#ifndef KV_SERVER_RESP_TASK_H
#define KV_SERVER_RESP_TASK_H

#include "base/hmap.h"
#include "proto/lanes.h"
#include "proto/scan_pager.h"
#include "server/shard/node.h"

struct resp_call;
struct resp_session;

/** The state of one request across its attempts. */
struct resp_attempts {
	struct request_id rid; /* zero for a read */
	struct lane lane;
	hlc_t t0;
	usec_t deadline_us;
	usec_t span_us; /* the round trip to the farthest region */
	uint32_t count;
	enum msg_level level; /* of the last attempt */
	bool in_doubt;        /* an attempt may have been applied */
};

/** Counts an attempt. The first sets the deadline, which is longer if R has a large value or transaction. */
void resp_attempts_begin(struct resp_attempts *a, const struct msg_request *r, usec_t span_us, usec_t now_us);

/** Gives M its deadline and, if it writes, the request ID and time that all its attempts share. NOW is a new write's time. */
void resp_attempts_stamp(struct resp_attempts *a, struct msg *m, struct lanes *lanes, uint64_t owner, hlc_t now,
			 usec_t now_us);

/** Takes note of the result of an attempt. */
void resp_attempts_note(struct resp_attempts *a, const struct msg_result *result);

/** True if the rules of proto/retry.h allow another attempt after RESULT. */
bool resp_attempts_may_retry(const struct resp_attempts *a, const struct msg_result *result);

struct resp_task {
	struct resp_call *call;
	struct slice key, value;
	struct scan_pager *pager; /* of a task that lists keys; otherwise NULL */
	struct buf part;          /* for the command: this task's part of the reply */

	/* private */
	struct node_waiter waiter;
	struct ilink link;
	struct hmap_node last_on_key;
	struct resp_task *next_on_key;
	bool chained, again;
	bool held;     /* it has its turn, and waits for the end of its call's transaction */
	usec_t due_us; /* while paused */
	hlc_t since;   /* when it first met a claim (resp_claims.h) */
	struct resp_attempts attempts;
};

/** The tasks of one session. */
struct resp_tasks {
	struct ilist ready, paused;
	struct hmap last_on_key;
	struct loop_timer timer;
	usec_t due_us;
	bool throttled;                 /* no task runs until the timer fires */
	struct admission_ticket ticket; /* queued while the next task waits for admission */
	uint32_t turn;                  /* requests that may start ahead of other waiting clients */
	uint32_t in_flight;
	size_t reply_size; /* expected of the next reply */
};

void resp_tasks_init(struct resp_session *s);
void resp_tasks_release(struct resp_session *s);

/** Sends the requests of the tasks that may run. Not from inside a reply. */
void resp_tasks_send(struct resp_session *s);

/** Queues TASK, which is zeroed but for its key and value. With a key it waits for the key's earlier tasks. */
void resp_task_start(struct resp_call *call, struct resp_task *task);

/** Queues all tasks of a call that has a transaction. It is sent when each key has its turn, and they end with it. */
void resp_tasks_start_together(struct resp_call *call);

/** After resp_txn.take_turn: ends the call's tasks. The call may be freed by then. */
void resp_tasks_end_together(struct resp_call *call);

/** After resp_txn.take_turn: has it called again after RESP_POLL_US. */
void resp_tasks_postpone(struct resp_call *call);

/** From resp_plan.answered: the task goes on with another request. */
static inline void resp_task_again(struct resp_task *task) { task->again = true; }

/** From resp_plan.answered: repeats the request after a pause. False if its deadline has passed. */
MUST_USE bool resp_task_retry(struct resp_task *task, uint32_t at_least_ms);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One command, from its bytes to its reply.
 *
 * A command's function checks the arguments. It then writes the reply to resp_out, or describes an operation on keys
 * (resp_steps.h), or suspends the call while it waits for something else, such as requests of its own (resp_query.h).
 * The session owns the call, which owns a copy of the arguments.
 */
#ifndef KV_SERVER_REDIS_CALL_H
#define KV_SERVER_REDIS_CALL_H

#include "proto/scan_pager.h"
#include "resp/resp_failure.h"
#include "resp/resp_glob.h"
#include "resp/resp_reply.h"
#include "resp/resp_text.h"
#include "server/redis/session/resp_command.h"
#include "server/redis/session/resp_session.h"

#define RESP_LEAVE_FORMAT  "TRYAGAIN %s; reconnect and send the command again"
#define RESP_SYNTAX_ERROR  "ERR " REASON_SYNTAX
#define RESP_INTEGER_ERROR "ERR " REASON_INTEGER
#define RESP_TYPE_ERROR    "WRONGTYPE " REASON_TYPE
#define RESP_SIZE_ERROR    RESP_TOO_LARGE " string exceeds maximum allowed size (proto-max-bulk-len)"
#define RESP_DISCARDED     "EXECABORT Transaction discarded because of:"
#define RESP_SPOILED       "EXECABORT Transaction discarded because of previous errors."

/*
 * The codes with which kvd refuses what Redis would have done. They are not ERR, which phpredis turns into false: the
 * program would go on as if its write had been applied.
 */
#define RESP_UNSUPPORTED "UNSUPPORTED"
#define RESP_TOO_LARGE   "TOOLARGE"
#define RESP_REFUSED     "REFUSED"

struct resp_block;
struct resp_program;

/** How a command goes on after its function has returned. It has only those that apply. */
struct resp_plan {
	/* With steps: takes each result of KV_OK, KV_NOT_FOUND or KV_CONDITION_FAILED. Any other fails the call. */
	void (*take)(struct resp_call *call, const struct msg_result *result);
	/* In its place: reads and writes the view itself, and writes the reply. The steps only declare its keys. */
	enum resp_progress (*compute)(struct resp_call *call, struct resp_view *view);
	/* As resp_op_events.command. */
	bool (*command)(struct resp_call *call, struct coll_call *ret);
	/* The results so far are void. */
	void (*rewind)(struct resp_call *call);
	/* The operation has taken effect, unless a watched key has CHANGED. */
	void (*committed)(struct resp_call *call, bool changed);

	/* With queries: completes M, which has the call's bucket, before each attempt. */
	void (*prepare)(struct resp_call *call, struct scan_pager *pager, struct msg *m);
	void (*answered)(struct resp_call *call, struct scan_pager *pager, const struct msg_result *result);
	/* The pager has started again without the index. */
	void (*no_index)(struct resp_call *call);
	/* The queries are the node's own, and their results reach no client, so any user may cause them. */
	bool for_the_node;

	/* Writes the reply after the last result, or when the call has been resumed, unless it has failed. */
	void (*finish)(struct resp_call *call);
	/* Frees `work`, if that is set. */
	void (*release)(void *work);
};

/** Keys that a client is to drop from its cache; see resp_tracking.h. Zero-initialised is empty. */
struct resp_invalidations {
	struct buf keys;
	bool flushes; /* all of them */
};

enum call_state { CALL_WAITING, CALL_RUNNING, CALL_DONE };

struct resp_call {
	struct resp_session *session;
	const struct resp_command *command; /* NULL: unknown */
	uint32_t argc;
	struct slice *argv; /* argv[0] is the command's name */
	bool has_choice;    /* as after KV.WITH: `choice` replaces that of the connection */
	struct resp_choice choice;

	/* For the command. */
	const struct resp_plan *plan;
	uint32_t bucket;      /* that is selected */
	struct txn_step step; /* for resp_steps_for_keys */
	struct buf steps;     /* of resp_steps_add */
	struct resp_op op;    /* it has one if op.events is set */
	int64_t numbers[2];   /* from its arguments */
	int64_t tally;        /* from its results */
	void *work;
	struct resp_glob *glob; /* of resp_command_take_pattern; freed with the call */
	struct buf operand;     /* what step.value may point into; freed with the call */
	struct buf parts;       /* of a merged delete (resp_multi.h), or for resp_query_take; freed with the call */
	struct resp_program *program;
	struct resp_block *block; /* ended with the call */
	struct ilist effects;     /* calls by which its script publishes after the commit; freed with the call */
	struct audit_line *audit; /* ended with the call */

	struct ilink link;
	enum call_state state;
	bool failed;
	bool queued; /* a part of an EXEC or a script; it is not among the session's calls */
	bool muted;  /* by CLIENT REPLY: the reply is dropped */
	usec_t arrived_us;
	usec_t waiting_us; /* see resp_call_has_time */
	bool rehearsal;   /* it runs before its transaction's commit, and again after it; it may send nothing yet */
	bool begun;       /* it has passed the rate limits */
	bool has_result;  /* of a query */
	bool is_kept;     /* see resp_call_keep */
	bool throttled;   /* one of them has refused it, which says nothing about a quorum */
	bool unnamed;     /* see resp_naming_delays */
	uint32_t pending; /* see resp_call_suspend */
	uint32_t hits, misses;
	bool is_tracked;                         /* the client may cache what it reads */
	uint64_t tracked_since;                  /* for resp_tracking.h */
	struct resp_invalidations invalidations; /* follow its reply */
	size_t size;                             /* bytes charged to the session */
	size_t reply_charge;                     /* the part of them for `reply` */
	struct buf reply;
};

static inline struct resp_call *resp_call_at(struct ilink *link)
{
	return link ? container_of(link, struct resp_call, link) : NULL;
}

/** Copies COMMAND, which resp_parse found to have ARGC arguments, and appends the call to the session's. */
struct resp_call *resp_call_new(struct resp_session *s, struct slice command, uint32_t argc);

/** Appends a queued call with a copy of ARGV to QUEUE. It fails for lack of memory; its command may be unknown. */
struct resp_call *resp_call_of(struct resp_session *s, const struct slice *argv, uint32_t argc,
			       struct ilist *queue);

void resp_call_free(struct resp_call *call);
void resp_call_free_all(struct ilist *calls);

/** True if all earlier commands of its connection have been answered. */
static inline bool resp_call_is_first(const struct resp_call *call)
{
	return ilist_first(&call->session->calls) == &call->link;
}

static inline uint64_t resp_call_user(const struct resp_call *call)
{
	return request_owner(slice_str(call->session->caller.name));
}

/** The policy of the selected bucket, with the level that is in force for CALL. */
struct bucket_policy resp_call_policy(const struct resp_call *call);

/** Fails CALL, which needs a quorum, because the node is stranded. A connection at level strong then closes. */
void resp_call_fail_stranded(struct resp_call *call);

/** True if the call has failed for lack of a login or a grant. */
bool resp_call_is_denied(const struct resp_call *call);

/** Fails the call and returns false unless KEY has a valid size. */
bool resp_call_check_key(struct resp_call *call, struct slice key);

/** Where the reply goes. Write all of it at once, in the call's last step. */
struct buf *resp_out(struct resp_call *call);

/** Makes an error, which begins with its code, the reply. Only the first counts. */
void resp_call_fail(struct resp_call *call, const char *format, ...) PRINTF_LIKE(2, 3);

/** The same with an error reply. */
void resp_call_fail_as(struct resp_call *call, struct slice reply);

/** The same for a request that failed. */
void resp_call_fail_result(struct resp_call *call, const struct msg_result *result);

/** False, with the call failed, if the read RESULT has found a collection. */
MUST_USE bool resp_call_is_string(struct resp_call *call, const struct msg_result *result);

/** Reads argument INDEX as an integer, or fails the call. */
MUST_USE bool resp_call_integer(struct resp_call *call, uint32_t index, int64_t *ret);

/** Fails the call for its number of arguments. */
void resp_call_fail_arity(struct resp_call *call);

/** Accounts for SIZE more bytes that the call holds. */
void resp_call_charge(struct resp_call *call, size_t size);

/** CALL is about to wait for as long as its client likes, which will take MORE bytes. False, with the call failed, if the node has no memory for that. */
MUST_USE bool resp_call_keep(struct resp_call *call, size_t more);

/** Accounts for the present size of `reply`. */
void resp_call_charge_reply(struct resp_call *call);

/** The call does not end until it has been resumed as often as it was suspended. */
static inline void resp_call_suspend(struct resp_call *call) { call->pending++; }

/** Not from inside the command's function. The call may be freed when this returns. */
void resp_call_resume(struct resp_call *call);

/** False once RESP_DEADLINE_US have passed since this was first asked, or the node shuts down or is stranded. */
bool resp_call_has_time(struct resp_call *call);

/** Suspends CALL, the barrier, until THEN has run after RESP_PAUSE_US. False if it has no time left. */
MUST_USE bool resp_call_pause(struct resp_call *call, void (*then)(struct resp_call *call));

/** CALL has its reply, and is not suspended. */
void resp_call_complete(struct resp_call *call);

#endif

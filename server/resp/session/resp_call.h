/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One command, from its bytes to its reply.
 *
 * A command's function checks the arguments. It then either writes the reply to resp_out, or fills in `request` and
 * starts tasks, whose results go to a resp_plan. The first task that fails makes its error the reply, and the call's
 * other tasks send nothing further. The session owns the call, which owns a copy of the arguments for retries.
 */
#ifndef KV_SERVER_RESP_CALL_H
#define KV_SERVER_RESP_CALL_H

#include "base/resp_glob.h"
#include "base/resp_reply.h"
#include "base/resp_text.h"
#include "server/resp/session/resp_session.h"
#include "server/resp/syntax/resp_limits.h"

struct resp_command;
struct resp_run;

/** What a command does with its tasks. Only `answered` is required. */
struct resp_plan {
	/* Adjusts M, which holds the call's request with the task's key and value, before each attempt. */
	void (*prepare)(struct resp_task *task, struct msg *m);
	/* Takes a result of KV_OK, KV_NOT_FOUND or KV_CONDITION_FAILED. It may call resp_task_again. */
	void (*answered)(struct resp_task *task, const struct msg_result *result);
	/* The task's pager has started again without the index. It may call resp_task_again. */
	void (*no_index)(struct resp_task *task);
	/* Writes the reply after the last task, unless one failed. Without it, `answered` writes the reply. */
	void (*finish)(struct resp_call *call);
	/* Frees `work`. */
	void (*release)(void *work);
	/* The requests are the node's own, and their results reach no client, so any user may cause them. */
	bool for_the_node;
	/* No request is sent: the task ends when the node has its catalog. */
	bool awaits_catalog;
};

enum call_state { CALL_WAITING, CALL_RUNNING, CALL_DONE };

struct resp_call {
	struct resp_session *session;
	const struct resp_command *command; /* NULL: unknown */
	uint32_t argc;
	struct slice *argv; /* argv[0] is the command's name */

	/* For the command. */
	const struct resp_plan *plan;
	uint16_t opcode;
	struct msg_request request; /* the bucket is set already */
	int64_t numbers[2];
	void *work;
	struct resp_glob *glob; /* of resp_command_take_pattern; freed with the call */
	struct buf operand;     /* what request.value may point into; freed with the call */
	struct resp_txn txn;
	struct resp_run *run;     /* of a command with RESP_RUNS, or of an EXEC with one; freed with the call */
	struct ilist effects;     /* calls by which its script publishes after the commit; freed with the call */
	struct audit_line *audit; /* ended with the call */

	struct ilink link;
	enum call_state state;
	bool failed;
	bool queued; /* a copy that EXEC runs; it is not among the session's calls */
	bool muted;  /* by CLIENT REPLY: the reply is dropped */
	usec_t arrived_us;
	bool begun;       /* one of its requests has passed the rate limits */
	uint32_t pending; /* tasks that have not ended */
	size_t size;      /* bytes charged to the session */
	struct buf reply;
	uint32_t task_count;
	struct resp_task tasks[]; /* one for each key, and at least one */
};

/** Copies COMMAND, which resp_parse found to have ARGC arguments, and appends the call to the session's. */
struct resp_call *resp_call_new(struct resp_session *s, struct slice command, uint32_t argc);

/** Appends a queued copy of CALL to QUEUE. False if the copy has failed for lack of memory. */
MUST_USE bool resp_call_copy(const struct resp_call *call, struct ilist *queue);

/** The same for a command that a script asks for, which may be unknown. */
struct resp_call *resp_call_of(struct resp_session *s, const struct slice *argv, uint32_t argc,
			       struct ilist *queue);

void resp_call_free(struct resp_call *call);
void resp_call_drop_effects(struct resp_call *call);

/** True if all earlier commands of its connection have been answered. */
static inline bool resp_call_is_first(const struct resp_call *call)
{
	return ilist_first(&call->session->calls) == &call->link;
}

/** True if the call has failed for lack of a login or a grant. */
bool resp_call_is_denied(const struct resp_call *call);

/** Fails the call and returns false unless KEY has a valid size. */
bool resp_call_check_key(struct resp_call *call, struct slice key);

/** Runs the command, or leaves it waiting as the session's barrier. */
void resp_call_start(struct resp_call *call);

/** Gives the call a task for each of the command's keys, without starting them. False if the call has failed. */
MUST_USE bool resp_call_take_keys(struct resp_call *call, uint16_t opcode, const struct resp_plan *plan);

/** Sends a request with OPCODE for each of the command's keys, or one transaction for all (resp_txn.h). */
void resp_call_ask(struct resp_call *call, uint16_t opcode, const struct resp_plan *plan);

/** Where the reply goes. Write all of it at once, in the call's last step. */
struct buf *resp_out(struct resp_call *call);

/** Makes an error, which begins with its code, the reply. Only the first counts. */
void resp_call_fail(struct resp_call *call, const char *format, ...) PRINTF_LIKE(2, 3);

/** The same with an error reply. */
void resp_call_fail_as(struct resp_call *call, struct slice reply);

/** The same for a request that failed. */
void resp_call_fail_result(struct resp_call *call, const struct msg_result *result, bool in_doubt);

/** False, with the call failed, if the read RESULT has found a collection. */
MUST_USE bool resp_call_is_string(struct resp_call *call, const struct msg_result *result);

/** Reads argument INDEX as an integer, or fails the call. */
MUST_USE bool resp_call_integer(struct resp_call *call, uint32_t index, int64_t *ret);

/** Fails the call for its number of arguments. */
void resp_call_fail_arity(struct resp_call *call);

/** Accounts for SIZE more bytes that the call holds. Fails the call and returns false beyond limits.memory. */
bool resp_call_charge(struct resp_call *call, size_t size);

/** For resp_task: one of the call's tasks has ended. */
void resp_call_task_ended(struct resp_call *call);

#endif

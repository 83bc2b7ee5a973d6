/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Executes the commands and scripts of a run (resp_run.h) on a view. Also the state of a run, for the files that share it.
 *
 * Each command runs as a copy of its call, as after MULTI: its function yields steps, the view evaluates them, and its plan
 * writes the reply. So no command is implemented a second time. Each passes the access check and counts towards the rate
 * limits. The clock stands still from the first command on.
 */
#ifndef KV_SERVER_RESP_PROGRAM_H
#define KV_SERVER_RESP_PROGRAM_H

#include "server/resp/engine/resp_view.h"
#include "server/resp/program/resp_run.h"
#include "server/resp/shared/resp_scripts.h"
#include "server/resp/shared/resp_share.h"

struct resp_batch;
struct script_run;

/** One command of a run, as the client sent it. */
struct run_item {
	struct resp_call *call;     /* the run's own, or one that MULTI has queued */
	struct resp_bucket bucket;  /* that was selected */
	struct resp_script *script; /* a reference; NULL for another command, or if it is not found */
	uint32_t key_count;         /* that the script declares */
	bool refused;               /* `reply` is an error about its arguments, and it does not run */
	struct buf reply;           /* of the last attempt */
};

enum program_state {
	PROGRAM_RUNS,  /* it has asked the view for keys, or waits for its interpreter */
	PROGRAM_ENDED, /* its replies hold if the view commits */
	PROGRAM_STOPPED, /* the interpreter stopped a script: its writes are to be undone, and `stopped` is the reply */
	PROGRAM_FAILED,  /* the call has failed, whatever the view holds */
	PROGRAM_STRAYED, /* it needs an undeclared key, so it must wait for the earlier commands of its connection */
	PROGRAM_AGAIN,   /* the attempt is void */
};

/** One attempt. */
struct resp_program {
	enum program_state state;
	uint32_t at;                        /* the item that is being executed */
	hlc_t now;                          /* 0 until the first command */
	struct script_run *script;          /* while the interpreter runs the item */
	usec_t started_us;                  /* since when it has had its turn; 0 before */
	usec_t first_started_us;            /* the same for the first script of the attempt */
	struct resp_bucket bucket;          /* selected within the item */
	struct ilist commands;              /* holds `command` */
	const struct script_command *asked; /* by the script, and not yet looked at */
	struct resp_call *command;          /* the copy that is being evaluated, or NULL */
	bool resp3;                         /* its protocol */
	uint32_t answer_count;              /* commands of scripts that were answered */
	bool is_presumed;                   /* for resp_batch: it was taken to have ended with its last answer */
	uint32_t cost;                      /* keys of its commands so far */
	size_t size;                        /* of its replies, and of the commands that wait for the commit */
	size_t walked; /* bytes of the collections that its commands outside scripts went through */
	struct buf stopped;
};

struct resp_run {
	struct resp_call *call;
	struct buf items; /* of struct run_item */
	void (*reply)(struct resp_call *call, bool changed);
	struct resp_program program;
	void (*wake)(struct resp_run *run); /* the interpreter has made progress; not called from inside a reply */

	hlc_t since; /* when it got its turn in its connection */
	usec_t deadline_us;
	uint32_t paid;    /* keys that the rate limits were charged for, in any attempt */
	size_t charged;   /* bytes of replies that the call was charged for */
	bool is_first;    /* it waits for all earlier commands of its connection, so it may use any key */
	bool changed;     /* a watched key has */
	uint32_t finding; /* items whose scripts were looked for */
	struct resp_ask ask;
	struct resp_killable killable;

	/* For resp_batch. */
	struct resp_batch *batch;
	struct ilink link;
};

static inline uint32_t run_item_count(const struct resp_run *run)
{
	return (uint32_t)(run->items.size / sizeof(struct run_item));
}

static inline struct run_item *run_item_at(const struct resp_run *run, uint32_t index)
{
	KV_ASSERT(index < run_item_count(run));
	return (struct run_item *)(void *)run->items.data + index;
}

/** True if KEY is valid, and the user of RUN may read it. Nothing is logged. */
bool resp_program_may_read(struct resp_run *run, uint32_t bucket, struct slice key);

/** Ends the attempt, if there is one, and prepares the next. */
void resp_program_reset(struct resp_run *run);

/**
 * Starts the script of RUN before its turn on the view, if that is likely to pay. What a script does up to its first command
 * depends on no key, and the interpreter takes many such starts in one exchange.
 */
void resp_program_start_early(struct resp_run *run);

/** Goes on as far as it can. Call it again once the view has the keys that it wants, and after run->wake. */
enum program_state resp_program_advance(struct resp_run *run, struct resp_view *view);

/** The shard's interpreters, which start on first use. */
struct script_pool *resp_program_pool(struct resp_session *s);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs Lua scripts in confined helper processes, so that a script can neither stall the node nor reach its memory,
 * files or sockets (decision 0190). A pool belongs to one event loop; every call but script_pool_new and
 * script_pool_free is for that loop's thread.
 *
 * This subsystem knows no command, key or grant. It reports each command that a script asks for, and its caller
 * checks and answers it. The interpreter has no clock, so a script's time is what the caller answers to TIME.
 *
 *   script_pool       which run gets which process, and the time limit
 *   script_run        a run's states, and its journal
 *   script_worker     what a process's messages and failures mean for its runs
 *   script_process    one child process: starting, talking to and ending it
 *   script_message    the messages, and the checks of what a process sends
 *   script_source     SHA-1 and the #!lua line
 *   helper/           the program kvd-script
 *
 * A process executes one run at a time, for one user. When all processes are taken, a run that waits for an answer is
 * parked: it gives up its process, and later replays from its start with the recorded answers. The caller does not see
 * the replayed commands again.
 *
 * An exchange with a process costs more than most scripts. So when several runs of a user wait, and their scripts have been
 * quick before, they are sent as one bundle. Each runs up to its next command and is parked there. A bundle that crashes
 * or takes long is dissolved, and each of its runs gets a process of its own.
 *
 * No callback runs inside a function of this header. A callback may call any of them but script_pool_free.
 */
#ifndef KV_SERVER_SCRIPT_H
#define KV_SERVER_SCRIPT_H

#include "server/script/script_limits.h"
#include "server/script/script_source.h"
#include "server/sys/budget.h"
#include "server/sys/loop.h"
#include "server/sys/stats.h"

struct script_pool;
struct script_run;

/** Everything is copied by script_start. */
struct script_request {
	struct slice user; /* any bytes that identify the user; runs of different users never share a process */
	const char *sha;   /* script_sha1 of the source: SCRIPT_SHA_SIZE characters */
	struct slice source;
	const struct slice *keys, *args;
	uint32_t key_count, arg_count;
	bool read_only;    /* EVAL_RO or EVALSHA_RO */
	bool resp3;        /* the client's protocol, in which the reply is encoded */
	bool compile_only; /* SCRIPT LOAD: nothing runs, and the reply is +OK or the compiler's error */
	bool speculative;  /* started before its turn: its first command may wait for other runs to end */
};

/** A command that a script asks for. Untrusted. Borrowed until the run is answered or cancelled. */
struct script_command {
	const struct slice *argv;
	uint32_t argc;  /* 1 to SCRIPT_ARGS_MAX */
	bool resp3;     /* the protocol in which to answer: redis.setresp */
	bool read_only; /* by the request or the flag no-writes; the caller refuses a write */
	bool is_series; /* see script_answer_ahead */
	bool check_only; /* redis.acl_check_cmd: run nothing, and answer :1 if it is allowed, :0 if not, or an error */
};

enum script_outcome {
	SCRIPT_REPLIED, /* the script returned or raised an error; as in Redis, its writes count in both cases */
	SCRIPT_STOPPED, /* a limit, a crash, or no confinement; the reply is an error, and no write may be applied */
	SCRIPT_DIVERGED, /* a replay asked for other commands: discard the writes, and start a new run */
};

struct script_events {
	/** The caller calls script_answer once, from here or later, or cancels the run. */
	void (*command)(void *data, struct script_run *run, const struct script_command *command);
	/**
	 * Called once unless the run is cancelled, and never while a command is unanswered. The run no longer exists.
	 * REPLY is exactly one well-formed RESP value, borrowed for the call; an error begins with '-'.
	 */
	void (*done)(void *data, enum script_outcome outcome, struct slice reply);
	/** The run has made its process grow by about SIZE bytes, and goes on unless it is cancelled. May be NULL. */
	void (*grown)(void *data, size_t size);
};

struct script_pool_options {
	const char *program;    /* NULL: kvd-script, next to this program or in its libexec directory */
	uint32_t processes_max; /* 0: SCRIPT_PROCESSES_MAX */
	usec_t time_max_us;     /* 0: SCRIPT_TIME_MAX_US */
	usec_t quick_us;        /* 0: SCRIPT_QUICK_US */
};

/** Starts no process before the first run. LOOP, STATS and BUDGET outlive the pool. OPTIONS may be NULL. */
struct script_pool *script_pool_new(struct loop *loop, struct server_stats *stats, struct budget *budget,
				    const struct script_pool_options *options);

/** The loop no longer runs, but is not yet released. Cancels all runs and ends all processes. NULL is allowed. */
void script_pool_free(struct script_pool *pool);

/**
 * Every error arrives through `done`. The run is valid until then, or until it is cancelled.
 *
 * Returns NULL only for a speculative request, unless its script is known to be quick and can be parked. Such a run would
 * hold a process that the runs before it need. The caller starts it again when its turn has come.
 */
struct script_run *script_start(struct script_pool *pool, const struct script_request *request,
				const struct script_events *events, void *data);

/** Answers the run's command with one RESP value, which is copied. redis.call raises an error reply. */
void script_answer(struct script_run *run, struct slice reply);

/**
 * Likewise, and saves the exchanges of a loop by speculation. While the script repeats this command, with any one argument, it may take
 * the COUNT (up to SCRIPT_SERIES_MAX) values of AHEAD as the answers :0 or :1, without asking. Before it does anything else, it reports
 * those calls as a series: one command with an argument for each, whose answer it ignores. The caller executes them one by one,
 * and discards the run's result if an answer was wrong.
 */
void script_answer_ahead(struct script_run *run, struct slice reply, const bool *ahead, uint32_t count);

/**
 * Before the run is answered: should its next command be ARGV, with the flags of the present one, it takes REPLY without asking and without
 * a report. Further calls name the commands after that, and any other command ends the list. Both are copied.
 */
void script_expect(struct script_run *run, const struct slice *argv, uint32_t argc, struct slice reply);

/** About how long the run has had the turn without getting a processor. */
usec_t script_delay_us(const struct script_run *run);

/** Gives the run MORE_US of CPU time. It counts as slow later in the same proportion. */
void script_extend(struct script_run *run, usec_t more_us);

/** Frees the run; no callback follows. Cheap while a command is unanswered; otherwise it may cost a process. */
void script_cancel(struct script_run *run);

#endif

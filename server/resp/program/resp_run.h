/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Optimistic runs: scripts, commands that compute one key from others, and a MULTI that has any of these.
 *
 * The problem: a transaction is a fixed list of steps, but these decide what to write from what they read, and a script
 * may use any key. The algorithm is optimistic concurrency control (decision 0191). Commands are evaluated on a private
 * view, and one request then checks the versions that were read and applies the writes. After a conflict the run starts
 * again. No lock is held meanwhile, and no reply leaves before its view has been validated.
 *
 *   resp_run       a run and its call: its place in the pipeline, finding its scripts, and the reply
 *   resp_program   executes a run's commands and scripts on a view
 *   resp_view      the keys that were read, the buffered writes, and the request that commits them
 *   resp_batch     attempts: runs on one key share a view and a commit
 *   resp_errand    the requests of a batch
 *   resp_claims, resp_contest   turns on a hot key, between nodes
 *   resp_scripts, resp_share   the script cache, and the messages between nodes
 *
 * The rows of these commands have RESP_RUNS. The call owns its run. For the shard's thread.
 */
#ifndef KV_SERVER_RESP_RUN_H
#define KV_SERVER_RESP_RUN_H

#include "server/resp/session/resp_call.h"

/* ---- For a command on several keys. Its function is called again for each attempt, so it has no side effects. ---- */

/** Declares a key that the command reads, and may write. KEY is one of its arguments. */
void resp_run_reads(struct resp_call *call, struct slice key);

/** Declares a key that it may write without reading it. */
void resp_run_writes(struct resp_call *call, struct slice key);

/**
 * COMPUTE gets the result of a STEP_READ for each resp_run_reads, in their order. It stores, and writes the reply. If it
 * fails the call, nothing is stored. Does nothing if the call has failed.
 */
void resp_run_start(struct resp_call *call, resp_take_fn *compute);

/**
 * From COMPUTE, for a declared key. VALUE is copied. Unless it KEEPS_TTL, the key's expiry is reset, as by SET.
 * They fail the call if the user may not write the key, or the value is too large.
 */
void resp_run_store(struct resp_call *call, struct slice key, enum value_type type, struct slice value,
		    bool keeps_ttl);
void resp_run_delete(struct resp_call *call, struct slice key);

/* ---- For EVAL and EXEC ---- */

/** Runs the script that CALL names. It may leave the call waiting as the session's barrier. */
void resp_run_script(struct resp_call *call);

/** Gives CALL, an EXEC, an empty run. REPLY is called once it has committed, or with CHANGED if a watched key has. */
void resp_run_open(struct resp_call *call, void (*reply)(struct resp_call *call, bool changed));

/** Appends QUEUED, which has keys or is a script, to run in the selected bucket. The commit gives it its reply. */
void resp_run_add(struct resp_call *call, struct resp_call *queued);

/** Starts the run. The steps of CALL are its watches. */
void resp_run_submit(struct resp_call *call);

/** From REPLY: does what the script in QUEUED has left until after the commit. */
void resp_run_effects(struct resp_call *queued);

/** NULL is allowed. A commit that was sent goes on. */
void resp_run_free(struct resp_run *run);

#endif

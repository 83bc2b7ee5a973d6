/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A script, or an EXEC whose steps are not known beforehand, as an operation that runs on a view (engine/resp_group.h).
 *
 * Each command of a script becomes a call, as after MULTI: its function describes it, it passes the gate, the view evaluates
 * it, and its plan writes the reply. So no command is implemented a second time. The clock stands still during an attempt.
 *
 * The call owns its program; its plan's `release` has to free it. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_PROGRAM_H
#define KV_SERVER_REDIS_PROGRAM_H

#include "server/redis/session/resp_steps.h"

/** Appends ITEM to the program of CALL, to run in the selected bucket. It is CALL itself, a queued script, or described. */
void resp_program_add(struct resp_call *call, struct resp_call *item);

/** True if its first item names a script that this node does not have. */
bool resp_program_lacks_script(const struct resp_call *call);

/**
 * Asks the other nodes for such scripts, which makes CALL the barrier, and submits the program. call->steps holds
 * only its watches. When the plan is told of the commit, each item has its reply.
 */
void resp_program_start(struct resp_call *call);

/** After the commit: publishes the messages of the script in ITEM. */
void resp_program_publish(struct resp_call *item);

/** For SCRIPT LOAD and SCRIPT FLUSH between the items of CALL, an EXEC. */
struct resp_script_draft *resp_program_draft(struct resp_call *call);

/** After the commit, once for each item in turn: caches the script that it has brought, if any. */
void resp_program_cache(struct resp_call *call);

/**
 * CALL need not have a program. If it has not committed, its scripts are cached all the same: clients send a script once for each
 * connection and then only its SHA-1, even if the first attempt got TRYAGAIN.
 */
void resp_program_free(struct resp_call *call);

/** The shard's interpreters, which start on first use. */
struct script_pool *resp_program_pool(struct resp_session *s);

#endif

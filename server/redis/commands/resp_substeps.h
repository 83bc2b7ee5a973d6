/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Steps that a command chooses while it computes on a view, from what it has read there.
 *
 * They pass no gate. So they use only the keys that the command has declared, or for which it asks the gate itself.
 * Their results are dropped, and a refusal skips only the steps that are chained to it.
 */
#ifndef KV_SERVER_REDIS_SUBSTEPS_H
#define KV_SERVER_REDIS_SUBSTEPS_H

#include "server/redis/commands/resp_commands.h"

/** Zero-initialised, it has no steps. */
struct resp_substeps {
	struct resp_op op; /* for resp_view_want_op, resp_view_run and resp_collection_run */
	struct buf steps;  /* private */
};

/** Forgets all steps. The next ones run at the instant of CALL, which is being evaluated. */
void resp_substeps_begin(struct resp_substeps *s, const struct resp_call *call);

/** What STEP points to has to last until the next begin. */
void resp_substeps_add(struct resp_substeps *s, struct txn_step step);

void resp_substeps_release(struct resp_substeps *s);

#endif

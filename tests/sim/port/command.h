/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A simulated command: an operation of the engine, made of a few actions (record.h).
 *
 * A script runs its actions in a stand-in for the interpreter, which asks for each of them, and at last ends, in an event of
 * its own. It appends by reading the value and putting a longer one, so what it writes depends on what it has read.
 */
#ifndef KV_SIM_PORT_COMMAND_H
#define KV_SIM_PORT_COMMAND_H

#include "server/redis/engine/resp_pipeline.h"
#include "tests/sim/port/host.h"
#include "tests/sim/port/record.h"

enum { SIM_ACTIONS_MAX = 6 };

struct sim_command {
	/* The connection sets these, and op.atomicity. The rest is zero. */
	struct ilink link;
	struct sim_node *node;
	struct sim_record *record;
	void (*ended)(struct sim_command *c); /* frees it */
	void *owner;
	struct sim_action actions[SIM_ACTIONS_MAX]; /* only the first may be a watch */
	uint32_t count;
	bool must_succeed; /* no fault excuses an error */
	bool is_script;
	bool stops_at_item;        /* a script ends with the first pop that finds one */
	enum resp_progress ending; /* of a script; PROGRESS_VOID only once */
	uint32_t declared;         /* actions whose keys a script names beforehand */
	uint32_t slow_at;          /* a script is slow before its message with this number, from 1 */

	/* private */
	struct resp_op op, inner; /* the latter is the present action of a script */
	uint32_t txn;
	uint32_t taken;
	bool is_doomed;  /* it cannot commit */
	bool has_spoken; /* the interpreter waits, or has ended */
	struct sim_timer interpreter;
	usec_t submitted_us;
};

/** Records C as a command of CONNECTION, and appends it to P. Its reply is checked and recorded before `ended`. */
void sim_command_submit(struct sim_command *c, struct resp_pipeline *p, uint32_t connection);

/** True if a result of C shows an item. */
bool sim_command_has_item(const struct sim_command *c);

/** After `ended` or resp_pipeline_release. */
void sim_command_free(struct sim_command *c);

#endif

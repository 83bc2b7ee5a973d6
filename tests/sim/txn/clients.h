/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The clients of a run with transactions. They take the place of those of tests/sim/workload/workload.h.
 *
 * Each has one request outstanding. It retries under the same request ID through another node: after an error, after a time-out,
 * and sometimes after a success, as if the response had been lost. It asks for the outcome of what stays in doubt, and sometimes
 * for that of another client's transaction that is still running. In some runs the last client is a watcher instead.
 */
#ifndef KV_SIM_TXN_CLIENTS_H
#define KV_SIM_TXN_CLIENTS_H

#include "tests/sim/sim.h"
#include "tests/sim/txn/archiver.h"
#include "tests/sim/txn/token.h"
#include "tests/sim/txn/watcher.h"
#include "verify/serial_plan.h"

enum sim_txn_phase {
	SIM_TXN_WORK,     /* the mix of verify/serial_plan.h */
	SIM_TXN_OUTCOMES, /* client 0 asks about everything that is in doubt */
	SIM_TXN_MARKS,    /* all transfer, until the archiver has a few more archive marks */
	SIM_TXN_ALONE,    /* client 0 transfers without a pause, until it has committed a few times */
	SIM_TXN_CONTEND,  /* all do so */
	SIM_TXN_CLOSE,    /* client 0 reads every key */
	SIM_TXN_CATCH_UP, /* the watcher receives what was read */
};

struct sim_txn_client {
	uint32_t index;
	bool busy;
	bool asking;   /* for the outcome of `txn` */
	bool doubt;    /* an attempt may have taken effect */
	bool dies;     /* before it has a response */
	uint32_t txn;  /* the latest; UINT32_MAX: none */
	uint64_t turn; /* counts attempts and pauses; older time-outs and responses are void */
	uint16_t node;
	uint32_t attempts, commits;
	struct cluster_clock clock;
};

struct sim_txn_clients {
	struct sim *sim;
	struct serial_history history;
	struct serial_plan plan;
	hlc_t *t0s; /* by transaction */
	struct sim_txn_client clients[SIM_CLIENTS_MAX];
	uint32_t count; /* without the watcher, which has the index `count` */
	struct sim_txn_watcher watcher;
	struct sim_token token;
	struct sim_archiver archiver;
	uint32_t retry_pct, ask_pct, meddle_pct;
	enum sim_txn_phase phase;
	uint32_t
		next; /* of the phase's operations, transactions to ask about, or closing reads; archive marks to reach */
};

/** Draws the mix from the run's seed. */
void sim_txn_clients_init(struct sim_txn_clients *all, struct sim *sim);
void sim_txn_clients_release(struct sim_txn_clients *all);

/** Runs PHASE for at most US. Returns false if it has not ended by then, or if a check was violated. */
bool sim_txn_clients_run(struct sim_txn_clients *all, enum sim_txn_phase phase, usec_t us);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/** The clients of a run with the Redis port. Each has one connection at a time, and acts in turns. */
#ifndef KV_SIM_PORT_CLIENTS_H
#define KV_SIM_PORT_CLIENTS_H

#include "tests/sim/port/plan.h"

/* The first SIM_CLIENTS_MAX send pipelines, and the others wait for items (workers.h). */
enum { SIM_WORKERS = 6, SIM_PORT_CLIENTS = SIM_CLIENTS_MAX + SIM_WORKERS };

#define SIM_PORT_CALM_MAX_US (300 * USEC_PER_SEC)

struct sim_port_client {
	struct sim_port *port;
	struct sim_host *host; /* NULL without a connection */
	uint32_t connection;
	struct resp_pipeline pipeline;
	struct ilist commands; /* without a reply */
	struct sim_timer turn;
	bool is_congested;
	void *owner;
	void (*closed)(struct sim_port_client *c); /* may be NULL */
};

struct sim_port {
	struct sim *sim;
	struct sim_record record;
	struct sim_plan plan;
	struct sim_port_client clients[SIM_PORT_CLIENTS];
	uint32_t connections;
	uint32_t drawn, wanted; /* commands */
	bool is_calm;
};

void sim_port_init(struct sim_port *r, struct sim *sim);
void sim_port_release(struct sim_port *r);

/** The clients begin to send COUNT commands of the plan. */
void sim_port_start_work(struct sim_port *r, uint32_t count);

/** True if those have all been sent, and no command lacks its reply. */
bool sim_port_is_done(const struct sim *sim);

/** Runs until then. False after a violation. */
bool sim_port_finish_work(struct sim_port *r);

/** After healing: CLIENT sends a command with one action. */
void sim_port_send(struct sim_port *r, uint32_t client, enum sim_verb verb, uint32_t key, uint32_t amount);

/** False if the node that was drawn is not ready. */
bool sim_port_connect(struct sim_port_client *c);
void sim_port_disconnect(struct sim_port_client *c);

/** Takes COMMAND, whose `ended` has to remove its link. */
void sim_port_submit(struct sim_port_client *c, struct sim_command *command,
		     void (*ended)(struct sim_command *command));

/** The next turn of C comes after a pause. */
void sim_port_think(struct sim_port_client *c);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Clients that wait for items (server/redis/engine/resp_wait.h): takers and readers, on one or two queues, with or without a
 * time-out. Their attempts are commands of the history, so its checkers cover safety. The checker "wait" covers progress.
 */
#ifndef KV_SIM_PORT_WORKERS_H
#define KV_SIM_PORT_WORKERS_H

#include "tests/sim/port/clients.h"

/** They wait, again and again, while the other clients work. Free them after sim_port_release. */
struct sim_workers *sim_workers_new(struct sim_port *port);
void sim_workers_start(struct sim_workers *all);

/* The rest is for after healing. It returns false after a violation, and otherwise leaves nobody waiting. */

/** No waiter stays asleep beside an item or beyond its time-out, whatever faults it has been through. */
bool sim_workers_recover(struct sim_workers *all);

/** The same in short rounds of pushes and pops, where no later push makes up for a missed wake-up. */
bool sim_workers_race(struct sim_workers *all);

/** All compete for one item after the other. None starves, and an item wakes few of them. */
bool sim_workers_compete(struct sim_workers *all);

#endif

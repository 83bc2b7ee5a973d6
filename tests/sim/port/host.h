/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The Redis port of a simulated process: an engine for each shard, with time, admission and transport from the simulator.
 *
 * As in a server, a core of the same shard is called at once, and messages to and from another shard are encoded and arrive
 * later. Admission is sometimes delayed, and the clock sometimes advances while the engine runs.
 */
#ifndef KV_SIM_PORT_HOST_H
#define KV_SIM_PORT_HOST_H

#include "server/redis/engine/resp_engine.h"
#include "tests/sim/sim.h"

/** Zeroed but for `run`, it is not set. It waits while its node is paused. Its owner cancels it when the node crashes. */
struct sim_timer {
	void (*run)(struct sim_timer *timer);
	struct sim *sim; /* private, and below */
	struct sim_event *event;
};

void sim_timer_set(struct sim_timer *timer, struct sim_node *n, usec_t in_us);
void sim_timer_cancel(struct sim_timer *timer);

struct sim_shard {
	struct resp_engine engine;
	struct sim_host *host;
	struct workspace_desk desk;
	struct sim_timer soon, later, memory;
};

struct sim_host {
	struct sim_guest guest;
	struct sim_node *node;
	struct sim_shard shards[SIM_CORES_MAX];
	struct budget budget;
	size_t kept_size; /* by other clients, such as subscribers, for as long as the process lives */
	struct resp_claims *claims;
	struct ilist sent; /* of requests without a response */
	uint64_t last_token;
	usec_t now_us;
	usec_t claimed_us[SIM_NODES_MAX]; /* when its last claim reaches each node; a link keeps their order */
	uint32_t delay_ppm;               /* of requests: they wait for admission */
	uint32_t stall_ppm;               /* of looks at the clock: time has passed */
	bool loses_commit;                /* the next transaction that commits is answered as in doubt */
	bool has_lacked_space;
	void (*close_all)(struct sim_host *host);
};

/** Starts SIM, which is zeroed, without faults: one data centre, the default time-outs, small pages and SIM_TXN_BUCKET. */
void sim_host_start_cluster(struct sim *sim, uint64_t seed, uint32_t nodes);

/** The same in two steps, for a test that changes an option. */
void sim_host_calm_options(uint64_t seed, uint32_t nodes, struct sim_options *ret);
void sim_host_start_with(struct sim *sim, const struct sim_options *options);

/** The port of N, which is ready; started if need be. When it ends, CLOSE_ALL has to release its pipelines. */
struct sim_host *sim_host_of(struct sim_node *n, void (*close_all)(struct sim_host *host));

/** Ends the port of N, if it has one. A crash does the same. */
void sim_host_stop(struct sim_node *n);

/** True if the port of N holds no memory, request, group or count of writers. */
bool sim_host_is_idle(const struct sim_node *n);

/** True if a request of the port of N has ever got KV_NO_SPACE. */
bool sim_host_has_lacked_space(const struct sim_node *n);

#endif

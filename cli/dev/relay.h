/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Distance on one machine, for `kvctl dev up --rtt`.
 *
 * The problem: delaying packets in the kernel needs root. So each node advertises the addresses of a relay, a process that passes bytes
 * on after half the round trip between the node's site and the caller's. The sites are the regions of a cluster that was formed with
 * some, and else three zones. It finds the caller among the nodes' processes by its socket.
 * Any other caller is in the first site. Nothing is lost, and bandwidth is limited only by a buffer.
 *
 * A relay lives as long as its node's process, and keeps its ports across restarts.
 */
#ifndef KV_CLI_DEV_RELAY_H
#define KV_CLI_DEV_RELAY_H

#include "cli/dev/dev_node.h"

enum { RELAY_ZONES = 3, RELAY_TRIP_MAX_MS = 1000 };
enum relay_door { RELAY_CLIENT, RELAY_PEER, RELAY_DOORS };

/** Round trips from site 1 to 2, 1 to 3, and 2 to 3. The first also holds for any further site. */
struct relay_trips {
	uint32_t ms[RELAY_ZONES];
};

/** Reads "20,70,90", or one number for all pairs. */
MUST_USE bool relay_parse(const char *text, struct relay_trips *ret);

/** The round trips of the cluster in DIR. False if it has none. */
MUST_USE bool relay_load(const char *dir, struct relay_trips *ret);

/** The zone of node NUMBER in a cluster with round trips and no regions, from 0. */
static inline unsigned relay_zone(unsigned number) { return (number - 1) % RELAY_ZONES; }

struct relay {
	int listeners[RELAY_DOORS]; /* -1: the cluster has no round trips */
	char addresses[RELAY_DOORS][DEV_ADDRESS_SIZE];
	struct relay_trips trips;
};

/** Opens NODE's listeners if its cluster has round trips, and notes their addresses in its directory. KV_IO. */
enum kv_status relay_open(const struct dev_node *node, struct relay *ret, struct error *err);

/** Starts the process, detached, for NODE whose process is PID, if there is one. Closes the listeners here. */
void relay_start(struct relay *relay, const struct dev_node *node, pid_t pid);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which ports a start takes, and a trial that goes the same way without listening. A port 0 stands for the one in
 * DATA_DIR/addresses, if that is still free.
 *
 * Any thread but an event loop's: the calls read that file and look up names.
 */
#ifndef KV_SERVER_SHARD_DOOR_PORTS_H
#define KV_SERVER_SHARD_DOOR_PORTS_H

#include "server/config/config.h"
#include "server/sys/address.h"

#define ADDRESSES_FILE "addresses"

enum door_name { DOOR_CLIENT, DOOR_PEER, DOOR_REDIS, DOOR_HTTP, DOOR_COUNT };

struct door_port {
	int fd; /* listens, and is the caller's; -1: the door is closed, or this was a trial */
	struct address bound;
	char address[ADDRESS_SIZE_MAX + 8]; /* the configured host with the real port; empty: the door is closed */
};

struct door_ports {
	struct door_port of[DOOR_COUNT];
};

/**
 * Opens the doors without which a node does not start, which are all but DOOR_HTTP. KEEP_PEER: other nodes know the recorded peer port, so no
 * other will do for a port 0. Fails as listener_bind does, and then leaves none open.
 */
enum kv_status door_ports_open(const struct config *c, bool keep_peer, struct door_ports *ret, struct error *err);

/** Adds DOOR_HTTP. After an error it stays closed. */
enum kv_status door_ports_open_http(const struct config *c, struct door_ports *ports, struct error *err);

/** The node that tries the addresses of its next start. */
struct door_holder {
	const char *data_dir;
	bool keep_peer;
	struct door_ports ports; /* only their `address` counts. They are free by the next start */
};

/**
 * What door_ports_open would do. HOLDER is NULL in a process that is not the node. Then a port that is in use or privileged passes:
 * the node may be running, and have other rights.
 */
enum kv_status door_ports_try(const struct config *c, const struct door_holder *holder, struct door_ports *ret,
			      struct error *err);

/** What other nodes are told to dial, if the peer door has the address BOUND. Points into C or is BOUND. */
const char *door_ports_advertised_peer(const struct config *c, const char *bound);

#endif

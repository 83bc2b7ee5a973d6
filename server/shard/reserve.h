/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Places beyond limits.connections, so that an operator can still find the cause and raise the limit.
 *
 * A full node accepts a connection to its native port on trial. It stays if its HELLO has the name RESERVE_NAME, and is
 * otherwise refused. The name grants nothing but the place. Nobody can block the reserve: when it is full, a newcomer
 * displaces another connection.
 *
 * All of them belong to shard 0, which accepts connections, and all calls are for its thread.
 */
#ifndef KV_SERVER_SHARD_RESERVE_H
#define KV_SERVER_SHARD_RESERVE_H

#include "base/slice.h"
#include "base/types.h"

#define RESERVE_NAME     "kvctl"
#define RESERVE_PLACES   64u
#define RESERVE_HELLO_US (500 * USEC_PER_MSEC) /* without TLS; a handshake has HELLO_TIMEOUT_US */

struct conn;
struct shard;

/** Zeroed, it is empty. */
struct reserve {
	struct reserve_place {
		uint64_t conn; /* a handle; the place is free once that is closed */
		usec_t since_us;
	} places[RESERVE_PLACES];
};

/** The number of places in use. */
uint32_t reserve_count(struct shard *s);

/** Takes over FD, a new connection to the native port. */
void reserve_accept(struct shard *s, int fd);

/** C, which has a place, has sent HELLO with NAME. False: it has been refused, and is closing. */
MUST_USE bool reserve_admit(struct shard *s, struct conn *c, struct slice name);

/** Refuses those whose HELLO is overdue. */
void reserve_check_times(struct shard *s, usec_t now_us);

#endif

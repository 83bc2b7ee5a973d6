/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Where a node can be reached: its ports for clients, for other nodes and for HTTP. A port that the system chose is written down in
 * DATA_DIR/addresses and taken again at the next start.
 *
 * Each shard opens its own link to a peer, and nearly all that it sends is for the peer's shard of the same number. If another shard read
 * the link, every message would be handed between threads. The shard has to be chosen before TLS and HELLO, so the source port names it,
 * as in Seastar: `port / 2 % shards`. The lowest bit does not count, because Linux gives even ports to connections and odd ones to
 * listeners. A link with any other port works too, such as one through a proxy.
 *
 * All of it is for the thread that opens and closes the server, but where it says otherwise.
 */
#ifndef KV_SERVER_DOORS_H
#define KV_SERVER_DOORS_H

#include "proto/msg.h"
#include "server/sys/listener.h"

#define DOORS_FULL_TEXT "the node has reached limits.connections; use another node or retry later"

struct conn_stream;
struct server;

/** A listening address of the node. */
struct server_door {
	struct server *server;
	enum hello_kind kind;               /* who may come in here */
	const struct conn_stream *stream;   /* their protocol; NULL: the native one */
	int fd;                             /* bound, not yet listened on by a loop; -1 after that */
	char address[ADDRESS_SIZE_MAX + 8]; /* host:port with the real port */
	struct listener listener;           /* on shard 0's thread */
};

/**
 * Binds the ports, on which nobody listens yet. MOVED: another peer port than the recorded one will do, although other nodes know that. Without its HTTP port
 * a node goes on. Afterwards each door is open, or has no descriptor: doors_close takes both.
 */
enum kv_status doors_open(struct server *s, bool moved, struct error *err);

/** Writes DATA_DIR/addresses. */
enum kv_status doors_record(struct server *s, struct error *err);

/** Lets clients and nodes in, dealt out to the shards; before those run. */
void doors_listen(struct server *s);

/** Binds FD, a new TCP socket of FAMILY, to an ephemeral port that names SHARD of SHARDS. It stays unbound if there is none. Any thread. */
void doors_bind_link(int fd, sa_family_t family, uint32_t shard, uint32_t shards);

/** Stops accepting. On shard 0's thread. */
void doors_stop(struct server *s);

void doors_close(struct server *s);

/** What clients (HELLO_CLIENT) or other nodes (HELLO_PEER) are told to dial. After doors_open; lives as long as S. Any thread. */
const char *doors_advertised(const struct server *s, enum hello_kind kind);

/** How many encrypted connections of a shard may be without HELLO, so that half of a door's places are for others. Any thread. */
uint32_t doors_silent_max(const struct server *s, enum hello_kind kind);

#endif

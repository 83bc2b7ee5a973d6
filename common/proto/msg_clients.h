/* SPDX-License-Identifier: Apache-2.0 */
/** Messages about the clients of a node and the load that they cause. Included by proto/msg.h. */
#ifndef KV_PROTO_MSG_CLIENTS_H
#define KV_PROTO_MSG_CLIENTS_H

#include "proto/msg_request.h"

/** OP_CLIENT_LIST and OP_CLIENT_KILL. A connection must match every field that is set. */
struct msg_client_query {
	uint64_t id;
	struct slice address; /* host:port, or a host */
	struct slice name, user;
	uint64_t cursor; /* CLIENT_LIST: from the previous page */
};

/** One connection. Its texts are printable ASCII without spaces. */
struct client_row {
	uint64_t id; /* unique within one run of its node */
	bool redis;  /* otherwise native */
	struct slice address, name, user;
	struct slice command; /* the last one */
	uint64_t age_ms, idle_ms;
	uint64_t requests; /* since it connected */
	uint64_t rate;     /* requests per second, in the last CLIENT_WINDOW_US */
};

struct client_rows {
	uint32_t count;
	const struct client_row *items;
};

/** The reply to both. */
struct msg_clients {
	enum kv_status status;
	struct slice message;
	struct client_rows rows; /* CLIENT_LIST: at most CLIENT_ROWS_MAX */
	uint64_t cursor;         /* CLIENT_LIST: 0 on the last page */
	uint64_t killed;         /* CLIENT_KILL */
};

/** The reply to OP_NODE_REPORT: what the status page of another node shows of this one. */
struct msg_node_report {
	struct slice version;
	uint64_t cpu_milli; /* thousandths of one core */
	uint64_t memory_bytes;
	uint64_t connections, connections_max;
	uint64_t rate; /* of all its clients */
	bool counted;  /* the next two are complete */
	uint64_t keys, data_bytes;
	struct client_rows busiest; /* at most CLIENTS_BUSIEST */
};

#endif

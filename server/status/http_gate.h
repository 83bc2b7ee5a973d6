/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Access control on the HTTP port: turns the decisions of server/access/ into answers.
 *
 * With users enabled a client needs the role monitor, as the user of its Authorization header (Basic, RFC 7617) or
 * else of its certificate. A proxy may send the requests of several users over one connection, so a login holds only
 * while the header stays the same. With users disabled, only tls.client_auth restricts a port that uses TLS.
 *
 * For the thread of the port.
 */
#ifndef KV_SERVER_STATUS_HTTP_GATE_H
#define KV_SERVER_STATUS_HTTP_GATE_H

#include "server/shard/server_state.h"
#include "server/status/http.h"

#define HTTP_GATE_PATIENCE_US (3 * USEC_PER_SEC) /* a request waits so long for a node that has no catalog yet */

/** True if REQUEST may be answered. Otherwise ANSWER is the refusal, or has the code HTTP_LATER. */
MUST_USE bool http_gate_admit(struct server *server, struct http_client *client, const struct http_request *request,
			      struct http_answer *answer);

/**
 * Whether the request that was just admitted may see clients and buckets. It may not if certificates alone protect the
 * client ports, and it came without one.
 */
bool http_gate_shows_details(const struct http_client *client);

/** Frees an http_client.session. NULL is allowed. */
void http_gate_forget(void *session);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What /readyz answers (docs/reference/http.md). Pure functions of a request and of a status from status_collect.
 *
 * Without a level, a node is ready once its peers count it, which rolling restarts rely on. A level asks instead whether clients of that
 * level should come here.
 */
#ifndef KV_SERVER_READINESS_H
#define KV_SERVER_READINESS_H

#include "server/status/http_request.h"
#include "server/status/status.h"

struct readiness_query {
	enum msg_level level; /* LEVEL_DEFAULT: none was named. "available" is LEVEL_EVENTUAL */
	bool writes;
	bool local; /* the clients send local requests, and want the writes of the other regions */
};

/** Returns NULL, or what is wrong with the parameters of REQUEST, in static storage. */
MUST_USE const char *readiness_parse(const struct http_request *request, struct readiness_query *ret);

/** True if the node is fit, or only waits for peers that it cannot reach. */
bool readiness_serves_eventual(const struct status *s);

/** True if the node is ready. Appends "ready" or the reason to OUT. */
bool readiness_judge(const struct status *s, struct readiness_query query, struct buf *out);

#endif

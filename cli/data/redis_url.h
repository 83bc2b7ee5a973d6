/* SPDX-License-Identifier: Apache-2.0 */
/** The address of a Redis server: redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], with percent-encoding. */
#ifndef KV_CLI_DATA_REDIS_URL_H
#define KV_CLI_DATA_REDIS_URL_H

#include "base/buf.h"
#include "base/status.h"

struct redis_url {
	struct buf user, password; /* empty: none */
	struct buf host;           /* an IPv6 address is without its brackets */
	uint16_t port;
	uint32_t database;
};

/** True if TEXT is meant as such a URL, whether or not it is valid. */
bool redis_url_is(const char *text);

/** Fills the zeroed RET, which is to be released in any case. KV_INVALID; the message never quotes TEXT. */
MUST_USE enum kv_status redis_url_parse(const char *text, struct redis_url *ret, struct error *err);

/** Fits CLEANUP. */
void redis_url_release(struct redis_url *url);

#endif

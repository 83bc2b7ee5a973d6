/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The address of a Redis server: redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], with percent-encoding. rediss:// means TLS, and
 * takes the parameters ssl_ca_certs, ssl_certfile and ssl_keyfile, as redis-py does.
 */
#ifndef KV_CLI_REDIS_REDIS_URL_H
#define KV_CLI_REDIS_REDIS_URL_H

#include "base/buf.h"
#include "base/status.h"

struct redis_url {
	struct buf user, password; /* empty: none */
	char *host;                /* an IPv6 address is without its brackets */
	uint16_t port;
	uint32_t database;
	bool tls, names_database;
	bool is_private;                      /* `host` is the Unix socket of a server that kvctl has started */
	char *ca_file, *cert_file, *key_file; /* NULL: none */
	bool own_login;                       /* REDISCLI_AUTH does not apply */
	uint32_t timeout_ms;                  /* 0: REDIS_LINK_TIMEOUT_S */
};

/** True if TEXT is meant as such a URL, whether or not it is valid. */
bool redis_url_is(const char *text);

/** Fills the zeroed RET, which is to be released in any case. KV_INVALID; the message never quotes TEXT. */
enum kv_status redis_url_parse(const char *text, struct redis_url *ret, struct error *err);

/** Fits CLEANUP. */
void redis_url_release(struct redis_url *url);

#endif

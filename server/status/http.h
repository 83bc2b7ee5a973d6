/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A small HTTP/1.1 server on one loop, with or without TLS: GET and HEAD, whole answers, nothing else.
 *
 * Everything is bounded: connections (HTTP_CONNECTIONS_MAX; the next one is told 503), the head (HTTP_HEAD_MAX), a body (none
 * is taken), the time for a head to come, for an answer to be taken and for a connection to stay idle. A connection
 * has one answer under way; what it sends meanwhile waits in the socket.
 *
 * All calls on the loop's thread, or before it runs or after it ended.
 */
#ifndef KV_SERVER_HTTP_H
#define KV_SERVER_HTTP_H

#include "base/buf.h"
#include "base/ilist.h"
#include "net/tls.h"
#include "server/status/http_request.h"
#include "server/sys/listener.h"

#define HTTP_CONNECTIONS_MAX 64u
#define HTTP_HEAD_US         (5 * USEC_PER_SEC)
#define HTTP_ANSWER_US       (10 * USEC_PER_SEC)
#define HTTP_IDLE_US         (60 * USEC_PER_SEC)
#define HTTP_AGAIN_US        (20 * USEC_PER_MSEC)

#define HTTP_LATER 0 /* as a code: the owner is asked again every HTTP_AGAIN_US, for at most HTTP_ANSWER_US */

struct http_answer {
	int code;
	const char *type;  /* of the body; static storage */
	const char *extra; /* more headers, each with CR LF; static storage, or NULL */
	struct buf body;   /* appended to by the owner */
};

/** What the owner sees of a connection. */
struct http_client {
	struct http *http; /* read-only, and down to asked_us */
	uint64_t handle;
	struct transport transport;
	usec_t asked_us; /* when the present request was complete */
	void *session;   /* the owner's; NULL at first */
};

struct http_config {
	struct loop *loop;
	struct tls
		*tls;   /* NULL: connections are not encrypted. A client's certificate is asked for, but optional */
	bool plain_too; /* clients that do not speak TLS are served as well */
	/* Fills ANSWER, whose code is 404 and whose body is empty before. */
	void (*answer)(void *owner, struct http_client *client, const struct http_request *request,
		       struct http_answer *answer);
	void (*forget)(void *session); /* the connection is closed */
	void *owner;
};

struct http {
	struct http_config config; /* read-only */
	struct listener listener;  /* private, and all below */
	struct loop_timer house, again;
	struct ilist conns;
	uint32_t count;
	uint64_t last_handle;
	struct buf body; /* of the answer being made; keeps its memory */
};

/** Takes over FD, bound and listening. The struct stays where it is until http_stop. */
void http_start(struct http *http, int fd, const struct http_config *config);

/** NULL if the connection is closed. */
struct http_client *http_find(struct http *http, uint64_t handle);

/** After HTTP_LATER: asks the owner again now. The connection may be closed afterwards. */
void http_resume(struct http_client *client);

/** Closes everything. Accepts a zeroed struct. */
void http_stop(struct http *http);

#endif

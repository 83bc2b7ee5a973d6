/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One connection of the Redis port.
 *
 * Commands start as they are read and may finish in any order; `calls` keeps them in the order of arrival, and replies
 * leave from its head. A command marked RESP_ALONE is a barrier: it starts when all earlier ones have finished, and
 * nothing is read until it has finished. Only such commands change the connection's settings, so these are constant
 * while other commands are in flight.
 *
 * A core may not be called from inside its own reply, so replies only queue further work, and resp_session_take does
 * it. The connection owns the session. For the shard's thread.
 */
#ifndef KV_SERVER_RESP_SESSION_H
#define KV_SERVER_RESP_SESSION_H

#include "server/access/caller.h"
#include "server/resp/engine/resp_level.h"
#include "server/resp/resp_port.h"
#include "server/resp/session/resp_bucket.h"
#include "server/resp/session/resp_notify.h"
#include "server/resp/session/resp_task.h"
#include "server/resp/session/resp_txn.h"
#include "server/resp/syntax/resp_parse.h"
#include "server/shard/shard.h"

enum resp_replies { REPLIES_ON, REPLIES_OFF, REPLIES_SKIP };

struct resp_session {
	struct shard *shard;
	struct resp_shard *shared;
	struct conn *conn;
	uint64_t id;

	/* Settings. RESET clears them. */
	struct caller caller; /* zero until the first bytes have arrived, which ends the TLS handshake */
	bool resp3;
	bool in_multi;             /* between MULTI and EXEC or DISCARD */
	bool watch_failed;         /* the next EXEC lacks a condition */
	bool setting_denied;       /* a RESP_SETS command was refused for lack of a login, and none has followed */
	struct resp_multi *multi;  /* watched keys and queued commands; NULL: none */
	enum resp_replies replies; /* CLIENT REPLY */
	struct buf name;
	struct resp_bucket bucket;
	struct resp_level level;
	struct resp_notify notify;

	hlc_t frozen; /* while a command of a run is evaluated: its instant. Otherwise 0 */
	struct resp_parser parser;
	struct ilist calls;
	struct resp_call *barrier; /* the last of `calls`, or NULL */
	struct resp_tasks tasks;
	struct loop_timer silence; /* see resp_session_close_if_silent */
	size_t size;               /* bytes that the calls hold; counted in limits.memory */
	struct buf *output;        /* the connection's, while a reply is written straight into it */
	bool silent;               /* nothing has arrived since that timer was set */
	bool taking;               /* inside resp_session_take */
	bool closing;              /* no more commands are read; the connection closes after the last reply */
};

/* The functions of struct conn_stream. */
struct resp_session *resp_session_new(struct resp_port *port, struct shard *shard, struct conn *c);
size_t resp_session_take(struct resp_session *s, struct slice input);
void resp_session_refuse(struct resp_session *s, const char *why);
void resp_session_free(struct resp_session *s);

/** Restores the settings of a new connection. */
void resp_session_reset(struct resp_session *s);

/** Sends the replies that are due, and arranges for queued work to be done. Call it after a task has ended. */
void resp_session_settle(struct resp_session *s);

/**
 * Closes the connection unless another command arrives within RESP_SILENCE_US. phpredis 5 ignores an error in reply to
 * EXEC and waits for the replies to the queued commands; only the end of the connection makes it raise an exception.
 */
void resp_session_close_if_silent(struct resp_session *s);

static inline bool resp_session_is_open(const struct resp_session *s) { return s->conn->state == CONN_OPEN; }

/** True if the connection only listens: RESP2 cannot tell a message from a reply. */
static inline bool resp_session_is_subscriber(const struct resp_session *s)
{
	return s->notify.active > 0 && !s->resp3;
}

/** The cluster's clock, by which keys expire; the same in milliseconds since 1970. */
hlc_t resp_session_clock(const struct resp_session *s);
int64_t resp_session_now_ms(const struct resp_session *s);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One connection of the Redis port.
 *
 * `calls` keeps the commands in the order of arrival, and replies leave from its head. The pipeline orders what they do
 * with keys. A command marked RESP_ALONE is a barrier: it starts when all earlier ones have finished, and
 * nothing is read until it has finished. Only such commands change the connection's settings, so these are constant
 * while other commands are in flight. The exception is MULTI: a block is queued while earlier commands run, so that its EXEC can share
 * their commit.
 *
 * A core may not be called from inside its own reply, so replies only queue further work, and resp_dispatch does
 * it. The connection owns the session. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_SESSION_H
#define KV_SERVER_REDIS_SESSION_H

#include "server/access/caller.h"
#include "server/redis/engine/resp_pipeline.h"
#include "server/redis/engine/resp_room.h"
#include "server/redis/session/resp_bucket.h"
#include "server/redis/session/resp_notify.h"
#include "server/redis/session/resp_sentinel.h"
#include "server/redis/shared/resp_shared.h"
#include "server/redis/syntax/resp_parse.h"
#include "server/shard/shard.h"

struct resp_tracking;

enum resp_replies { REPLIES_ON, REPLIES_OFF, REPLIES_SKIP };

struct resp_session {
	struct shard *shard;
	struct resp_shard *shared;
	struct conn *conn;
	uint64_t id;
	struct ilink link; /* in shared->sessions, until resp_session_stop */

	/* Settings. RESET clears them. */
	struct caller caller; /* zero until the first bytes have arrived, which ends the TLS handshake */
	bool resp3;
	bool in_multi;             /* between MULTI and EXEC or DISCARD */
	bool watch_failed;         /* the next EXEC lacks a condition */
	bool setting_denied;       /* a RESP_SETS command was refused for lack of a login, and none has followed */
	struct resp_multi *multi;  /* watched keys and queued commands; NULL: none */
	enum resp_replies replies; /* CLIENT REPLY */
	struct resp_bucket bucket; /* after MULTI, that of the next command to be queued */
	struct resp_bucket before_multi; /* which resp_multi_end restores */
	struct resp_notify notify;
	struct resp_tracking *tracking; /* NULL: off */

	enum resp_master master; /* that SENTINEL was last asked about */
	bool uses_sentinel;      /* it has sent SENTINEL */
	bool uses_server;        /* it has sent a command that a Sentinel lacks */

	hlc_t frozen; /* while a command of a program is evaluated: its instant. Otherwise 0 */
	struct resp_parser parser;
	struct ilist calls;
	struct resp_call *barrier;     /* the last of `calls`, or NULL */
	struct resp_pipeline pipeline; /* it has the settings of KV.CONSISTENCY and KV.ORDER */
	struct ilist requests;         /* those that are no part of an operation */
	struct resp_room room;         /* of those */
	bool has_published;            /* since `calls` was last empty */
	struct loop_timer pause;       /* see resp_call_pause */
	void (*after_pause)(struct resp_call *call);
	struct loop_timer silence; /* see resp_session_close_if_silent */
	size_t size;               /* bytes that the calls hold; counted in limits.memory */
	struct buf *output;        /* the connection's, while a reply is written straight into it */
	bool silent;               /* nothing has arrived since that timer was set */
	bool taking;               /* inside resp_dispatch */
	bool closing;              /* no more commands are read; the connection closes after the last reply */
};

/* The functions of struct conn_stream. */
struct resp_session *resp_session_new(struct resp_port *port, struct shard *shard, struct conn *c);
void resp_session_refuse(struct resp_session *s, const char *why);
void resp_session_free(struct resp_session *s);

/** Drops all calls, so that the session no longer uses the engine. Only resp_session_free may follow. */
void resp_session_stop(struct resp_session *s);

/** True if the barrier can start now; if no further command may be read. */
bool resp_session_barrier_is_due(const struct resp_session *s);
bool resp_session_is_full(const struct resp_session *s);

/** Tells the connection whether it may be read, and how much memory that will take. */
void resp_session_pace_input(struct resp_session *s);

/** The policy of the selected bucket, with the connection's level. */
struct bucket_policy resp_session_policy(const struct resp_session *s);

/** True if its client has asked for availability, so that the lack of a quorum is no reason to send it to another node. */
static inline bool resp_session_is_weak(const struct resp_session *s)
{
	return resp_session_policy(s).level != LEVEL_STRONG;
}

/** Restores the settings of a new connection. */
void resp_session_reset(struct resp_session *s);

/** Sends the replies that are due, and arranges for queued work to be done. */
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

/** Counts REPLY if it is an error, and then returns true. */
static inline bool resp_session_count_error(const struct resp_session *s, const struct buf *reply)
{
	if (!redis_reply_fails(buf_slice(reply)))
		return false;
	redis_errors_count(&s->shard->server->stats.redis_errors, buf_slice(reply));
	return true;
}

#endif

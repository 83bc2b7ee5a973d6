/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Client-side caching (CLIENT TRACKING): a connection is told when a key that it has read changes, or with BCAST any key under its prefixes.
 *
 * The problem: Redis knows each write as it happens, and orders the message among its replies. Here a write may go through any node, and
 * is learned from a watch a moment later. A client must still never keep a stale entry. These rules see to that:
 *
 *   - A tracked read is strong, and the watch of its bucket is ready before it begins (tracking_scope.c). So each state that the read
 *     does not show makes an event. If the watch was not ready, everything is invalidated once it is.
 *   - An invalidation waits for the replies that are outstanding (tracking_send.c), since one of them may have the old value.
 *   - While a watch is behind, everything is invalidated. If it ends, or a grant does, the connection is closed as well.
 *   - A key that no longer fits the table is invalidated (tracking_table.c).
 *
 * The connection's own write invalidates its keys right behind its reply, as in Redis, and its event is then dropped.
 *
 * The session owns its tracking. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_TRACKING_H
#define KV_SERVER_REDIS_TRACKING_H

#include "server/redis/session/resp_call.h"

#define RESP_INVALIDATE_CHANNEL "__redis__:invalidate"

struct tracking_mode {
	bool bcast, optin, optout, noloop;
	uint64_t redirect; /* the ID of the client that gets the messages; 0: this one */
};

enum tracking_probe { PROBE_NONE, PROBE_SENT, PROBE_FOUND, PROBE_MISSING };

enum { TRACKING_OWN_WRITES = 256 };

/** Read-only outside the tracking_* files. */
struct resp_tracking {
	bool is_on; /* otherwise a command is about to turn it on, or has failed to */
	struct tracking_mode mode;
	bool is_redirect_broken;
	uint32_t prefix_count;
	struct slice *prefixes; /* each is an allocation. BCAST has at least one, which may be empty */

	/* private */
	struct resp_session *session;
	struct tracking_shard *shard;
	struct ilist members, entries;
	uint32_t member_count;
	uint64_t choice_for;      /* the number of the command that follows CLIENT CACHING */
	bool has_choice;          /* the running command or the open block is that one */
	bool is_lost;             /* the connection is to close */
	struct resp_call *holder; /* the last unanswered call with keys */
	struct resp_invalidations outbox;
	struct loop_timer timer;   /* sends the outbox */
	enum tracking_probe probe; /* of `probed` */
	uint64_t probed;
	uint64_t own_writes[TRACKING_OWN_WRITES]; /* fingerprints; one that is forgotten costs a needless message */
};

static inline bool resp_tracking_is_on(const struct resp_session *s) { return s->tracking && s->tracking->is_on; }

/**
 * Prepares what CALL, a barrier in a resolved bucket, needs to turn MODE on with COUNT more PREFIXES. False: ask again later, unless
 * it has failed the call. Nothing changes for the client.
 */
MUST_USE bool resp_tracking_prepare(struct resp_call *call, const struct tracking_mode *mode,
				    const struct slice *prefixes, uint32_t count);

/** Right after that has returned true. */
void resp_tracking_enable(struct resp_session *s, const struct tracking_mode *mode, const struct slice *prefixes,
			  uint32_t count);

/** Turns it off, and frees s->tracking, which may be NULL. */
void resp_tracking_release(struct resp_session *s);

/** CLIENT CACHING: the next command or block is the exception from OPTIN or OPTOUT. */
void resp_tracking_choose(struct resp_session *s);
bool resp_tracking_has_chosen(const struct resp_session *s);

/** After the shard's sessions have stopped, and before its engine does. */
void resp_tracking_stop_shard(struct resp_shard *shared);

/* The life of a call. These are only for a session that has s->tracking. */

/** The function of CALL, the last that has arrived, is about to run. */
void resp_tracking_begin(struct resp_call *call);

/** The steps of COMMAND, which is CALL or a part of its program, have passed the gate. */
void resp_tracking_note(const struct resp_call *call, struct resp_call *command);

/** COMMAND, which has been noted, turns out to need STEP as well. */
void resp_tracking_note_found(const struct resp_call *command, const struct txn_step *step);

/** Step INDEX of COMMAND has RESULT. */
void resp_tracking_take(struct resp_call *command, uint32_t index, const struct msg_result *result);

/** The reply to CALL has been sent. */
void resp_tracking_answered(struct resp_call *call);

#endif

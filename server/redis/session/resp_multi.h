/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The state of a connection between WATCH or MULTI and EXEC: the versions of the watched keys, and a copy of each queued
 * command. The session owns it until EXEC takes it over. Its memory counts in limits.memory.
 *
 * A call is many times as large as a key. So RESP_DELETION_RUN deletes in a row are merged into one call with all their keys, which gives
 * all their replies. Its `parts` has a byte for each key, which is 1 for the last key of a command.
 */
#ifndef KV_SERVER_REDIS_MULTI_H
#define KV_SERVER_REDIS_MULTI_H

#include "server/redis/session/resp_audience.h"

struct watched_key {
	struct hmap_node node;
	uint32_t bucket;
	struct slice key;       /* its bytes follow the struct */
	struct version version; /* of its value or its deletion */
	bool present;
	bool known; /* WATCH has read it */
};

struct resp_multi {
	struct resp_session *session;
	struct ilist queue;   /* of calls */
	uint32_t queue_count; /* of commands */
	size_t queue_size;
	uint32_t delete_count, deleted_keys; /* the deletes among them have a limit of their own */
	size_t delete_size;
	uint32_t run; /* deletes at the end of the queue that can be merged */
	bool spoiled;
	struct resp_audience audience;
	struct hmap watched;
	size_t watched_size; /* charged to the session and to limits.memory */
};

/** That of S, which is made if there is none. */
struct resp_multi *resp_multi_of(struct resp_session *s);
void resp_multi_free(struct resp_multi *m);

/** Iterates over the queue. AFTER is NULL for the first call; the result is NULL after the last. */
static inline struct resp_call *resp_multi_next(const struct resp_multi *m, const struct resp_call *after)
{
	return resp_call_at(after ? ilist_next(&m->queue, &after->link) : ilist_first(&m->queue));
}

/** True if CALL is to be queued. */
static inline bool resp_multi_takes(const struct resp_call *call)
{
	return call->session->in_multi && !(call->command && (call->command->flags & RESP_IN_MULTI));
}

/** Runs QUEUED as a rehearsal, and forgets its reply. An error fails BLAMED, unless that is NULL. */
void resp_multi_rehearse(struct resp_call *queued, struct resp_call *blamed);

/** Queues a copy of CALL, which came after MULTI, and replies QUEUED or fails it. A PUBLISH may be suspended first. */
void resp_multi_queue(struct resp_call *call);

/**
 * True if the EXEC of S cannot join the pipeline as any other operation does. Its block has a command without keys, which runs
 * after the commit; or names a script that this node lacks; or its database has no bucket with transactions yet.
 */
bool resp_multi_needs_barrier(const struct resp_session *s);

/** A command after MULTI was refused, so EXEC will abort. */
void resp_multi_spoil(struct resp_session *s);

/** Adds KEY, in the bucket of CALL, to the watched keys, or fails the call. */
void resp_multi_watch(struct resp_call *call, struct slice key);

/** NULL if KEY is not watched. */
struct watched_key *resp_multi_watched(struct resp_multi *m, uint32_t bucket, struct slice key);

/** The part of the session's size that only EXEC or DISCARD can free. */
size_t resp_multi_size(const struct resp_session *s);

/** Forgets MULTI, its commands and the watched keys. */
void resp_multi_end(struct resp_session *s);

#endif

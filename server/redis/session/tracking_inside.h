/* SPDX-License-Identifier: Apache-2.0 */
/** What the files behind resp_tracking.h share. For the shard's thread. */
#ifndef KV_SERVER_REDIS_TRACKING_INSIDE_H
#define KV_SERVER_REDIS_TRACKING_INSIDE_H

#include "server/redis/session/resp_tracking.h"

enum { TRACKING_CHANGES = 4096 };

/** Made for the first connection of a shard that tracks. */
struct tracking_shard {
	struct resp_shard *shared;
	struct hmap scopes;

	/* The table. */
	struct hmap keys, entries;
	struct ilist by_age; /* of entries, least recently read first */
	size_t size;
	uint64_t seed;
	uint64_t events;                       /* so far */
	uint64_t changed_at[TRACKING_CHANGES]; /* by the hash of a key: `events` after the last one for it */
};

/* ---- resp_tracking.c ---- */

/** Invalidates everything that the client has. */
void tracking_forget_all(struct resp_tracking *t);

/** The same, and closes the connection after its last reply. No member leaves before this returns. */
void tracking_lose(struct resp_tracking *t);

/** False if the user may not watch PREFIX in BUCKET, or with ONE_KEY read that key. */
bool tracking_is_granted(struct resp_tracking *t, uint32_t bucket, struct slice prefix, bool one_key);

/* ---- tracking_scope.c: a shard's watch of a prefix, and the connections that count on it ---- */

enum scope_state { SCOPE_STARTING, SCOPE_READY, SCOPE_NO_ROOM };

/** Starts the watch unless there is one, and keeps it for a while. */
enum scope_state tracking_scope_want(struct tracking_shard *shard, uint32_t bucket, struct slice prefix);

/** Makes T a member, unless it is one. If the scope is not ready, T forgets everything once it is. False: there is no room. */
MUST_USE bool tracking_scope_join(struct resp_tracking *t, uint32_t bucket, struct slice prefix);

bool tracking_scope_has_bucket(const struct resp_tracking *t, uint32_t bucket);

/** Leaves the scopes of all buckets but BUCKET. Returns true if there were any. */
bool tracking_scope_leave_others(struct resp_tracking *t, uint32_t bucket);
void tracking_scope_leave_all(struct resp_tracking *t);
void tracking_scope_stop_all(struct tracking_shard *shard);

/* ---- tracking_table.c: who has read which key ---- */

/** T reads the key NAME, in a call that began when the shard had seen SINCE events. */
void tracking_table_add(struct resp_tracking *t, uint32_t bucket, struct slice name, uint64_t since);

/** True if T had that key. */
bool tracking_table_remove(struct resp_tracking *t, uint32_t bucket, struct slice name);
void tracking_table_clear(struct resp_tracking *t);

/** Counts an event for that key, so that a call that began before it cannot add the key unnoticed. */
void tracking_table_stamp(struct tracking_shard *shard, uint32_t bucket, struct slice name);

/** The same, and tells its readers about the event with the fingerprint PRINT. */
void tracking_table_changed(struct tracking_shard *shard, uint32_t bucket, struct slice name, uint64_t print);

/* ---- tracking_send.c: messages. They leave later, so no connection closes inside these functions ---- */

/** Identifies a state of a key. Never 0. */
uint64_t tracking_fingerprint(const struct tracking_shard *shard, uint32_t bucket, struct slice key,
			      struct version version, bool is_deleted);

static inline bool tracking_is_own(const struct resp_tracking *t, uint64_t print)
{
	return print != 0 && t->own_writes[print % TRACKING_OWN_WRITES] == print;
}

/** Invalidates KEY, unless PRINT turns out to be that of an own write. PRINT may be 0. */
void tracking_send_key(struct resp_tracking *t, struct slice key, uint64_t print);
void tracking_send_flush(struct resp_tracking *t);

/** Sends the outbox and then HELD, which may be NULL, at once. The connection may close. */
void tracking_send_now(struct resp_tracking *t, const struct resp_invalidations *held);

/** Finds out whether this node has the client TARGET, logged in as the same user, and then sets t->probe. */
void tracking_send_probe(struct resp_tracking *t, uint64_t target);

#endif

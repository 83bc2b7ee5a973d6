/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Strong reads for watches and waits. One replica coordinates the read and includes its own copy, so a read that is
 * sent to the replica that told of a change settles that change.
 *
 * Whoever asks for the same key and replica before the request has left shares it: a thousand watchers of one key cost
 * one read. Nobody joins a read that has left, so every result is linearizable after the call that asked for it.
 * A read waits in a queue while the window (read_window.h) is full, or while the one before it on that key is in flight.
 */
#ifndef KV_REPLICATION_FEED_KEY_READ_H
#define KV_REPLICATION_FEED_KEY_READ_H

#include "base/blob.h"
#include "replication/core/call.h"
#include "replication/feed/read_window.h"

struct key_result {
	enum kv_status status;  /* KV_OK, KV_NOT_FOUND, or why the read failed */
	struct version version; /* of the value or the deletion; none if the key has no record */
	bool expired;           /* this read found the value expired */
	struct blob *value;     /* KV_OK; take a reference to keep it */
	uint64_t value_hash, expires_ms, fence;
	enum value_type type;
};

static inline bool key_result_is_known(const struct key_result *r)
{
	return r->status == KV_OK || r->status == KV_NOT_FOUND;
}

struct key_reader;

/** May free the reader, and cancel others. */
typedef void key_read_fn(struct node_core *core, struct key_reader *reader, const struct key_result *result);

/** The caller's; starts zeroed. */
struct key_reader {
	bool thrifty; /* cost matters more than delay, so only the nearest quorum is asked at first. The rest is private */
	struct ilink link;
	key_read_fn *done;
};

struct key_reads {
	struct hmap newest; /* read of each key and replica */
	struct ilist queue, sent;
	struct read_window window;
	uint32_t count;      /* read-only: of both lists, and those that follow a sent one */
	uint32_t sent_count; /* read-only */
};

void key_reads_init(struct node_core *core);
void key_reads_release(struct node_core *core);

/** A reachable replica of KEY, or NODE_NONE. After a failure, AGAIN picks one at random. */
node_id key_read_replica(struct node_core *core, struct slice key, bool again);

/** Has VIA read the key. DONE runs once, never within this call. */
void key_read(struct node_core *core, struct key_reader *reader, uint32_t bucket, struct blob *key, node_id via,
	      key_read_fn *done);

static inline bool key_read_is_running(const struct key_reader *reader) { return ilink_is_linked(&reader->link); }

/** DONE will not run. Accepts a reader that is not running. */
void key_read_cancel(struct key_reader *reader);

/** Sends the reads that there is room for. */
void key_reads_send(struct node_core *core);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Bytes waiting to be sent on one connection: a chain of buffers, written with one system call for many messages.
 *
 * Small messages share a buffer, a large one gets its own; nothing is moved when a part of the chain has been sent.
 * Zero-initialised is a valid empty queue. One owner, no locking.
 */
#ifndef KV_SERVER_OUTQ_H
#define KV_SERVER_OUTQ_H

#include <stdatomic.h>

#include "base/buf.h"
#include "net/transport.h"
#include "proto/msg.h"

#define OUTQ_SHARE_COST 192u /* bytes that a queue needs itself each time it refers to shared ones */

struct outq_chunk;

/** Owns bytes that many queues, of any thread, send from one copy. Whoever drops the last reference calls `free`. */
struct outq_share {
	_Atomic size_t refs;
	void (*free)(struct outq_share *share);
};

void outq_share_unref(struct outq_share *share);

struct outq {
	size_t size;              /* read-only: unsent bytes */
	size_t shared_size;       /* private */
	struct outq_chunk *first; /* private, and all below */
	struct outq_chunk *last;
	size_t sent;      /* bytes of the first chunk already gone */
	size_t open_size; /* size of the open buffer when it was opened */
};

/** Forgets and frees everything. NULL is allowed. */
void outq_release(struct outq *q);

/**
 * Opens the end of the queue: the caller appends one or more whole messages to the buffer and then calls outq_close. The
 * pointer is valid until then.
 */
struct buf *outq_open(struct outq *q);

/** Ends outq_open; returns how many bytes were appended. */
size_t outq_close(struct outq *q);

void outq_append(struct outq *q, const void *data, size_t size);

/** Appends BYTES, which SHARE owns and which exceed OUTQ_SHARE_COST, without a copy. Such a queue cannot be moved. */
void outq_append_shared(struct outq *q, struct outq_share *share, struct slice bytes);

/** The bytes that Q alone holds: a buffer counts until all of it is sent. */
static inline size_t outq_memory(const struct outq *q) { return q->size + q->sent - q->shared_size; }

/**
 * Appends M as a frame; *RET_ADDED is how many bytes that took. A large value that lies in m->value_in is sent from there. On an error of
 * codec_encode nothing is added.
 */
enum kv_status outq_message(struct outq *q, const struct msg *m, size_t *ret_added);

/** Moves everything in FROM to the end of Q. */
void outq_move(struct outq *q, struct outq *from);

/** Moves whole messages from the front of FROM until they have SIZE bytes or none is left. Returns their bytes. */
size_t outq_move_some(struct outq *q, struct outq *from, size_t size);

/** Writes until all is sent (TRANSPORT_OK) or the socket takes no more (TRANSPORT_AGAIN) or is broken. */
MUST_USE enum transport_result outq_write(struct outq *q, struct transport *t, size_t *ret_sent);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The send queue of a link to another node: a priority queue within the memory budget.
 *
 * Behind megabytes of values a heartbeat arrives seconds late, and a healthy node looks dead. So only PEERQ_SLICE_SIZE
 * bytes at a time are committed to the socket's order, and the rest is held by priority. Control messages and short
 * replies go first. Replica requests share the rest with bulk data, four to one. Each priority keeps its order.
 *
 * Unsent bytes count in limits.memory. A full queue drops new messages, which the core's time-outs and hints cover.
 * A zeroed struct with its budget set is an empty queue. One owner, no locking.
 */
#ifndef KV_SERVER_PEERQ_H
#define KV_SERVER_PEERQ_H

#include "server/link/outq.h"
#include "server/sys/budget.h"

#define PEERQ_SLICE_SIZE   ((size_t)256 << 10)
#define PEERQ_SIZE_MAX     ((size_t)32 << 20) /* unsent bytes from which on only urgent messages are taken */
#define PEERQ_SIZE_FAIR    ((size_t)1 << 20)  /* the same while all links together have used their budget */
#define PEERQ_SHARE        2u                 /* that budget, in eighths of limits.memory */
#define PEERQ_URGENT_MAX   ((size_t)4 << 20)
#define PEERQ_SHORT_VALUE  1024u /* a reply with a larger value is not urgent */
#define PEERQ_NORMAL_SHARE 4u    /* bytes of normal messages for one of bulk data */

enum peerq_priority { PEERQ_URGENT, PEERQ_NORMAL, PEERQ_BULK, PEERQ_PRIORITIES };

struct peerq {
	struct budget *budget; /* public; outlives the queue */
	size_t size;           /* read-only: unsent bytes */
	size_t taken;          /* private, and below: from the budget */
	size_t owed;           /* bytes of normal messages that go before the next bulk data */
	struct outq next;      /* committed */
	struct outq held[PEERQ_PRIORITIES];
};

/** Drops everything. The queue can be used again. */
void peerq_clear(struct peerq *q);

/** Queues M. KV_OVERLOADED if the queue is full, or an error of codec_encode; nothing is added then. */
enum kv_status peerq_add(struct peerq *q, const struct msg *m);

/** Moves everything from FROM, which has the same budget and has never been written. */
void peerq_move(struct peerq *q, struct peerq *from);

/** As outq_write. */
MUST_USE enum transport_result peerq_write(struct peerq *q, struct transport *t, size_t *ret_sent);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Notices that a link between nodes is backed up and still moves bytes (replication/peers/transfer.h).
 *
 * A receiver sees that its reads have ended within a frame for FLOW_SLOW_US. A sender marks the end of its backlog, and sees that TCP
 * acknowledges more, but has not reached that end after FLOW_SLOW_US. The kernel of a frozen node acknowledges bytes too, so that
 * counts only while the node sends something itself.
 *
 * A client cannot see beyond the first hop of a tunnel. So a node tells it, with a PING that needs no reply, that its frame is still arriving.
 *
 * The shards share the wire, and a message may arrive on any of them, so the result is kept for the whole node. Zeroed structs are
 * those of a new connection, and belong to its thread. Nothing here reads a clock.
 */
#ifndef KV_SERVER_LINK_FLOW_H
#define KV_SERVER_LINK_FLOW_H

#include "proto/msg.h"
#include "server/sys/stats.h"

#define FLOW_SLOW_US     (150 * USEC_PER_MSEC)
#define FLOW_SAMPLE_US   (100 * USEC_PER_MSEC)
#define FLOW_BURST_SIZE  (32u << 10) /* a sender takes no sample until it has queued so much since the last */
#define FLOW_PINGS_LEVEL 10u         /* a client asks for those PINGs with so many bits of `features` */

struct flow_in {
	usec_t partial_us; /* since when every read has ended within a frame; the owner clears it after any other */
	usec_t told_us;    /* a client's: when it last got such a PING */
	bool wants_pings;  /* its HELLO has FLOW_PINGS_LEVEL */
};

/** A read has ended within a frame. True if that shows a transfer. */
bool flow_in_partial(struct flow_in *f, usec_t now_us);

/** Positions count the bytes of the connection. */
struct flow_out {
	uint64_t written; /* public: to the socket */
	uint64_t acked;   /* as of the last sample */
	uint64_t mark;
	usec_t marked_us; /* 0: it takes no samples */
};

/** True if samples are to begin, with QUEUED bytes that are not written yet. */
static inline bool flow_out_has_burst(const struct flow_out *f, size_t queued)
{
	return f->marked_us == 0 && f->written + queued >= f->acked + FLOW_BURST_SIZE;
}

/** Call flow_out_sample every FLOW_SAMPLE_US from now on, until marked_us is 0. */
void flow_out_mark(struct flow_out *f, size_t queued, usec_t now_us);

/** UNACKED of the written bytes are still in the socket. True if that shows a transfer. */
bool flow_out_sample(struct flow_out *f, size_t unacked, size_t queued, usec_t now_us);

/** Bytes have come from NODE, which may have no index. */
static inline void flow_note_life(struct server_stats *stats, node_id node)
{
	if (node < NODES_MAX && !atomic_load_explicit(&stats->peer_spoke[node], memory_order_relaxed))
		atomic_store_explicit(&stats->peer_spoke[node], true, memory_order_relaxed);
}

/** True if that has happened since the last call. */
static inline bool flow_take_life(struct server_stats *stats, node_id node)
{
	return node < NODES_MAX && atomic_exchange_explicit(&stats->peer_spoke[node], false, memory_order_relaxed);
}

/** Tells all shards of a transfer with NODE, which may have no index. */
void flow_publish(struct server_stats *stats, node_id node, usec_t now_us);

/** Fills RET_SEEN_US for node_event.tick, unless nothing was published since *KNOWN, which begins at 0. */
bool flow_collect(const struct server_stats *stats, uint64_t *known, usec_t ret_seen_us[NODES_MAX]);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Where client requests enter a shard. Operations go through admission control (admission.h) on the shard that received
 * them; administrative requests and the messages of other nodes never wait here.
 *
 * A native request that cannot start is kept as its frame, within limits.memory. If it has not started after a third of
 * its deadline it is refused with KV_OVERLOADED. That is well before its client gives up on the node, at three fifths, and
 * counts a write as in doubt. Refusing sooner would only make a client that retries at once spin.
 *
 * A request that meets a large value may come back from its core for lack of memory (replication/core/room.h). So its frame is kept
 * while it runs. It then waits for that memory (server/sys/workspace.h), and goes through admission again.
 *
 * For the shard's thread.
 */
#ifndef KV_SERVER_INTAKE_H
#define KV_SERVER_INTAKE_H

#include "proto/frame.h"
#include "proto/msg.h"
#include "server/shard/admission.h"
#include "server/sys/loop.h"

/* A strong put that has waited so long has lost its fast round (DIRECT_WINDOW_MS), and so will all behind it. */
#define INTAKE_STALE_US (500 * USEC_PER_MSEC)
#define INTAKE_TRACE_US (10 * USEC_PER_MSEC) /* between two slow requests that are kept while others wait */

#define INTAKE_OVERLOAD_US                                                                                         \
	(2 * USEC_PER_SEC) /* for so long after a wait of ADMISSION_WARN_US, the node counts as overloaded */

struct conn;
struct intake_kept;
struct shard;

struct intake {
	struct admission admission;
	uint64_t refused;        /* read-only: requests so far */
	struct loop_timer timer; /* private, and below */
	usec_t traced_us;
	struct ilist kept; /* all requests whose frames it has */
};

/** OPERATIONS_MAX is limits.operations. */
void intake_init(struct shard *s, uint32_t operations_max);
void intake_set_limit(struct shard *s, uint32_t operations_max);

/** Drops the requests that wait. The shard's connections are closed. */
void intake_release(struct shard *s);

/** Starts or queues a request of C. MSG is what HEADER, META and VALUE decode to; all are borrowed. */
void intake_request(struct shard *s, struct conn *c, const struct frame_header *header, struct slice meta,
		    struct slice value, const struct msg *msg);

/** The core has answered W. True if W is to run again once it has LACKED_SIZE bytes of memory. Otherwise it is freed. */
MUST_USE bool intake_takes_back(struct intake_kept *w, size_t lacked_size);

/** The queue in which the operation MSG waits, by the node's clock NOW. IS_ALONE: its connection has no other request in flight. */
enum admission_lane intake_lane_of(const struct msg *msg, bool is_alone, hlc_t now);

/** Refuses the requests whose time is up, and starts those that there is room for. */
void intake_run(struct shard *s);

/** True if the node has lately had more requests than it could start. */
bool intake_is_overloaded(const struct shard *s);

/** False if a slow request is only to be counted: under overload all are slow, and tracing each would add to it. */
bool intake_traces_slow(struct shard *s, usec_t now_us);

/** End of a round: has the loop wake up when there is more for intake_run to do. */
void intake_flush(struct shard *s);

#endif

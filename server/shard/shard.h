/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One shard: a thread with its loop, its core, the connections it accepted and its links to the other nodes.
 *
 * Partition p belongs to shard p modulo the number of shards. A request that arrives on another shard's connection
 * crosses by the owner's inbox, as the bytes of its frame, and its answer comes back the same way. Messages to other
 * nodes leave over the shard's own links.
 *
 * Everything but shard_post_*, shard_status_copy and shard_told_copy is for the shard's thread.
 */
#ifndef KV_SERVER_SHARD_H
#define KV_SERVER_SHARD_H

#include <pthread.h>

#include "replication/model/catalog.h"
#include "replication/peers/isolation.h"
#include "server/link/conn.h"
#include "server/link/peer.h"
#include "server/meter/hot_keys.h"
#include "server/meter/latency_window.h"
#include "server/meter/traces.h"
#include "server/shard/clients.h"
#include "server/shard/intake.h"
#include "server/shard/node.h"
#include "server/shard/server_state.h"
#include "server/shard/shard_sched.h"
#include "server/shard/unfold.h"

/** What a shard tells the others about itself, every SHARD_PUBLISH_US. */
struct shard_status {
	struct core_stats core;
	struct uuid cluster;
	node_id index;
	uint64_t epoch;
	bool ready;
	const char *stranded;                    /* as in struct shard */
	uint64_t clock_wait_ms, clock_offset_ms; /* see replication/core/setback.h */
	struct client_ends client_ends;
};

#define SHARD_PUBLISH_US (100 * USEC_PER_MSEC)
#define SHARD_HUNG_US    (3 * SHARD_PUBLISH_US) /* without a beat */
#define SHARD_ASK_US     (2 * USEC_PER_SEC)

/** A bucket with a quota. */
struct shard_quota {
	uint64_t used, limit; /* bytes in the whole cluster */
	uint32_t number;
	char bucket[NAME_SIZE_MAX + 1];
};

/** What is too large to be told so often: bytes, of the last time that it changed or was asked. */
enum shard_told {
	SHARD_MAP,    /* the node's map as it is stored; empty before the first. Of shard 0 only */
	SHARD_MOVES,  /* the frame of the answer to MOVE_LIST. Of shard 0 only */
	SHARD_REPAIR, /* the frame of the answer to REPAIR */
	SHARD_QUOTAS, /* an array of struct shard_quota. Of shard 0 only */
	SHARD_TOLD_COUNT,
};

struct shard {
	struct server *server; /* read-only */
	uint32_t index;        /* read-only */
	usec_t obstacle_us; /* read-only: since when it has had one (replication/peers/isolation.h); 0: it has none */
	const char *stranded; /* read-only: that obstacle, once it has lasted STRANDED_US; otherwise NULL */
	struct loop loop;     /* private, and all below */
	pthread_t thread;
	struct workspace_desk desk;
	struct node node;
	struct conn_set conns;
	struct clients clients;
	struct peer_set peers;
	struct intake intake;
	struct ilist unfolds;
	struct ilist page_fetches;
	struct loop_timer house;
	usec_t house_us; /* when it is due */
	usec_t ask_us;   /* when the core is asked again for what SHARD_ASK_US is for */
	struct shard_sched sched;
	bool has_many;           /* keys: their memory is on huge pages */
	struct opstats *opstats; /* of this shard; others may read it */
	struct hot_keys *hot;    /* the present window */
	struct latency_window latency;
	usec_t window_until_us;
	struct arena arena;       /* of what crossed over */
	struct error hello_error; /* text of the HELLO being answered */
	struct traces traces;     /* any thread, by its own calls */
	bool draining;
	_Atomic bool quiet;        /* draining, and nobody waits for an answer */
	_Atomic usec_t beat_us;    /* is set every SHARD_PUBLISH_US while the loop turns */
	_Atomic usec_t cut_off_us; /* since which of those times its links have lacked a quorum; 0: they have one */
	pthread_mutex_t status_mutex;
	struct shard_status status; /* under the mutex, and told */
	struct buf told[SHARD_TOLD_COUNT];
	const struct catalog *catalog; /* under the mutex: a reference to the core's */
	struct hot_keys *hot_last; /* under the mutex: the window before the present one, and how long it took */
	struct hist took_last[LATENCY_GROUPS];
};

/**
 * Builds shard INDEX; CORE is what its core is told. The handlers of its connections and links get the shard as their
 * owner. KV_OVERLOADED without descriptors for its loop.
 */
enum kv_status shard_new(struct server *server, uint32_t index, const struct core_config *core,
			 const struct conn_events *conn_events, const struct peer_events *peer_events,
			 struct shard **ret, struct error *err);

/** Starts the thread. All shards exist by then. */
void shard_start(struct shard *s);

/** Waits for a thread that shard_post_stop was said to. */
void shard_join(struct shard *s);

/** The thread does not run; commit and reader threads have ended. NULL is allowed. */
void shard_free(struct shard *s);

/** Whether the loop of another shard has not turned for SHARD_HUNG_US, or has for so long lacked a quorum. */
struct sibling_trouble shard_sibling_trouble(const struct shard *s);

/** Any thread: charges a copy of SIZE bytes on its way between shards, if that is worth it. Returns the charge. */
size_t shard_charge_crossing(struct shard *s, enum budget_use use, size_t size);

/** Any thread: live settings of the shard change. */
void shard_post_limits(struct shard *s, const struct config *now);

/** Any thread: takes a connection, drains, ends. */
void shard_post_accept(struct shard *s, int fd, const struct server_door *door);
void shard_post_drain(struct shard *s);
void shard_post_stop(struct shard *s);

/** Any thread: the map STORED (as kept on disk) is the node's. */
void shard_post_map(struct shard *s, struct slice stored);

/** Any thread: CATALOG is the node's. The shard takes its own reference. */
void shard_post_catalog(struct shard *s, const struct catalog *catalog);

/** Any thread: a reference to the catalog that the shard goes by, for the caller to give back. NULL: not known yet. */
const struct catalog *shard_catalog(struct shard *s);

/**
 * Any thread: a request that was made here. If it is the process's own (origin without conn), e.g. to form a cluster, its outcome is logged,
 * and a failure is fatal.
 */
void shard_post_request(struct shard *s, const struct node_origin *origin, const struct msg *msg);

/** Any thread. */
void shard_status_copy(struct shard *s, struct shard_status *ret);

/** Any thread: puts the bytes in place of what RET holds. Nothing if the shard has not told them yet. */
void shard_told_copy(struct shard *s, enum shard_told what, struct buf *ret);

/** Keeps BYTES as what the shard tells. */
void shard_tell(struct shard *s, enum shard_told what, struct slice bytes);
/** Any thread: adds the keys that clients asked this shard for in its last whole window. */
void shard_hot_keys(struct shard *s, struct hot_sum *sum);

/** Any thread: merges into RET how long the shard took in that window. */
void shard_took(struct shard *s, struct hist ret[LATENCY_GROUPS]);

/** Sends GOAWAY to a native client that has to log in again. SHARD is the struct shard of C. */
void shard_end_stale_login(void *shard, struct conn *c);

/* shard_route.c */

/**
 * Hands a client's request, or a message of node FROM, to the core of the shard that owns it. MSG is what HEADER, META and
 * VALUE decode to; the bytes are copied if they cross to another shard.
 */
void shard_route_request(struct shard *s, const struct node_origin *origin, const struct frame_header *header,
			 struct slice meta, struct slice value, const struct msg *msg, usec_t now_us);
void shard_route_message(struct shard *s, node_id from, const struct frame_header *header, struct slice meta,
			 struct slice value, const struct msg *msg, usec_t now_us);

/** Hands over a request that was built here and passes msg_check. It is encoded only if it crosses to another shard. */
void shard_route_built(struct shard *s, const struct node_origin *origin, const struct msg *msg, usec_t now_us);

/** Sends MSG, the reply to a request that the core of S has served, to its origin. */
void shard_reply(struct shard *s, const struct node_origin *origin, const struct msg *msg);

/** The reply that makes the sender of a request wait for SIZE bytes of memory, and send it again (replication/core/room.h). */
struct msg shard_lack_reply(const struct node_origin *origin, size_t size);

/** For node_origin.catalog_version. */
uint32_t shard_catalog_version(const struct shard *s);

/** What becomes of the actions of a shard's core. */
extern const struct node_events shard_node_events;

/* shard_trace.c */

/** Keeps a trace of the core of SHARD, a struct shard, and logs it with its client if it was slow. */
void shard_trace(void *shard, const struct msg_timeline *timeline);

/** SHARD_MAP, decoded into ARENA, which has room; NULL before the first. Any thread. */
const struct map_desc *shard_map_copy(struct shard *s, struct arena *arena);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The adapter around one core: callbacks become events, actions become calls.
 *
 * Every event is stepped at once and its actions are carried out before the call returns; what an event points to need
 * not live longer. Reads that memory answers come back as events of their own after that, never inside it.
 *
 * One a shard, on the loop's thread. An engine error stops the process (server/disk/fatal.h).
 */
#ifndef KV_SERVER_NODE_H
#define KV_SERVER_NODE_H

#include "base/ilist.h"
#include "replication/node_core.h"
#include "server/disk/commit.h"
#include "server/disk/packer.h"
#include "server/meter/opstats.h"
#include "server/shard/admission.h"
#include "server/sys/budget.h"
#include "server/sys/chores.h"
#include "server/sys/loop.h"
#include "server/sys/reader.h"
#include "server/sys/stats.h"

struct audit_line;
struct intake_kept;
struct unfold;

/** Takes the reply to a request that did not arrive as a frame. It may not call back into the node. */
struct node_waiter {
	void (*answered)(struct node_waiter *waiter, const struct msg *reply);
};

/** Where a client's request came from and where its answer goes. The connection may be gone by then. */
struct node_origin {
	uint32_t shard;
	uint32_t catalog_version; /* polls: the low bits of the catalog version of the last access check */
	uint64_t conn;            /* the connection's handle on that shard; 0: the process itself asked */
	uint64_t id;              /* the request's message ID; 0 if the process asked and ignores the reply */
	uint64_t client;          /* its ID in clients.h; 0: none */
	uint16_t opcode;
	bool untyped;               /* the client does not understand types (proto/untyped.h) */
	bool knows_field_expiry;    /* it can read the times of a hash's fields (live_fields.h) */
	bool is_unchosen;           /* the request is strong although it has not asked for that (policy_resolve) */
	bool may_repeat;            /* it only reads, so a reply that finds no memory can be dropped */
	uint32_t room;              /* msg_local.room */
	struct intake_kept *kept;   /* the native request, in case it has to wait for memory; or NULL */
	uint32_t age;               /* polls: how often there was no memory for the reply (poll_room.h) */
	struct audit_line *audit;   /* an administrative action's audit entry, which the reply ends; or NULL */
	struct node_waiter *waiter; /* takes the reply, and lives as long as `conn`; NULL: send a frame */
	struct unfold *unfold;      /* reads large collections for the reply (unfold.h); may be NULL */
	struct admission_pass pass; /* from the admission control of the core's shard */
};

/** What a core wants done that is not disk. Called while actions are carried out: none may call back into the node. */
struct node_events {
	void (*send)(void *owner, node_id to, const struct msg *msg);
	void (*reply)(void *owner, const struct node_origin *origin,
		      const struct msg *msg); /* msg.id is the request's */
	void (*peer)(void *owner, node_id index, struct slice address);
	void (*trace)(void *owner, const struct msg_timeline *timeline);
	void (*save_map)(void *owner, const struct map_desc *map);
	void (*catalog)(void *owner, const struct catalog *catalog); /* borrowed */
	void (*stop)(void *owner, enum kv_status status, struct slice why);
};

struct shared_watermark;

struct node_config {
	struct loop *loop;
	struct store *store;
	struct commit *commit;
	struct reader *reader;
	struct chores *chores;
	struct budget *budget;
	struct server_stats *stats;
	_Atomic uint64_t *holders;           /* shared by all shards: the source of node_event.holders */
	struct shared_watermark *watermarks; /* shared too, one for each shard */
	struct opstats *opstats;
	const struct node_events *events;
	void *owner;
	const struct core_config *core;
};

struct node_request;

enum { NODE_SLOW_REPLIES = 1024 };

struct node {
	struct node_core *core;    /* read-only */
	usec_t slow_us;            /* public: trace.slow */
	struct node_config config; /* private, and all below */
	struct actions actions;
	uint8_t lane; /* identifies this shard's writes in a group commit (server/disk/commit.h) */
	struct loop_timer tick;
	struct ilist ready; /* finished reads that the core has not been given yet */
	struct ilist spare; /* read structs for reuse */
	size_t spare_count;
	struct core_memory charged;
	struct ilist postponed;        /* reads and scans that wait for memory */
	uint32_t reads_pooled;         /* that the reader threads have not given back yet */
	_Atomic size_t reads_size;     /* of finished reads that the core has not had yet; any thread */
	struct node_write *next_write; /* room for a small write, on its way into the processor's cache; or NULL */
	struct ilist scans;            /* scans that wait for earlier writes to finish */
	uint64_t write_issued, write_done; /* the tokens of the last write started and the last one finished */
	struct node_request *requests;
	uint32_t request_count, request_free, requests_open;
	bool busy; /* in a step or carrying out its actions */
	bool delivering;
	uint32_t shard_count;
	uint64_t transfers_known; /* for flow_collect */
	bool holding;             /* the core has held writes, so its bit in config.holders is set */
	bool reads_queued;        /* node_flush must wake the reader threads */
	unsigned read_misses;     /* recent reads that memory could not answer, less those that it could */
	unsigned read_skips;      /* reads since memory was last tried */
	bool write_awaited;       /* node_flush must wake the commit thread */
	/* A ring. An operation is traced when its last replica has responded, which may be long after the reply. */
	struct slow_reply {
		uint64_t token, client;
	} slow_replies[NODE_SLOW_REPLIES];
	uint64_t slow_count;
	struct packer packer; /* public */
};

/** Makes the core; nothing runs before node_start. */
void node_init(struct node *n, const struct node_config *config);

/** Accepts a zeroed struct. Jobs under way must have come back. */
void node_release(struct node *n);

void node_start(struct node *n);

/** A client asks. */
void node_request(struct node *n, const struct node_origin *origin, const struct msg *msg, usec_t arrived_us);

/** Another node says. */
void node_message(struct node *n, node_id from, const struct msg *msg, usec_t arrived_us);

/** The link to another node could not be made, or broke. */
void node_unreached(struct node *n, node_id index, struct slice why);

/** The map is durable and the node's. */
void node_map_saved(struct node *n, const struct map_desc *map);
void node_catalog_saved(struct node *n, const struct catalog *catalog);

/** End of a round: charges what the core holds, sends its reads and writes to the disk, all together, and sets the timer to the core's next deadline. */
void node_flush(struct node *n);

/** The client of the request with TOKEN, if its reply was among the last slow ones. Otherwise 0. */
uint64_t node_slow_client(const struct node *n, uint64_t token);

/** Requests whose answer is still to come. Polls do not count: nobody waits for a parked one before stopping. */
uint32_t node_requests_open(const struct node *n);

#endif

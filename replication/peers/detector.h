/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which nodes can this core reach now? Heartbeats over the links that requests take; a node counts as reachable only if it
 * answers. The verdict is local and a hint for routing: it never changes who owns what.
 *
 *   UP --silent for PING_SUSPECT_US--> SUSPECT --silent for PING_DOWN_US--> DOWN --PING_UP_COUNT answers in a row--> UP
 *   UP --REQUEST_TIMEOUTS_MAX requests in a row without an answer--> SUSPECT --an answered request, or a while without any--> UP
 *
 * All time-outs are multiplied by one more than this core's own health (replication/peers/health.h): who is late itself blames
 * others less. While a node is silent others are asked about it (replication/peers/probe.h): that tells a bad link from a
 * bad node, and changes nothing about the verdict.
 *
 * Heartbeats carry how the sender is: its health, how long requests wait there, and how slow its disk is. A node whose disk is
 * degraded is asked last.
 *
 * A shard owns the partitions with `partition % shards == shard`, so on a peer with another number, several shards may hold this one's
 * partitions. Each gets its own regular heartbeat, on a *lane*. The heartbeat of lane L carries `shard + L * shards` as its shard, which
 * is a partition of that lane, so both nodes route it as they route that partition. Only the answers on lane 0 judge the peer.
 *
 * It also compares clocks: a core whose physical clock disagrees with a majority of the nodes does not issue versions.
 */
#ifndef KV_REPLICATION_DETECTOR_H
#define KV_REPLICATION_DETECTOR_H

#include "proto/msg.h"
#include "replication/core/disk_watch.h"
#include "replication/core/step.h"
#include "replication/model/replica_took.h"
#include "replication/peers/backlog.h"
#include "replication/peers/catch_up.h"
#include "replication/peers/distance.h"
#include "replication/peers/health.h"
#include "replication/peers/one_read.h"
#include "replication/peers/probe.h"
#include "replication/peers/rejoin.h"
#include "replication/peers/standing.h"

struct node_core;

enum peer_state { PEER_UP = 1, PEER_SUSPECT = 2, PEER_DOWN = 3, PEER_SELF = 4 };

struct peer {
	bool known; /* in the map, not removed, and not this node */
	enum peer_state state;
	usec_t heard_us;      /* last answer; start of the core before the first */
	usec_t asked_us;      /* last heartbeat of its own that came here; 0 before */
	usec_t transfer_us;   /* see transfer.h; 0: never */
	uint32_t answers;     /* in a row while DOWN */
	usec_t round_trip_us; /* of heartbeats, smoothed; 0 before the first */
	uint64_t delayed;     /* a bit for each of the last heartbeats: the link held it up */
	usec_t read_us;       /* of reads and PREPAREs, smoothed; 0 before the first */
	usec_t read_off_us;   /* how far reads are from it, smoothed */
	usec_t refused_us;    /* when it last refused a request; 0: never */
	struct replica_took took[REPLICA_WORK_COUNT];
	uint32_t timeouts;      /* requests in a row that it did not answer */
	usec_t timed_out_us;    /* the last of them */
	uint64_t incarnation;   /* greatest seen */
	uint64_t boot_nonce;    /* of that incarnation, 0 before its HELLO */
	uint64_t map_epoch;     /* as last told; 0 before */
	int64_t clock_ahead_ms; /* its clock minus ours: an estimate that agrees with the last answer */
	int64_t clock_least_ms; /* the least that this answer allows */
	hlc_t clock_read;       /* the time in that answer */
	usec_t clock_us;        /* when it came; 0: never yet */
	usec_t up_since_us;
	usec_t restarted_us; /* when a new process of it was last heard of; 0: never */
	bool same_zone;
	struct probe probe;
	struct distance distance;
	struct standing standing;
	struct rejoin welcome;
	struct catch_up catch_up;
	struct one_read_peer one_read;

	/* As it tells itself. */
	uint32_t health; /* 0 best to HEALTH_MAX */
	uint32_t queue_us;
	uint32_t shards;
	struct disk_state disk;
	uint64_t building_cores; /* bits: they are building their Merkle trees or their key index */
	uint64_t starting_cores; /* bits: they do not count in their quorums yet */
	bool stopping;           /* this process of it is about to shut down, or has */
	bool holds_nothing;      /* as of its last answer */
	bool has_bad_link;       /* to any of its peers; only reports of health use it */
	bool starting_answer;    /* nor does the one that answered last */
	uint64_t drained_cores;  /* bits */
	bool drained; /* a node that leaves: every core of it says that it holds nothing for others any more */
};

struct detector {
	struct peer peers[NODES_MAX];
	node_id peers_end;         /* known ones are below it */
	usec_t ping_us;            /* when the next heartbeats go out */
	usec_t looked_us;          /* last tick */
	usec_t farthest_us;        /* the longest round trip that a quorum may need, as of that tick */
	usec_t span_us, quorum_us; /* of distance_survey */
	struct standings standings;
	uint64_t seq;
	hlc_t jumped_from;           /* this node's clock before its last step forward, */
	uint64_t jumped_ms;          /* and the size of that step */
	uint64_t set_back_ms;        /* the sum of its steps back; whoever has taken note clears it */
	bool drained;                /* as of that tick */
	bool has_bad_link;           /* the same: detector_link_is_bad holds for some peer */
	bool stopping;               /* node_core_announce_stop */
	usec_t stopping_us;          /* since when */
	usec_t consulted_us;         /* last PREPARE about earlier attempts, or refused direct write; 0: never */
	bool welcomed;               /* see rejoin.h */
	struct hint_backlog backlog; /* of this core, for the next heartbeats; replication/node_core.c fills it */
	bool building;               /* the same */
	struct session_watermark watermark; /* the same, of the whole node; op/watermark.c fills it */
	struct backlog_table reported;      /* by the others */
};

/** Takes the nodes of the core's map as peers; those already known keep their state, those removed are forgotten. */
void detector_set_map(struct node_core *core);

/**
 * Sends heartbeats when due and lets silent peers grow suspect. They carry DRAINED: this core may leave the cluster.
 * True if a peer has just stalled or hung (standing.h).
 */
bool detector_tick(struct node_core *core, bool drained);

/** How many lanes lead to a peer with so many SHARDS. At least 1. */
uint32_t detector_lane_count(const struct node_core *core, uint32_t shards);

/** Sends NODE a heartbeat before its time. */
void detector_ping(struct node_core *core, node_id node);

/** On shard 0: brings this node's watermark to all shards of NODE now. An *announcement* is one heartbeat, which its receiver passes on. */
void detector_announce(struct node_core *core, node_id node);

/** True if the heartbeat M is an announcement, or the answer that release 0.11.0 gives to one. */
static inline bool detector_is_announcement(const struct msg *m) { return m->shard >= PARTITIONS_MAX; }

/** A heartbeat of FROM: returns the reply, in which the caller sets drained and stored_hlc, or NULL if none is due. */
MUST_USE struct msg *detector_heartbeat(struct node_core *core, node_id from, const struct msg *m);

/** The answer to one of ours. False if FROM is no peer and it was ignored. */
MUST_USE bool detector_answer(struct node_core *core, node_id from, const struct msg *m);

/** A process of the peer's identity was heard of. One that is new has no past: what was measured of the one before is forgotten. */
void detector_hear_life(struct peer *p, uint64_t incarnation, usec_t now_us);

/** NODE answered a round of one of this core's operations TOOK_US after it began. */
void detector_replica_answered(struct node_core *core, node_id node, enum replica_work work, usec_t took_us);

/** NODE answered, or did not answer in time, a request of this core. READ: after TOOK_US, for a record. */
void detector_request_answered(struct node_core *core, node_id node, bool read, usec_t took_us);
void detector_request_failed(struct node_core *core, node_id node);

/** NODE would not carry out a request: it is busy, or knows another map. That says nothing about how fast it reads. */
void detector_request_refused(struct node_core *core, node_id node);

/** NODE has not answered a read of WAITED_US ago, and nobody will hear it when it does. */
void detector_read_abandoned(struct node_core *core, node_id node, usec_t waited_us);

/** How long any replica may take to answer one request. */
usec_t detector_timeout_us(const struct node_core *core);

/** State of NODE; unknown nodes are DOWN. */
enum peer_state detector_state(const struct node_core *core, node_id node);

/** How long NODE has not responded if it is SUSPECT or DOWN, at most since this core started; otherwise 0. */
uint64_t detector_silent_ms(const struct node_core *core, node_id node);

/** True if requests to NODE are worth sending: itself, UP or SUSPECT. */
bool detector_is_reachable(const struct node_core *core, node_id node);

/** The lowest node of the map that is neither removed nor reachable; NODE_NONE if there is none. */
node_id detector_first_unreachable(const struct node_core *core);

/** True if another node has lately said that it hears NODE, which is silent here. */
bool detector_others_hear(const struct node_core *core, node_id node);

/** True if NODE does not answer this core although it asks us, or others hear it: the link is at fault. */
bool detector_link_is_bad(const struct node_core *core, node_id node);

/** True if NODE's disk (of this node too) has been slow for a while. */
bool detector_is_degraded(const struct node_core *core, node_id node);

/** True if a write to NODE's disk (of this node too) is overdue, or just was. */
bool detector_is_stalled(const struct node_core *core, node_id node);

/** True if a quorum should not depend on the peer NODE: it is starting, its disk has stalled, or it was not heard just now. */
bool detector_is_unsure(const struct node_core *core, node_id node);

/** True unless every other member has just said that it has no held write. A silent node may have some. */
bool detector_others_may_hold(const struct node_core *core);

/** True if NODE's disk (of this node too) is so full that it stores no record that grows. */
bool detector_disk_is_low(const struct node_core *core, node_id node);

/** Fills what is known of NODE, this one too: state, link, and what it says of itself. */
void detector_tell(const struct node_core *core, node_id node, struct status_peer *ret);

/**
 * The wall clock has gained GAINED_US on the monotonic one since the last step. The peers' clocks are taken to have gone on evenly,
 * so a clock that jumps is off at once. Otherwise it would acknowledge writes from the future until the next heartbeat.
 */
void detector_clock_gained(struct node_core *core, int64_t gained_us);

/** True if this node's physical clock is further than MAX_DRIFT_MS from those of a majority of all nodes. */
bool detector_clock_is_off(const struct node_core *core);

/**
 * The time by which things expire: core_clock, unless most nodes' clocks were last seen far from it on one side. Then it is their
 * median, which a minority of wrong clocks cannot move. It is an estimate, and not for versions.
 */
hlc_t detector_time(const struct node_core *core);

/** NODE's clock is further from this node's than any two that are right can be. */
bool detector_clock_differs(const struct node_core *core, node_id node);

/** True if so many others told since SINCE_US that their clocks are not more than MS behind that most cannot be. */
bool detector_confirms_clock(const struct node_core *core, usec_t since_us, int64_t ms);

/** True if this node's clock is more than MS ahead of those of most nodes. */
bool detector_is_ahead_of_most(const struct node_core *core, int64_t ms);

/**
 * True during a setback unless most other nodes contradict this node's wall clock. Stored versions that lie in the future are
 * then explained by the correction, and reads may return them.
 */
bool detector_confirms_setback(const struct node_core *core);

/** NODE's index has passed to another node. */
void detector_forget(struct node_core *core, node_id node);

/** How often the link to NODE has held up its last 64 heartbeats, as a retransmission does. Several in a row count once. A steady delay within a zone counts as all 64. */
uint32_t detector_link_delays(const struct node_core *core, node_id node);

#endif

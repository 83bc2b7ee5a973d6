/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How a cluster is, from what is known of its nodes: what works, what does not, what can still be lost. The one model of that:
 * `kvctl status`, which has asked every node, and a node's page and metrics, for which it tells what it hears of the others, differ
 * in what they know and not in how they judge it. Pure.
 */
#ifndef KV_HEALTH_CLUSTER_HEALTH_H
#define KV_HEALTH_CLUSTER_HEALTH_H

#include "base/buf.h"

enum cluster_state {
	CLUSTER_HEALTHY,
	CLUSTER_DEGRADED,    /* every key has a majority; something is down or behind */
	CLUSTER_QUORUM_LOST, /* some keys have none */
	CLUSTER_NONE,        /* nodes are up, and part of no cluster */
};

struct node_health {
	struct slice name, region, zone; /* borrowed; the region is empty in a cluster without regions */
	bool member;       /* neither removed nor only staged: others are not counted, though rows may name them */
	bool voter;        /* decides on the cluster map */
	bool answers;      /* is alive */
	bool ready;        /* and serves requests */
	bool out_of_reach; /* both are known only from other nodes */
	bool writes_stalled;       /* its disk or its storage engine takes no writes for now */
	uint64_t hints_pending;    /* kept on others, for it */
	uint64_t held_writes;      /* with acks=any, which it has yet to hand over */
	uint32_t partitions_dirty; /* on others, for it */
	uint32_t seen_down_by;     /* nodes that hold it for down although it answers */
	uint32_t
		unreached_by; /* nodes that it does not answer although it is alive; no reason to call a cluster degraded */
	bool has_bad_link; /* it and another live node cannot reach each other; a quorum counts only one such node */
	bool cut_off;      /* most others hold it for down: it counts in no majority, whatever it says itself */
	bool cut_off_locally;       /* the same within its region, for local requests */
	bool disk_slow;             /* neither is this */
	uint32_t starved_intervals; /* of its last 32, as it reports them */
	uint32_t link_delays;       /* of its last 64 heartbeats: the fewest that another node reports */
	bool cpu_slow, link_slow;   /* cluster_health_find_slow */
	bool disk_low;              /* nearly full: it stores no value that takes more room; that is degraded */
	bool clock_wrong;           /* too far from the others': it takes no part in strong requests */
	bool damaged; /* it has a record that does not match its checksum: for that key it is no replica, and it
			     stops when it needs the record */
	uint64_t clock_wait_ms; /* its clock went back: it is not ready for this long, but serves reads */
	bool insecure;          /* whoever reaches it may ask for anything */
	bool unsure;       /* it is starting or has stalled, so no other node should be stopped on its account */
	bool building;     /* its Merkle trees or its key index; the same holds then */
	bool awaits_hints; /* it has been away, and the node that is to be stopped is still sending what it missed */
	uint64_t restart_obstacle;   /* health/restart.h */
	bool encrypts, stores_plain; /* its data at rest; neither: not known */
};

enum { HEALTH_NODES_MAX = 256 };

/** A region with fewer replicas can never spare one, so the stop check does not wait for its local quorum. */
enum { HEALTH_SPARING_REPLICAS = 3 };

#define HEALTH_STALLED_TEXT "has stalled all writes until its disk catches up"
#define HEALTH_STANDBY_TEXT "the cluster is a standby, which refuses writes"

/** What the partitions say of a zone or a region. */
struct place_tally {
	uint32_t quorums;              /* partitions that have most of their replicas in it */
	uint32_t partitions;           /* of a region: it has replicas of so many */
	uint32_t without_local_quorum; /* of a region: its local requests are refused in so many partitions */
	uint32_t replicas;             /* of a region: the most that it has of one partition */
	bool needs_all;                /* of a region: some local quorum has no replica to spare */
	bool is_needed;                /* some partition has no quorum without it */
};

struct cluster_health {
	/* In: cluster_health_init, and these five afterwards. */
	const struct node_health *nodes; /* borrowed */
	size_t node_count;
	uint32_t replicas;                  /* of each key, as the map wants it */
	uint32_t moving;                    /* partitions on their way to other nodes */
	uint32_t waiting;                   /* partitions that have to move and have not begun */
	bool paused;                        /* and do not begin */
	bool restore_incomplete;            /* that is degraded */
	const struct node_health *stopping; /* one of NODES that is to be stopped, or NULL */

	/* Per partition: cluster_health_add_partition. */
	uint32_t partitions;
	uint32_t without_quorum; /* their strong requests are refused */
	uint32_t
		without_readers; /* of them: no quorum even if nodes that wait for their clock, and serve reads, count */
	uint32_t without_room;             /* with a quorum, but none whose disks take more data */
	uint32_t full;                     /* with replicas that serve, but none whose disk takes more data */
	uint32_t stalled;                  /* with a quorum, but none whose writes go on */
	uint32_t unreachable;              /* without any replica that serves */
	uint32_t under_replicated;         /* with fewer of them than REPLICAS */
	uint32_t present_min, present_max; /* replicas that serve, strong requests or only eventual ones */
	uint32_t losable;        /* nodes any of which may be lost besides, and every key keeps its quorums */
	uint32_t losable_strong; /* the same without the local quorums */
	uint32_t stop_harms; /* of the partitions of STOPPING, those without a quorum of other, sound replicas */
	uint32_t stop_harms_locally; /* of them: only the quorum of its region is the reason */
	bool stop_pauses_region;     /* its region has too few replicas to serve local requests without it */

	/* Private: of each node, the position of the first node of its zone and of its region, and the tallies by those. */
	uint8_t zone_of[HEALTH_NODES_MAX], region_of[HEALTH_NODES_MAX];
	struct place_tally zones[HEALTH_NODES_MAX], regions[HEALTH_NODES_MAX];

	/* Out: cluster_health_judge. */
	enum cluster_state state;
	uint32_t members, members_up;
	uint32_t voters, voters_up;
	uint32_t missed_by_max; /* nodes that do not reach the one that most of them miss, although it serves */
	uint64_t hints_pending, partitions_dirty, held_writes;
};

/** Replicas of a partition, positions in nodes. */
struct health_row {
	const uint16_t *nodes;
	size_t count;
};

void cluster_health_init(struct cluster_health *h, const struct node_health *nodes, size_t node_count,
			 uint32_t replicas);

/** A partition that lives on ROW and moves to NEXT (empty: it stays). While it moves, majorities of both have to agree. */
void cluster_health_add_partition(struct cluster_health *h, struct health_row row, struct health_row next);

/** Without partitions: CLUSTER_NONE. */
void cluster_health_judge(struct cluster_health *h);

/** True if too few voters are up to change the cluster map. After cluster_health_judge, as the functions below. */
bool cluster_health_lacks_voters(const struct cluster_health *h);

struct zone_health {
	uint32_t members, members_up;
	uint32_t voters;
	uint32_t quorums; /* partitions that have most of their replicas in it */
	bool losable; /* all its nodes may be lost besides, and every key and the cluster map keep their quorums */
};

/** Judges the zone of the node at POSITION. False unless that is the zone's first member. */
MUST_USE bool cluster_health_zone(const struct cluster_health *h, size_t position, struct zone_health *ret);

struct region_health {
	struct slice name; /* borrowed */
	uint32_t members, members_up;
	uint32_t voters;
	uint32_t replicas;             /* the most that it has of one partition */
	uint32_t without_local_quorum; /* partitions */
	uint64_t hints_pending;        /* for its nodes */

	/* What would not work after its loss, apart from its own local requests. */
	bool stops_strong; /* and whatever else needs a majority of all replicas */
	bool stops_each;
	bool stops_map;
	bool losable; /* strong requests and changes of the map would go on */
};

/** Judges the region of the node at POSITION. False unless that is the region's first member, and always without regions. */
MUST_USE bool cluster_health_region(const struct cluster_health *h, size_t position, struct region_health *ret);

/** In how many partitions the region of the node at POSITION has no local quorum, or no replica yet. */
uint32_t cluster_health_unserved_locally(const struct cluster_health *h, size_t position);

enum { REGION_STOPS_MAX = 3 };

/** Fills RET with those of "strong", "each" and "map" that the loss of REGION stops, and returns how many. Static storage. */
size_t region_health_stops(const struct region_health *region, const char *ret[REGION_STOPS_MAX]);

/** Appends the verdict: one line, parts separated by "; ", no full stop, no newline. After cluster_health_judge. */
void cluster_health_words(const struct cluster_health *h, struct buf *out);

/** Appends, in the same form, in how many PARTITIONS nearly full disks refuse writes. */
void cluster_health_room_words(const struct cluster_health *h, uint32_t partitions, struct buf *out);

/** True if every partition keeps its quorums without STOPPING, and that node could start again. */
bool cluster_health_may_stop(const struct cluster_health *h);

/** Appends whether STOPPING can be stopped, in the same form. With NAMES it says which nodes are missing. */
void cluster_health_stop_words(const struct cluster_health *h, bool names, struct buf *out);

/** "healthy", "degraded", "quorum_lost", "no_cluster". Static storage. */
const char *cluster_state_name(enum cluster_state state);

/**
 * Sets cpu_slow and link_slow of the members that respond. A node is slow only if that has lasted, and if most others are far better
 * off: on a machine or a network that is busy as a whole, none is to blame.
 */
void cluster_health_find_slow(struct node_health *nodes, size_t count);

#endif

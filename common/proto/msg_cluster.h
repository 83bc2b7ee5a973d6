/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Messages about the cluster: its map and how that changes, moves, comparisons and the removal of old deletions. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_CLUSTER_H
#define KV_PROTO_MSG_CLUSTER_H

#include "proto/msg_types.h"

enum node_state {
	NODE_JOINING = 1, /* gets partitions */
	NODE_NORMAL = 2,
	NODE_LEAVING = 3, /* gives its partitions away */
	NODE_REMOVED = 4, /* its identity is spent; rows may name it until their moves are done */
	NODE_STAGED = 5,  /* admitted, holds nothing, waits for the change to be committed */
};

struct map_node {
	node_id index;
	struct uuid uuid;
	enum node_state state;
	struct slice name;
	struct slice peer_address; /* host:port */
	struct slice client_address;
	struct slice region; /* empty exactly if the map has no regions; it never changes otherwise */
	struct slice zone;   /* within the region */
	uint32_t weight;
	uint64_t features;      /* bit N - 1 is set if the node supports feature level N */
	bool leave_staged;      /* NORMAL or JOINING: a commit makes it LEAVING */
	bool gone_staged;       /* a commit makes it REMOVED: it is dead, and nothing is copied from it */
	bool keep_staged;       /* LEAVING: a commit cancels its departure */
	node_id replaces;       /* STAGED: a commit makes that node REMOVED; NODE_NONE: none */
	uint32_t weight_staged; /* a commit makes it the weight; 0: none */
	bool zone_staged;       /* a commit makes zone_next the zone */
	struct slice zone_next;
	uint32_t tenure;        /* tells apart the nodes that have had this index (replication/model/tenure.h) */
	uint64_t removed_epoch; /* REMOVED: an epoch by which it had been removed; 0: not recorded yet */
};

/** True if a commit does something to NODE. */
static inline bool map_node_is_staged(const struct map_node *node)
{
	return node->state == NODE_STAGED || node->leave_staged || node->gone_staged || node->keep_staged ||
	       node->weight_staged != 0 || node->zone_staged;
}

/** Forgets what is staged about NODE, other than its admission. */
static inline void map_node_unstage(struct map_node *node)
{
	node->leave_staged = node->gone_staged = node->keep_staged = node->zone_staged = false;
	node->weight_staged = 0;
	node->zone_next = (struct slice){0};
}

/** The feature level of a node that can do FEATURES: all up to the first that it lacks. */
static inline uint32_t feature_level_of(uint64_t features)
{
	return features == UINT64_MAX ? 64 : (uint32_t)__builtin_ctzll(~features);
}

/**
 * A partition between two replica sets: while the map has the move, rows still has the old set, every strong phase needs a
 * majority of both, and the new members copy. The map without it and with the new row ends it; without it and with the old
 * row it was given up.
 */
struct map_move {
	uint16_t partition;
	uint16_t old_count, new_count;
	node_id old_row[REPLICAS_MAX], new_row[REPLICAS_MAX];
	struct uuid session; /* identifies this attempt of the move; messages of other attempts are refused */
};

/** A region that has replicas, or is staged to get some. The nodes of any other region are given no partitions. */
struct map_region {
	struct slice name;
	uint32_t replicas;      /* of each partition, once the moves have ended */
	uint32_t replicas_next; /* a commit makes it `replicas`; the same if nothing is staged */
};

/** Admits one node once. */
struct map_token {
	uint64_t hash;       /* XXH3 of the token's text */
	uint64_t expires_ms; /* on the cluster's clock */
};

/** A setting that is on or off. Numbers never change. */
enum map_switch { SWITCH_UNSET = 0, SWITCH_OFF = 1, SWITCH_ON = 2 };

static inline enum map_switch map_switch_of(bool is_set, bool on)
{
	return !is_set ? SWITCH_UNSET : on ? SWITCH_ON : SWITCH_OFF;
}

/** What all nodes have to do alike, as in conf/kvd.yaml. 0: nothing is said, each node goes by its own configuration. */
struct map_settings {
	uint32_t deletes_keep_ms;   /* deletes.keep */
	uint32_t value_size_max;    /* limits.value_size, bytes */
	bool has_clock_offset;      /* 0 is a value of clock.offset, so its presence is explicit */
	uint64_t clock_offset_ms;   /* clock.offset: the cluster's clock minus the machines' clocks */
	enum map_switch keep_pages; /* deletes.keep_pages */
};

/** The cluster map as a value. rows is partitions x map_width, to be read by map_row; config_epochs has one a partition. */
struct map_desc {
	struct uuid cluster;
	struct slice name;
	uint64_t epoch;
	uint32_t partitions;
	uint32_t replicas;        /* the replication factor */
	uint32_t replicas_staged; /* a commit makes it the replication factor; 0: none */
	bool resizing;            /* some replica sets still have the size of an earlier replication factor */
	uint32_t node_count;
	const struct map_node *nodes;
	const node_id *rows;
	const uint64_t *config_epochs;
	uint32_t move_count;
	const struct map_move *moves;
	uint32_t voter_count;
	node_id voters[VOTERS_MAX]; /* the Paxos acceptors for the next map */
	uint32_t token_count;
	struct map_token tokens[TOKENS_MAX];
	bool paused;            /* no move starts */
	uint64_t feature_level; /* all nodes support the features up to this level, and may use them */
	struct map_settings settings;
	uint64_t catalog_version;               /* of the catalog of buckets, users and roles */
	struct slice catalog_change;            /* encoded change that made that version; never shown to clients */
	uint32_t region_count;                  /* 0: the cluster has no regions */
	struct map_region regions[REGIONS_MAX]; /* their replicas add up to `replicas` */
};

/** Cells of the table for each partition. While resizing, NODE_NONE fills those behind a row. */
static inline uint32_t map_width(const struct map_desc *map)
{
	return map->resizing ? REPLICAS_MAX : map->replicas;
}

static inline size_t map_cells(const struct map_desc *map) { return (size_t)map->partitions * map_width(map); }

/** The replica set of PARTITION, map_row_size nodes; during a move, the old one. */
static inline const node_id *map_row(const struct map_desc *map, uint32_t partition)
{
	return map->rows + (size_t)partition * map_width(map);
}

static inline uint32_t map_row_size(const struct map_desc *map, uint32_t partition)
{
	if (!map->resizing)
		return map->replicas;
	uint32_t size = 0;
	while (size < REPLICAS_MAX && map_row(map, partition)[size] != NODE_NONE)
		size++;
	return size;
}

/** OP_MAP and its reply, OP_MAP_PUSH, OP_MAP_PULL. map NULL: have_epoch is current. */
struct msg_map {
	enum kv_status status;
	uint64_t have_epoch;
	const struct map_desc *map;
};

/** OP_INIT_RESERVE: asks an empty node to take part in forming a cluster; the reply says who it is. */
struct msg_init {
	struct uuid cluster; /* zero: a probe, which reserves nothing */
	node_id from, index; /* the indexes of the sender and the receiver in the first map */
	struct slice from_address;
	bool open; /* the cluster is new, and would have no users */
	/* reply */
	enum kv_status status;
	struct slice message;
	struct map_node self; /* uuid, name, addresses, region, zone, weight, features */
};

/** OP_CLUSTER_INIT, from kvctl: peer addresses of empty nodes, the asked node among them. */
struct msg_cluster_init {
	struct slice name;
	uint32_t partitions, replicas; /* 0 = default; replicas default is min(3, nodes), odd */
	uint32_t address_count;
	const struct slice *addresses;
	uint32_t deadline_ms;
	uint32_t region_count;            /* in place of `replicas`; 0: each region of the nodes gets the default */
	const struct map_region *regions; /* only names and `replicas` */
};

/**
 * OP_MAP_PREPARE, OP_MAP_ACCEPT and their replies. The map of each epoch is decided once, by the voters of the map before it;
 * whoever proposes needs a majority of them and, if the voters change, of the new ones too.
 */
struct msg_vote {
	struct version ballot;
	uint64_t epoch; /* the epoch to be decided, which is one above the sender's */
	/* ACCEPT: the proposal. Reply to PREPARE: the map accepted earlier, or NULL. With KV_STALE: the newer map. */
	const struct map_desc *map;
	/* reply */
	/* KV_CONFLICT: a higher ballot is promised. KV_NOT_READY: the voter's map is older. */
	enum kv_status status;
	struct version promised; /* highest ballot promised here */
	struct version accepted; /* PREPARE: the ballot under which `map` was accepted; {0,0}: none */
};

/** OP_JOIN and its reply; the map follows by MAP_PUSH. */
struct msg_join {
	struct slice token; /* text; empty: the connection's proof stands in for it */
	struct map_node self;
	/* reply */
	enum kv_status status;
	struct slice message;
};

enum move_stage {
	MOVE_OPENING = 1,  /* learns floors and fence from a majority of the old members */
	MOVE_COPYING = 2,  /* pages from one of them */
	MOVE_CHECKING = 3, /* compares with a majority of them, reads what differs */
	MOVE_DONE = 4,     /* all that is acknowledged is here */
};

/** OP_MOVE_OPEN, OP_MOVE_PULL and replies, from a new member of a row; OP_MOVE_REPORT to everyone, without a reply. */
struct msg_move {
	uint16_t partition;
	struct uuid session;
	/* OPEN reply: the old replica's clock after it adopted the joint map. OPEN: wait for rescued writes up to it */
	hlc_t fence;
	/* OPEN reply */
	struct version seal, drop; /* see struct partition_floors (replication/replica/acceptor.h) */
	uint64_t keys, bytes;      /* the partition's size; REPORT: the estimated total to copy */
	/* PULL */
	struct slice cursor; /* empty: the start; reply: where the next page begins */
	bool done;           /* reply: this is the last page */
	struct slice page;   /* reply: records, replication/core/page.h; travels as the frame's value */
	/* REPORT */
	enum move_stage stage;
	uint64_t keys_done, bytes_done, bytes_per_sec;
	node_id source;
	uint32_t retries;
	struct slice message; /* last error */
	/* replies */
	enum kv_status status; /* KV_STALE: wrong session or epoch. KV_NOT_READY: retry later */
};

struct tree_root {
	uint16_t partition;
	uint64_t config_epoch;
	uint64_t hash;
};

/** OP_TREE_ROOTS, OP_TREE_LEAVES, OP_TREE_KEYS and replies: where do two replicas of a partition differ? */
struct msg_tree {
	uint32_t root_count; /* ROOTS: the sender's Merkle roots; reply: the receiver's, where they differ */
	const struct tree_root *roots;
	uint16_t partition;   /* LEAVES, KEYS */
	uint16_t leaf;        /* KEYS */
	uint16_t more_leaves; /* KEYS: how many of the following leaves to list too */
	struct slice cursor;
	bool done;
	struct slice page; /* reply: the leaf hashes, or keys and versions; proto/peer.proto has the layouts */
	enum kv_status status;
};

enum gc_step {
	GC_SEAL = 1,  /* refuse what is not above floor */
	GC_CHECK = 2, /* of each tombstone named: may it go? */
	GC_DROP = 3,  /* all that is not above floor was everywhere: delete the tombstones named */
	GC_SYNC = 4,  /* take the records in the page, sealed or not */
};

/** OP_GC and its reply (docs/internals/consistency.md, tombstones). */
struct msg_gc {
	uint16_t partition;
	enum gc_step step;
	struct version floor;
	struct slice page; /* keys and versions, or records; reply to CHECK: a verdict byte for each key */
	enum kv_status status;
};

/** OP_PROBE and its reply. */
struct msg_probe {
	node_id target;
	bool reached; /* reply: the node that was asked could reach `target` */
};

enum change_kind {
	NODE_ADD = 1,       /* stage: the empty node at `address`; with `node`: in place of that dead one */
	NODE_LEAVE = 2,     /* stage: `node` gives its partitions away and leaves */
	NODE_GONE = 3,      /* stage: `node` is dead and does not come back */
	CHANGE_COMMIT = 4,  /* what is staged begins */
	CHANGE_DISCARD = 5, /* forget it; identities that were to be added are spent */
	CHANGE_PAUSE = 6,   /* give up the moves under way, begin no more */
	CHANGE_RESUME = 7,
	CHANGE_TOKEN = 8, /* make a join token; the reply's value is its text */
	CHANGE_ADDRESS =
		9, /* `node` is reached at `address`, its clients at `client_address`, and can do `features` */
	CHANGE_WEIGHT = 10,
	CHANGE_FINALIZE = 11, /* the cluster may do all that every node can */
	NODE_KEEP = 12,       /* what is staged about `node` is forgotten; of one that leaves, stage: it stays */
	CHANGE_SETTINGS = 13, /* `settings` come into force; those that are 0 stay */
	CHANGE_REPLICAS = 14, /* stage: `replicas` becomes the replication factor */
	NODE_WEIGHT = 15,     /* stage: `weight` becomes that of `node` */
	NODE_ZONE = 16,       /* stage: `zone` becomes that of `node` */
	REGION_NAME = 17,     /* all nodes of a cluster without regions form `region`; nothing moves */
	REGION_REPLICAS = 18, /* stage: `region` gets `replicas` of each partition */
	REGION_LEAVE = 19,    /* stage: `region` gets none, and NODE_LEAVE for its nodes */
	REGION_GONE = 20,     /* stage: `region` gets none, and NODE_GONE for its nodes */
};

/** OP_CLUSTER_CHANGE from kvctl, or from a node about itself; the reply is a msg_result. OP_CHANGE_PLAN only predicts it. */
struct msg_change {
	enum change_kind kind;
	node_id node; /* NODE_NONE: none */
	struct slice address, client_address;
	uint64_t features; /* ADDRESS: the new map_node.features of `node` */
	uint32_t weight, replicas;
	struct slice zone, region;
	uint64_t ttl_ms; /* TOKEN: how long it is valid; 0: TOKEN_TTL_DEFAULT_MS */
	uint64_t epoch;  /* COMMIT, at_once: the epoch of the map that the plan assumed; 0: any */
	bool at_once;    /* NODE_LEAVE: staged and committed in one map */
	uint32_t deadline_ms;
	struct map_settings settings;
};

/** What a plan does to one node. */
struct plan_node {
	node_id index;
	uint32_t before, after; /* partitions held */
	uint32_t moves_in, moves_out;
	uint64_t bytes_in, bytes_out;
};

/** Reply to OP_CLUSTER_PLAN and OP_CHANGE_PLAN. */
struct msg_plan {
	enum kv_status status;
	struct slice message; /* why there is no plan, or a warning such as uneven zones */
	uint64_t epoch;       /* the epoch of the map that the plan assumes */
	bool staged;          /* the plan is for staged changes; otherwise for the change in progress */
	uint32_t moves;       /* partitions that change members */
	uint64_t bytes;
	uint64_t duration_ms;      /* the estimate for an idle cluster; 0: unknown */
	uint64_t duration_busy_ms; /* the estimate if client load slows copying to its lowest rate */
	uint32_t survives; /* how many nodes may fail meanwhile without losing an acknowledged strong write */
	uint32_t node_count;
	const struct plan_node *nodes;
};

/** A move as MOVE_LIST tells it. */
struct move_status {
	uint16_t partition;
	uint32_t old_count, new_count;
	node_id old_row[REPLICAS_MAX], new_row[REPLICAS_MAX];
	node_id node; /* the new replica; a move has one entry for each */
	enum move_stage stage;
	uint64_t keys, bytes, keys_done, bytes_done, bytes_per_sec;
	node_id source;
	uint32_t retries;
	uint64_t age_ms; /* the age of this report, or of the move if there is no report yet */
	struct slice message;
};

/** Reply to OP_MOVE_LIST. */
struct msg_move_list {
	uint64_t epoch;
	uint32_t waiting; /* partitions that still have to move and have not begun */
	bool paused;
	uint32_t count;
	const struct move_status *moves;
};

/** How one partition stands with one of its other replicas. */
struct repair_pair {
	uint16_t partition;
	node_id peer;
	uint64_t equal_age_ms; /* time since they were last found equal; UINT64_MAX: not since the node started */
};

/** OP_REPAIR: asks one core of the node; the reply tells how it stands. */
struct msg_repair {
	uint32_t shard; /* which core; the reply echoes it */
	bool run;       /* compare everything now */
	bool scrub;     /* also read every record and verify its checksum */
	uint32_t bucket;
	struct slice
		rebuilt; /* a key of `bucket` whose collection the client has rebuilt, for the audit log; or empty */
	/* reply */
	enum kv_status status;
	uint32_t shards; /* cores of the node */
	uint32_t partitions;
	uint64_t oldest_ms; /* greatest equal_age_ms of all pairs */
	uint32_t building;  /* partitions whose tree is not ready */
	uint64_t exchanges, differing, repaired, scrubbed, corrupt;
	uint64_t tombstones;
	uint64_t purge_age_ms;    /* how long a purge has been pending; 0: none is; UINT64_MAX: since the start */
	uint32_t purge_blocked;   /* partitions with old tombstones that cannot be purged */
	node_id purge_blocked_by; /* a node that those partitions wait for, or NODE_NONE */
	uint32_t pair_count;      /* at most REPAIR_PAIRS_MAX, in descending order of equal_age_ms */
	const struct repair_pair *pairs;
};

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Messages that look into a node: a key explained, settings, hot keys, traces, status. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_LOOK_H
#define KV_PROTO_MSG_LOOK_H

#include "proto/msg_cluster.h"
#include "proto/msg_request.h"

/** OP_EXPLAIN */
struct msg_explain {
	uint32_t bucket; /* 0 = default */
	struct slice key;
};

/** What is found on a node's disk in the place of a key. Numbers never change. */
enum explain_disk {
	EXPLAIN_ABSENT = 1,
	EXPLAIN_WHOLE = 2,
	EXPLAIN_DAMAGED = 3,    /* a record that does not match its checksum */
	EXPLAIN_UNREADABLE = 4, /* the engine cannot read the block it is in */
};

/* Sets in which a node may be of a partition's replicas. */
enum { EXPLAIN_PRESENT = 1, EXPLAIN_TO_BE = 2 };

/** What a node keeps to tell TARGET about the key, or about all of its partition. */
struct explain_hint {
	node_id target;
	bool key;           /* a hint, stored at `created`, says that the target lacks version `ver` */
	bool partition;     /* the target may lack any key of the partition */
	struct version ver; /* {0,0}: the hint is for the key's current version */
	hlc_t created;
};

/** Reply to OP_EXPLAIN: one replica as it is. */
struct msg_explanation {
	enum kv_status status; /* KV_NOT_READY: no map, or its partitions are still being read */
	struct slice message;
	uint16_t partition, leaf;
	uint64_t config_epoch; /* the epoch of the replica set, as this node knows it */
	uint32_t member;       /* EXPLAIN_PRESENT and EXPLAIN_TO_BE, or-ed; 0: the node is not a replica */
	bool serves;           /* the node serves the partition as a replica */
	enum move_stage stage; /* the stage of the partition's move to this node; 0: there was none */
	enum explain_disk disk;
	uint32_t stored_size;      /* bytes on disk */
	bool in_memory;            /* the record below is the one in memory, which the disk has or will have */
	bool writing;              /* a write of the key is not durable yet */
	bool is_stuck;             /* the key is locked by a transaction whose record has no quorum */
	struct record record;      /* without value and lineage; ver 0: absent or unreadable */
	uint32_t lineage;          /* how many entries the record's lineage has */
	uint32_t memories;         /* strong copies that were overwritten here and are remembered */
	struct version promised;   /* the highest ballot promised on the key; {0,0}: only `promise` applies */
	struct version promise;    /* the partition promises and accepts nothing below this ballot */
	struct version memory;     /* overwritten copies up to this version may be forgotten */
	struct version seal, drop; /* see struct partition_floors (replication/replica/acceptor.h) */
	uint32_t tree;       /* the partition's Merkle tree: 0 absent, 1 being built, 2 ready, 3 ready and saved */
	bool more_hints;     /* some hints did not fit into the reply */
	uint32_t hint_count; /* at most EXPLAIN_HINTS_MAX */
	const struct explain_hint *hints;
	uint32_t pair_count; /* the anti-entropy state with each other replica; at most ROW_MAX */
	const struct repair_pair *pairs;
};

/** When a setting can be changed. Numbers never change. */
enum config_scope {
	CONFIG_STATIC = 1,  /* by a restart */
	CONFIG_LIVE = 2,    /* while the node runs */
	CONFIG_FORMED = 3,  /* never: the cluster was formed with it */
	CONFIG_CLUSTER = 4, /* on all nodes at once, in the cluster map */
};

/** Where a setting comes from. Numbers never change. */
enum config_source {
	CONFIG_DEFAULT = 1,
	CONFIG_FILE = 2,
	CONFIG_ENVIRONMENT = 3,
	CONFIG_SET = 4, /* by OP_CONFIG_SET: until the node restarts or reads its file again */
	CONFIG_MAP = 5, /* the cluster map */
};

struct config_entry {
	struct slice name;     /* "limits.memory" */
	struct slice value;    /* as the file would have it */
	struct slice fallback; /* the default; empty: there is none, or it is empty */
	enum config_scope scope;
	enum config_source source;
	struct slice waits; /* a value from the reloaded file that takes effect at a restart; empty: none */
	bool needs_restart;
};

/** Reply to OP_CONFIG_GET. */
struct msg_config {
	enum kv_status status;
	struct slice file; /* its path; empty: none */
	uint32_t count;    /* at most CONFIG_ENTRIES_MAX */
	const struct config_entry *entries;
};

/** OP_CONFIG_SET; the reply is a msg_result. */
struct msg_config_set {
	struct slice name, value;
};

/** A key and how often clients asked this node for it. */
struct hot_key {
	uint32_t bucket;
	struct slice key;
	uint64_t reads, writes; /* lower bounds */
	uint64_t error;         /* the true total is at most this much higher */
};

/** Reply to OP_HOT_KEYS. */
struct msg_hot_keys {
	enum kv_status status;
	uint64_t window_ms; /* the period that the counts cover */
	uint64_t total;     /* the requests for all keys, listed or not */
	uint32_t count;     /* most asked for first; at most HOT_KEYS_MAX */
	const struct hot_key *keys;
};

/** What a node does about its backups. Numbers never change. */
enum backup_work {
	BACKUP_LIST = 1,
	BACKUP_CREATE = 2, /* begins it; the replies to BACKUP_LIST tell how far it is */
	BACKUP_VERIFY = 3, /* the same */
	BACKUP_REMOVE = 4,
	/* The steps of a backup that holds whole transactions; see server/backup/backup_hold.h. */
	BACKUP_FLUSH = 5,      /* in the background, as BACKUP_CREATE; makes the next checkpoint quick */
	BACKUP_HOLD = 6,       /* the node stores no transaction record from the reply on */
	BACKUP_CHECKPOINT = 7, /* BACKUP_CREATE under the hold; `size` is above 0 once the checkpoint exists */
	BACKUP_RELEASE = 8,    /* ends the hold and keeps the part */
	BACKUP_ABANDON = 9,    /* ends the hold and discards the part */
	BACKUP_WORKS           /* their end */
};

#define BACKUP_HOLD_US (10 * USEC_PER_SEC) /* after which a hold ends by itself */

/** OP_BACKUP */
struct msg_backup {
	enum backup_work work;
	struct slice name; /* none with BACKUP_LIST */
	uint64_t began_ms; /* BACKUP_CREATE and the steps: since 1970, the same for all nodes */
};

struct backup_entry {
	struct slice name;
	enum kv_status status; /* KV_OK, or why the fields below are unknown */
	uint64_t began_ms, size, map_epoch;
	uint32_t files;
};

/** Reply to OP_BACKUP, whatever was asked. */
struct msg_backups {
	enum kv_status status;
	struct slice message;
	enum backup_work work; /* the running or last background job; 0: none since the node started */
	struct slice name;     /* the backup of that job */
	bool working;
	uint64_t size, size_done;   /* the job's total bytes as far as known, and its progress */
	enum kv_status work_status; /* how the job ended */
	struct slice work_message;
	uint32_t count; /* at most BACKUPS_MAX, latest first */
	const struct backup_entry *entries;
};

/** OP_TRACES: which ones. */
struct msg_trace_query {
	uint64_t trace_hi, trace_lo; /* the trace to return; both 0: the first spans of the newest traces */
};

struct kept_timeline {
	usec_t wall_us; /* when the request came to the node, since 1970 */
	bool slow;      /* it took longer than it should */
	const struct msg_timeline *timeline;
	struct slice client; /* empty: unknown */
};

/** Reply to OP_TRACES. */
struct msg_traces {
	enum kv_status status;
	uint32_t count; /* newest first; at most TRACES_TOLD_MAX, and TRACES_WHOLE_MAX of one trace */
	const struct kept_timeline *traces;
};

struct status_peer {
	node_id index;
	uint32_t state; /* 1 up, 2 suspect, 3 down, 4 myself */
	usec_t round_trip_us;
	uint64_t hints_pending;
	uint32_t partitions_dirty;
	bool link_bad;        /* the peer is alive, but does not respond to this node */
	bool degraded;        /* its disk has been slow for a while */
	uint32_t health;      /* this and the fields below are as in msg_heartbeat */
	uint32_t disk_p99_us; /* 0 = not known */
	uint32_t disk_free_pct;
	bool disk_low; /* the peer refuses writes that need more disk space */

	/* Not encoded: a reply has these among its counters. */
	bool one_way;     /* its heartbeats arrive here, but this node's do not reach it */
	bool owes_region; /* it has yet to deliver what this node's region missed while they were apart */
};

struct status_counter {
	struct slice name;
	uint64_t value;
};

/** Reply to OP_STATUS: this node as it sees itself and the others. */
struct msg_status {
	enum kv_status status;
	struct slice message;
	struct uuid cluster, node;
	node_id index;
	uint64_t incarnation;
	uint64_t map_epoch;
	uint64_t uptime_ms;
	uint32_t shards;
	bool ready;
	struct slice version, name;
	uint32_t peer_count;
	const struct status_peer *peers;
	uint32_t counter_count;
	const struct status_counter *counters;
};

#endif

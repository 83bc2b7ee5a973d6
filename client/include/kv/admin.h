/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The administration API of libkvclient: membership changes, rebalancing, repair, settings, backups and
 * diagnostics. The conventions of <kv/client.h> apply.
 *
 * A membership change has two steps. First stage it with a kv_node_ or kv_region_ function, or with
 * kv_cluster_set_replicas. This moves no data, and kv_plan_get estimates the cost. Then kv_changes_commit starts all
 * staged changes, and the cluster completes them without the client. Requesting the same change twice is not an
 * error.
 *
 * TARGET names a node, as for kv_status_get. Calls without a TARGET go to any node. TIMEOUT_MS 0 means the client's
 * default.
 */
#ifndef KV_ADMIN_H
#define KV_ADMIN_H

#include <kv/client.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/** A node whose clock differs from the others' by more than this takes no part in strong requests. */
#define KV_CLOCK_DRIFT_MAX_MS 500u

/* ---- Membership changes -------------------------------------------------------------------------------------- */

/**
 * Stages the addition of the empty node at PEER_ADDRESS. REPLACES is the index of a dead node that it replaces, or
 * KV_NODE_NONE. KV_REFUSED: the node cannot be added, and the message says why. KV_UNAVAILABLE: a quorum of the
 * voters is not reachable.
 */
enum kv_status kv_node_add(struct kv_client *client, const char *peer_address, uint16_t replaces,
			   unsigned timeout_ms, struct kv_error *err);

/**
 * Stages the removal of NODE, which hands off its partitions and leaves. Set GONE if the node is permanently dead;
 * no data is then copied from it.
 */
enum kv_status kv_node_remove(struct kv_client *client, uint16_t node, bool gone, unsigned timeout_ms,
			      struct kv_error *err);

/**
 * Stages and commits the removal of NODE in one atomic step. EPOCH is as for kv_changes_commit. KV_REFUSED: other
 * changes are staged, or too few nodes would remain.
 */
enum kv_status kv_node_drain(struct kv_client *client, uint16_t node, uint64_t epoch, unsigned timeout_ms,
			     struct kv_error *err);

/**
 * Discards a staged removal of NODE. If the node is already leaving, stages a cancellation: the commit stops the
 * moves away from it and gives it back its share of partitions. KV_REFUSED: it has already left.
 */
enum kv_status kv_node_keep(struct kv_client *client, uint16_t node, unsigned timeout_ms, struct kv_error *err);

/**
 * Stages a replication factor of 1, 3, 5 or 7. The present factor cancels a staged one. After the commit,
 * kv_cluster_info reports the new factor, and each partition has it once it has moved. KV_REFUSED: the cluster has
 * fewer nodes than that, staged ones included, or has regions.
 */
enum kv_status kv_cluster_set_replicas(struct kv_client *client, uint32_t replicas, unsigned timeout_ms,
				       struct kv_error *err);

/**
 * Stage a weight of 1 to 10000, or a zone ("" for none), for NODE. The present value cancels a staged one.
 */
enum kv_status kv_node_set_weight(struct kv_client *client, uint16_t node, uint32_t weight, unsigned timeout_ms,
				  struct kv_error *err);
enum kv_status kv_node_set_zone(struct kv_client *client, uint16_t node, const char *zone, unsigned timeout_ms,
				struct kv_error *err);

struct kv_staged_node {
	uint32_t weight; /* 0: unchanged */
	bool has_zone;   /* false: unchanged */
	char zone[65];
};

/** What the three functions above have staged. struct kv_node shows the other staged changes. */
struct kv_staged {
	uint32_t replicas; /* 0: unchanged */
	size_t node_count;
	const struct kv_staged_node *nodes; /* by index in kv_nodes */
};

/** Reads it from the cluster map. Free *ret_staged with kv_staged_free. KV_NOT_READY: see kv_cluster_info. */
enum kv_status kv_staged_get(struct kv_client *client, struct kv_staged **ret_staged, struct kv_error *err);
void kv_staged_free(struct kv_staged *staged);

/**
 * Starts the staged changes. EPOCH is the epoch of the plan that you reviewed, or 0 to skip the check. KV_CONFLICT:
 * the cluster map no longer has that epoch. Disk space is not checked: a move that does not fit waits.
 */
enum kv_status kv_changes_commit(struct kv_client *client, uint64_t epoch, unsigned timeout_ms,
				 struct kv_error *err);

/**
 * Discards the staged changes. Nodes that were staged for addition cannot reuse their identities, and must start
 * again with empty data directories.
 */
enum kv_status kv_changes_discard(struct kv_client *client, unsigned timeout_ms, struct kv_error *err);

/** With PAUSE true, abandons the running partition moves and starts no new ones. With false, resumes. */
enum kv_status kv_moves_pause(struct kv_client *client, bool pause, unsigned timeout_ms, struct kv_error *err);

/**
 * Finishes a rolling upgrade by enabling the features that all nodes support. After this, no node can be
 * downgraded. Does nothing if the feature level is already current. KV_REFUSED: a node supports less than the
 * others, and the message names it.
 */
enum kv_status kv_upgrade_finalize(struct kv_client *client, unsigned timeout_ms, struct kv_error *err);

#define KV_TOKEN_SIZE 129

/**
 * Creates a token with which one node can join by itself (see the setting join.seeds). It expires after TTL_MS,
 * which is at most 7 days; 0 means one hour.
 */
enum kv_status kv_join_token(struct kv_client *client, uint64_t ttl_ms, char ret_token[KV_TOKEN_SIZE],
			     unsigned timeout_ms, struct kv_error *err);

/* ---- Regions ------------------------------------------------------------------------------------------------- */

/** Fields may be added. */
struct kv_region {
	char name[65];
	uint32_t replicas;      /* of each partition, once the moves have ended; 0: its nodes get no data */
	uint32_t replicas_next; /* after the next commit; the same if nothing is staged */
	uint32_t node_count;    /* staged and leaving nodes included */
};

struct kv_regions {
	uint64_t epoch; /* cluster map epoch */
	size_t count;   /* 0: the cluster has no regions */
	const struct kv_region *const *regions;
	size_t node_count;
	const char *const *node_regions; /* each node's region, by index in kv_nodes; "" if it has none */
};

/**
 * Lists the regions that have nodes, from the cluster map. Free *ret_regions with kv_regions_free. KV_NOT_READY: see
 * kv_cluster_info.
 */
enum kv_status kv_regions_get(struct kv_client *client, struct kv_regions **ret_regions, struct kv_error *err);
void kv_regions_free(struct kv_regions *regions);

/**
 * Makes all nodes of a cluster without regions its first region. This needs no commit, moves no data, and cannot be
 * undone. KV_REFUSED: the cluster has another region.
 */
enum kv_status kv_region_name(struct kv_client *client, const char *name, unsigned timeout_ms,
			      struct kv_error *err);

/**
 * Stages the number of replicas in the region NAME. The present number cancels a staged one. KV_REFUSED: the region
 * has fewer nodes than that, staged ones included, or all regions together would have none or more than 7.
 */
enum kv_status kv_region_set_replicas(struct kv_client *client, const char *name, uint32_t replicas,
				      unsigned timeout_ms, struct kv_error *err);

/**
 * Stages the removal of the region NAME: of its replicas, and of its nodes as by kv_node_remove. KV_REFUSED: no
 * other region has replicas. With GONE, also if one of its nodes is up, or if the others are not a majority.
 */
enum kv_status kv_region_remove(struct kv_client *client, const char *name, bool gone, unsigned timeout_ms,
				struct kv_error *err);

/* ---- Plans --------------------------------------------------------------------------------------------------- */

struct kv_plan_node {
	uint16_t node;          /* index in kv_nodes */
	uint32_t before, after; /* partitions that it holds */
	uint32_t moves_in, moves_out;
	uint64_t bytes_in, bytes_out;
};

struct kv_plan {
	uint64_t epoch;            /* epoch of the cluster map that the plan is based on */
	bool staged;               /* true: describes the staged changes; false: the running change */
	uint32_t moves;            /* partitions whose replica set changes */
	uint64_t bytes;            /* bytes to copy */
	uint64_t duration_ms;      /* estimate for an idle cluster; 0: unknown */
	uint64_t duration_busy_ms; /* estimate if client load throttles copying to its minimum; 0: unknown */
	uint32_t survives;         /* node failures tolerated throughout, losing no acknowledged strong write */
	const char *message;       /* warnings; may be empty */
	size_t node_count;
	const struct kv_plan_node *nodes;
};

/**
 * Describes the staged or running change. Free *ret_plan with kv_plan_free. KV_REFUSED: the change is impossible.
 */
enum kv_status kv_plan_get(struct kv_client *client, unsigned timeout_ms, struct kv_plan **ret_plan,
			   struct kv_error *err);
void kv_plan_free(struct kv_plan *plan);

/**
 * Describes what kv_node_drain would do, together with the running change, and changes nothing. Free *ret_plan with
 * kv_plan_free. KV_REFUSED: as for kv_node_drain.
 */
enum kv_status kv_plan_drain(struct kv_client *client, uint16_t node, unsigned timeout_ms,
			     struct kv_plan **ret_plan, struct kv_error *err);

/* ---- Partition moves ----------------------------------------------------------------------------------------- */

enum kv_move_stage {
	KV_MOVE_WAITING = 0, /* no progress reported yet */
	KV_MOVE_OPENING = 1,
	KV_MOVE_COPYING = 2,
	KV_MOVE_CHECKING = 3,
	KV_MOVE_DONE = 4,
};

/** The move of a partition to one new replica. */
struct kv_move {
	uint16_t partition;
	uint16_t node;   /* the new replica; index in kv_nodes */
	uint16_t source; /* the node that it copies from, or KV_NODE_NONE */
	enum kv_move_stage stage;
	uint64_t keys, bytes; /* estimated totals to copy */
	uint64_t keys_done, bytes_done, bytes_per_sec;
	uint32_t retries;
	uint64_t age_ms; /* age of this report, or of the move if there is no report yet */
	uint32_t old_count, new_count;
	uint16_t old_nodes[7], new_nodes[7];
	const char *message; /* last error; may be empty */
};

struct kv_moves {
	uint64_t epoch;   /* cluster map epoch */
	uint32_t waiting; /* partitions whose move has not started */
	bool paused;
	size_t count;
	const struct kv_move *moves;
};

/** Lists the partition moves in progress. Free *ret_moves with kv_moves_free. */
enum kv_status kv_moves_get(struct kv_client *client, const char *target, unsigned timeout_ms,
			    struct kv_moves **ret_moves, struct kv_error *err);
void kv_moves_free(struct kv_moves *moves);

/* ---- Anti-entropy repair ------------------------------------------------------------------------------------- */

#define KV_AGE_NEVER UINT64_MAX

/** The repair state of one partition with one other replica. */
struct kv_repair_pair {
	uint16_t partition;
	uint16_t peer;         /* index in kv_nodes */
	uint64_t equal_age_ms; /* time since both were equal; KV_AGE_NEVER: not since startup */
};

/** The repair state of one shard of a node. */
struct kv_repair {
	uint32_t core, cores; /* this shard's index, and the number of shards */
	uint32_t partitions;
	uint32_t building;                       /* partitions whose Merkle tree is not ready */
	uint64_t oldest_ms;                      /* the greatest equal_age_ms of all pairs, or KV_AGE_NEVER */
	uint64_t exchanges, differing, repaired; /* since startup: comparisons, differing keys, records sent */
	uint64_t scrubbed, corrupt;              /* records checked, and those found damaged */
	uint64_t tombstones;                     /* deletion markers that are still stored */
	uint64_t purge_age_ms;                   /* longest time since any partition was purged, or KV_AGE_NEVER */
	uint32_t purge_blocked;                  /* partitions with old tombstones that cannot be purged */
	uint16_t purge_blocked_by;               /* a node that they are waiting for, or KV_NODE_NONE */
	size_t pair_count;                       /* at most 64; never-equal pairs first, then the oldest */
	const struct kv_repair_pair *pairs;
};

enum kv_repair_what {
	KV_REPAIR_ASK = 0,   /* only report */
	KV_REPAIR_RUN = 1,   /* also start comparing all partitions with the other replicas */
	KV_REPAIR_SCRUB = 3, /* also start reading and checking every record */
};

/**
 * Reports on shard CORE of the node TARGET. Start with 0; the result's `cores` is the number of shards. Free
 * *ret_repair with kv_repair_free.
 */
enum kv_status kv_repair_get(struct kv_client *client, const char *target, uint32_t core, enum kv_repair_what what,
			     unsigned timeout_ms, struct kv_repair **ret_repair, struct kv_error *err);
void kv_repair_free(struct kv_repair *repair);

/**
 * Records in a node's audit log that the caller has rebuilt the damaged collection KEY. It needs the role monitor.
 */
enum kv_status kv_repair_record(struct kv_client *client, uint32_t bucket, struct kv_slice key, unsigned timeout_ms,
				struct kv_error *err);

/* ---- One key on one node ----------------------------------------------------------------------------------------- */

/** What a node's disk holds for a key. */
enum kv_on_disk {
	KV_ON_DISK_NOTHING = 1,
	KV_ON_DISK_RECORD = 2,
	KV_ON_DISK_DAMAGED = 3,    /* a record that does not match its checksum */
	KV_ON_DISK_UNREADABLE = 4, /* the storage engine cannot read its block */
};

/**
 * A pending hint for the node TARGET, about the key or its whole partition. A hint for the reporting node itself is a
 * write with KV_ACKS_ANY that it holds.
 */
struct kv_explained_hint {
	uint16_t target;           /* index in kv_nodes */
	bool key;                  /* a hint for this key: the target lacked VERSION at CREATED_MS */
	bool partition;            /* the target may lack any key of the partition */
	struct kv_version version; /* {0, 0}: the current version */
	uint64_t created_ms;       /* on the cluster's clock */
};

#define KV_EXPLAINED_HINTS_MAX 16

/** A node's state for one key. A version of {0, 0} means none. */
struct kv_explanation {
	uint16_t partition, leaf;
	uint64_t epoch, config_epoch; /* epochs of its cluster map and of the partition's replica set */
	uint64_t clock_ms;            /* its reading of the cluster's clock */
	bool is_replica, is_to_be;    /* in its map: a replica now; a replica after the current move */
	bool serves;                  /* it is serving as a replica */
	enum kv_move_stage stage;     /* progress of its move into the partition; 0: an original replica */
	enum kv_on_disk disk;
	uint32_t stored_size;      /* bytes on disk */
	bool in_memory;            /* the fields below come from memory; the disk has or will get them */
	bool writing;              /* a write to the key is not durable yet */
	struct kv_version copy;    /* this copy's version; {0, 0}: none or unknown */
	struct kv_version version; /* the value's version, as clients see it */
	bool weak;                 /* stored under a newer Paxos promise, so it counts for no quorum */
	bool tombstone, strong;    /* a deletion; written by a strong request */
	bool is_stuck;             /* locked by a transaction whose outcome no quorum can tell */
	uint64_t value_hash;       /* XXH3 */
	uint32_t value_size;
	uint64_t expires_ms; /* expiry time; 0: never */
	uint64_t fence;
	uint32_t lineage;             /* number of ancestors listed in the record */
	uint32_t memories;            /* number of overwritten copies that the node remembers */
	struct kv_version promised;   /* the highest Paxos ballot promised for the key */
	struct kv_version promise;    /* the partition promises and accepts no lower ballot */
	struct kv_version memory;     /* copies up to this version may have been forgotten */
	struct kv_version seal, drop; /* up to seal, writes are rejected; up to drop, tombstones may be purged */
	bool tree_here, tree_ready;   /* the partition's Merkle tree exists; it is ready for comparison */
	bool tree_saved;              /* the tree is on disk, so a restart need not rebuild it */
	bool more_hints;              /* there are more hints than listed */
	uint32_t hint_count;
	struct kv_explained_hint hints[KV_EXPLAINED_HINTS_MAX];
	uint32_t pair_count; /* pairs: when it last matched each other replica */
	struct kv_repair_pair pairs[KV_ROW_MAX];
};

/**
 * Reports the state of KEY on TARGET, without changing it. KV_NOT_READY: the node has just started.
 */
enum kv_status kv_explain(struct kv_client *client, const char *target, uint32_t bucket, struct kv_slice key,
			  unsigned timeout_ms, struct kv_explanation *ret_explanation, struct kv_error *err);

/* ---- Settings ---------------------------------------------------------------------------------------------------- */

enum kv_setting_scope {
	KV_SETTING_STATIC = 1,  /* changing it needs a restart */
	KV_SETTING_LIVE = 2,    /* can change while the node runs */
	KV_SETTING_FORMED = 3,  /* fixed when the cluster was formed */
	KV_SETTING_CLUSTER = 4, /* can change while the cluster runs; applies to all nodes */
};

enum kv_setting_source {
	KV_SETTING_DEFAULT = 1,
	KV_SETTING_FILE = 2,
	KV_SETTING_ENVIRONMENT = 3,
	KV_SETTING_SET = 4, /* kv_setting_set; lasts until the node restarts or reloads its file */
	KV_SETTING_MAP = 5, /* the cluster map */
};

/** One setting, in the syntax of the configuration file. `fallback` is its default. */
struct kv_setting {
	const char *name; /* "limits.memory" */
	const char *value, *fallback;
	const char *waits; /* a value in the file that needs a restart to apply, or NULL */
	enum kv_setting_scope scope;
	enum kv_setting_source source;
};

struct kv_settings {
	const char *file; /* the node's configuration file; empty: none */
	size_t count;
	const struct kv_setting *settings;
};

/** Lists the settings of TARGET. Free *ret_settings with kv_settings_free. */
enum kv_status kv_settings_get(struct kv_client *client, const char *target, unsigned timeout_ms,
			       struct kv_settings **ret_settings, struct kv_error *err);
void kv_settings_free(struct kv_settings *settings);

/**
 * Changes a setting. A live setting changes on TARGET until it restarts or reloads its file. A cluster setting can
 * be sent to any node and is stored permanently. KV_INVALID: the message says what is allowed.
 */
enum kv_status kv_setting_set(struct kv_client *client, const char *target, const char *name, const char *value,
			      unsigned timeout_ms, struct kv_error *err);

/** The setting clock.offset, from the cluster map. Unlike kv_settings_get, it needs no role. */
enum kv_status kv_clock_offset(struct kv_client *client, unsigned timeout_ms, uint64_t *ret_offset_ms,
			       struct kv_error *err);

/* ---- Hot keys ------------------------------------------------------------------------------------------------ */

/** The counts are lower bounds. Together they are at most ERROR too low. */
struct kv_hot_key {
	uint32_t bucket;
	struct kv_slice key;
	uint64_t reads, writes, error;
};

struct kv_hot_keys {
	uint64_t window_ms; /* the period that the counts cover */
	uint64_t total;     /* requests for all keys */
	size_t count;       /* the most requested key comes first */
	const struct kv_hot_key *keys;
};

/** Lists the keys that clients request most often from TARGET. Free *ret_keys with kv_hot_keys_free. */
enum kv_status kv_hot_keys_get(struct kv_client *client, const char *target, unsigned timeout_ms,
			       struct kv_hot_keys **ret_keys, struct kv_error *err);
void kv_hot_keys_free(struct kv_hot_keys *keys);

/* ---- Backups ------------------------------------------------------------------------------------------------------ */

/** A backup operation. */
enum kv_backup_work {
	KV_BACKUP_LIST = 1,
	KV_BACKUP_CREATE = 2,
	KV_BACKUP_VERIFY = 3, /* reads all files and checks their hashes */
	KV_BACKUP_REMOVE = 4,
	/* With KV_BACKUP_CREATE, a backup of several nodes may hold half a transaction. These steps replace it. Finish
	 * each on all nodes before you begin the next, and leave out a node once a step has failed on it. */
	KV_BACKUP_FLUSH = 5,      /* optional; shortens the hold. It runs in the background. */
	KV_BACKUP_HOLD = 6,       /* pauses transactions for at most KV_BACKUP_HOLD_MS */
	KV_BACKUP_CHECKPOINT = 7, /* starts KV_BACKUP_CREATE; the step is finished when work_size is above 0 */
	KV_BACKUP_RELEASE = 8,    /* resumes transactions; the node completes its part in the background */
	KV_BACKUP_ABANDON = 9,    /* instead, for a node that was left out: resumes them and discards its part */
};

#define KV_BACKUP_HOLD_MS 10000

/** A backup on one node. */
struct kv_backup_entry {
	const char *name;
	enum kv_status status; /* KV_OK, or why its details are unavailable */
	uint64_t began_ms;     /* start time, the same on all nodes */
	uint64_t size, map_epoch;
	uint32_t files;
};

struct kv_backups {
	enum kv_backup_work work; /* the latest CREATE, VERIFY or FLUSH, running or not; 0: none since startup */
	const char *work_name;    /* the backup that it applies to */
	bool working;
	uint64_t work_size, work_size_done; /* in bytes, where known */
	enum kv_status work_status;         /* its result */
	const char *work_message;
	size_t count; /* the newest entry comes first */
	const struct kv_backup_entry *entries;
};

/**
 * Runs WORK on the backup NAME (NULL for listing) on TARGET, and returns that node's backups. Free *ret_backups
 * with kv_backups_free. Creating and verifying continue in the background; poll with KV_BACKUP_LIST until they
 * finish. To create a backup, pass the same start time BEGAN_MS to every node.
 *
 * KV_REFUSED: the name is taken, or another operation is running. KV_NOT_FOUND: the backup does not exist.
 */
enum kv_status kv_backup(struct kv_client *client, const char *target, enum kv_backup_work work, const char *name,
			 uint64_t began_ms, unsigned timeout_ms, struct kv_backups **ret_backups,
			 struct kv_error *err);
void kv_backups_free(struct kv_backups *backups);

/* ---- Stored traces ------------------------------------------------------------------------------------------- */

struct kv_kept_trace {
	uint64_t arrived_us; /* when the request arrived, on the node's clock */
	bool slow;           /* it took trace.slow or longer */
	bool replica;        /* served for a coordinator (possibly itself); ignore level, rounds and status */
	const struct kv_timeline *timeline; /* client_us is 0 */
};

struct kv_traces {
	size_t count; /* newest first */
	const struct kv_kept_trace *traces;
};

/**
 * Returns the traces that TARGET keeps in memory, of sampled, failed and slow requests. With a TRACE_ID (32 hex
 * digits), returns that trace in full. With NULL, returns the newest traces with only their first span. An empty
 * result is not an error. Free *ret_traces with kv_traces_free. KV_INVALID: TRACE_ID is malformed.
 */
enum kv_status kv_traces_get(struct kv_client *client, const char *target, const char *trace_id,
			     unsigned timeout_ms, struct kv_traces **ret_traces, struct kv_error *err);
void kv_traces_free(struct kv_traces *traces);

/* ---- Clients ------------------------------------------------------------------------------------------------- */

/** A client's connection to a node. Texts are printable ASCII without spaces, and "" if absent. Fields may be added. */
struct kv_connection {
	uint64_t id;         /* unique until the node restarts */
	const char *port;    /* "native" or "redis" */
	const char *address; /* the client's host:port */
	const char *name;    /* the library's setting "name", or CLIENT SETNAME */
	const char *user;
	const char *command; /* the last one */
	uint64_t age_ms;
	uint64_t idle_ms;  /* up to 2 s too low */
	uint64_t requests; /* since it connected */
	uint64_t rate;     /* requests per second, over a recent 2 s */
};

struct kv_connections {
	size_t count;
	const struct kv_connection *const *connections; /* in no particular order */
};

/** A connection must match every field that is not 0, NULL or empty. */
struct kv_connection_filter {
	uint32_t size; /* sizeof(struct kv_connection_filter) */
	uint64_t id;
	const char *address; /* host:port, or a host */
	const char *name, *user;
};

/**
 * Lists the connections to both client ports of TARGET that match FILTER, which may be NULL. It needs the role monitor. Free
 * *ret_connections with kv_connections_free. KV_INVALID: TARGET is NULL.
 */
enum kv_status kv_connections_get(struct kv_client *client, const char *target,
				  const struct kv_connection_filter *filter, unsigned timeout_ms,
				  struct kv_connections **ret_connections, struct kv_error *err);
void kv_connections_free(struct kv_connections *connections);

/**
 * Closes those connections, except the one that carries this request, and returns their number. Their requests in flight may
 * still take effect. It needs the role admin. KV_INVALID also if FILTER is empty.
 */
enum kv_status kv_connections_kill(struct kv_client *client, const char *target,
				   const struct kv_connection_filter *filter, unsigned timeout_ms,
				   uint64_t *ret_count, struct kv_error *err);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif

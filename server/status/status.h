/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The status model: one struct that says how this node is and how it sees its cluster. The answer to STATUS, the metrics,
 * the JSON and the page are renderings of it and know nothing else.
 *
 * It is put together from what shards publish (at most SHARD_PUBLISH_US old; moves and repair SHARD_ASK_US) and from what the server
 * counts. Whoever collects it owns it; any thread.
 */
#ifndef KV_SERVER_STATUS_H
#define KV_SERVER_STATUS_H

#include "base/arena.h"
#include "health/cluster_health.h"
#include "server/shard/server_state.h"
#include "server/shard/shard.h"

enum { STATUS_PEER_UP = 1, STATUS_PEER_SUSPECT, STATUS_PEER_DOWN, STATUS_PEER_MYSELF }; /* of status_peer.state */

#define STATUS_PAIRS_MAX 16u /* pairs of replicas that are named because they were compared longest ago */

#define STATUS_SLOW_MAX 20u /* slow operations that are named */

/** Numbers around the cores, each with the name it has in STATUS. */
#define STATUS_SERVER_NUMBERS(X)                                                                                   \
	SERVER_COUNTERS(X)                                                                                         \
	X(buffer_bytes) /* gauge */                                                                                \
	X(buffer_bytes_max)                                                                                        \
	X(memory_waiting)                                                                                          \
	X(memory_bound_bytes)                                                                                      \
	X(machine_memory_bytes)                                                                                    \
	X(connections_max)                                                                                         \
	X(connections_wanted)                                                                                      \
	X(open_files_max)                                                                                          \
	X(script_program_missing) /* 0 or 1: the Redis port is on, and cannot run scripts */                       \
	X(config_refused)         /* 0 or 1: the file is no good, and all stays as it was */                       \
	X(settings_ignored)       /* health/first_start.h */                                                       \
	X(insecure)               /* 0 or 1 */                                                                     \
	X(starting)               /* 0 or 1: it does not count in its quorums yet */                               \
	X(writes_stalled)         /* 0 or 1: one commit has taken STATUS_STALLED_US so far */                      \
	X(disk_stalled)           /* 0 or 1 */                                                                     \
	X(encrypted_at_rest)      /* 0 or 1 */                                                                     \
	X(encrypted)              /* 0 or 1: it has TLS */                                                         \
	X(certificate_left_s)     /* until it ends; 0 without one */                                               \
	X(certificate_lifetime_s)                                                                                  \
	X(certificate_ending) /* of those in their last fifth, the first to end: 1 ours, more a CA; 0: none */     \
	X(certificate_ending_left_s)                                                                               \
	X(client_certificate_id) /* of the client whose certificate ends first; 0: none has one */                 \
	X(client_certificate_left_s)                                                                               \
	X(client_overdue_id) /* the same for a certificate whose renewal is overdue */                             \
	X(client_overdue_left_s)                                                                                   \
	X(client_password_id) /* the same for a replaced password */                                               \
	X(client_password_left_s)                                                                                  \
	X(crash_streak)     /* server/sys/crash_streak.h */                                                        \
	X(restart_obstacle) /* health/restart.h */                                                                 \
	X(foreign_cluster)  /* 0 or 1: it has met a node of another cluster within STATUS_FOREIGN_US */            \
	X(tcp_slow_start)   /* 0 or 1: its links between machines restart the slow start after a pause */          \
	X(log_lines_dropped)                                                                                       \
	X(wall_clock_ms)                                                                                           \
	X(held_age_ms)       /* gauge: no held write is older */                                                   \
	X(held_lead_ms)      /* gauge: the clock was so far ahead when some were made */                           \
	X(clock_wait_ms)     /* gauge: until a clock that went back has caught up */                               \
	X(clock_offset_ms)   /* gauge: clock.offset */                                                             \
	X(keys)              /* gauge: stored here, without tombstones; too low while trees_building > 0 */        \
	X(data_bytes)        /* gauge: uncompressed size of keys and records; likewise */                          \
	X(largest_partition) /* gauge: the number of the partition with the most data_bytes */                     \
	X(largest_partition_records) /* gauge: including tombstones */                                             \
	X(largest_partition_bytes)   /* gauge */                                                                   \
	X(disk_size_bytes)           /* gauge; 0: not known */                                                     \
	X(disk_free_bytes)           /* gauge */                                                                   \
	X(disk_move_reserve_bytes)   /* gauge: what moves leave free */                                            \
	X(disk_live_bytes)           /* gauge: what data_bytes and their index take on the disk */                 \
	X(disk_garbage_bytes)        /* gauge: what a compaction would free */                                     \
	X(disk_reserve_bytes)        /* gauge: what writes leave free */                                           \
	X(disk_backup_bytes)         /* gauge: what only local backups hold */                                     \
	X(disk_shared_bytes)         /* gauge: what they share with the store */                                   \
	X(disk_missing_bytes)        /* gauge: what a compaction lacks */                                          \
	X(commit_groups)                                                                                           \
	X(commit_split_groups)                                                                                     \
	X(commit_writes)                                                                                           \
	X(commit_records)                                                                                          \
	X(commit_bytes)                                                                                            \
	X(commit_busy_us)                                                                                          \
	X(commit_group_us_max)                                                                                     \
	X(commit_records_per_sync_milli)                                                                           \
	X(store_batches)                                                                                           \
	X(store_syncs)                                                                                             \
	X(store_ops)                                                                                               \
	X(store_reads)                                                                                             \
	X(store_reads_again)                                                                                       \
	X(store_bytes_live)  /* gauge */                                                                           \
	X(block_cache_bytes) /* gauge, as are the next three */                                                    \
	X(block_cache_bytes_max)                                                                                   \
	X(block_cache_pinned_bytes)                                                                                \
	X(background_wait_us)                                                                                      \
	X(background_read_us)                                                                                      \
	X(compaction_backlog_bytes) /* gauge */                                                                    \
	X(store_write_delay_us)                                                                                    \
	X(store_write_slowed) /* 0 or 1: within STATUS_SLOWED_US */                                                \
	X(store_write_stopped)

struct status_numbers {
#define STATUS_FIELD_(name) uint64_t name;
	STATUS_SERVER_NUMBERS(STATUS_FIELD_)
#undef STATUS_FIELD_
};

struct status {
	/* Identity and uptime. */
	struct uuid cluster, node;
	node_id index; /* NODE_NONE: in no cluster */
	uint64_t incarnation, map_epoch, uptime_us, shards;
	/* Borrowed from the server; the addresses are those that others connect to. */
	struct slice version, name, zone, client_address, http_address;

	/* Readiness. */
	bool joined;
	bool ready;           /* every core can issue versions */
	bool draining;        /* the node is shutting down */
	bool map_old;         /* a peer has had a newer map for longer than STATUS_MAP_LAG_US */
	const char *stranded; /* why strong requests need another node, in static storage; or NULL */

	/* Counters. */
	struct core_stats core; /* summed over the shards; for each peer, the worst state that a shard sees */
	struct status_numbers numbers;
	uint64_t redis_errors[REDIS_ERROR_CODES];
	struct capacity capacities[CAPACITY_COUNT];
	uint64_t disk_free_pct; /* 0: not known */

	/* Measured since the start, by status_collect only. */
	struct hist took_us[OPSTATS_OP_COUNT][OPSTATS_LEVEL_COUNT];
	uint64_t results[OPSTATS_OP_COUNT][OPSTATS_LEVEL_COUNT][OPSTATS_STATUS_COUNT];
	struct hist queue_us[OPSTATS_QUEUE_COUNT], loop_lag_us, sync_us;

	/* The cluster as this node knows it, by status_collect only. They live in its arena. */
	const struct map_desc *map; /* NULL before the first */
	struct msg_move_list moves; /* as in the reply to MOVE_LIST */
	struct msg_repair repair;   /* summed over the shards, without its pairs */
	/* The replicas that were found equal longest ago, oldest first. */
	struct repair_pair pairs[STATUS_PAIRS_MAX];
	uint32_t pair_count;
	struct node_health nodes[NODES_MAX]; /* by node index: the facts from which `health` is derived */
	struct cluster_health health;
	const struct shard_quota *quotas;
	size_t quota_count;

	/* Where the nodes' pages are, by index: host:port as others reach them; empty: not known. By status_collect only. */
	struct slice pages[NODES_MAX];

	/* Slow requests, newest first, by status_collect only. */
	uint32_t slow_count;
	struct slow_op slow[STATUS_SLOW_MAX];
};

#define STATUS_SLOWED_US  (30 * USEC_PER_SEC) /* spans the gaps that follow each compaction */
#define STATUS_STALLED_US (2 * USEC_PER_SEC)  /* writes with the default timeout have failed by then */
#define STATUS_FOREIGN_US (60 * USEC_PER_SEC) /* a refused node tries again much sooner */
#define STATUS_MAP_LAG_US (5 * USEC_PER_SEC)

/** Fills who, fitness and what is counted; RET's other members are not touched. */
void status_collect_counts(struct server *server, struct status *ret);

/**
 * Fills all of RET. ARENA is reset first and has no cap worth naming: what it takes is bounded by the map's own limits.
 * Large (half a megabyte): keep one.
 */
void status_collect(struct server *server, struct arena *arena, struct status *ret);

/** Judges health from the rest of S, into which it points afterwards. Part of status_collect. */
void status_judge(struct status *s);

/** True if a load balancer may send clients here; else WHY (static storage) says what is missing. */
bool status_is_fit(const struct status *s, const char **ret_why);

/** The node with that index in the map, or NULL. */
const struct map_node *status_node(const struct status *s, node_id index);

bool status_has_regions(const struct status *s);

/** The number of partitions of which NODE is a replica. */
uint32_t status_partitions_held(const struct map_desc *map, node_id node);

/** "up", "suspect", "down", "myself"; "unknown" for other numbers. Static storage. */
const char *status_peer_state_name(uint32_t state);

#endif

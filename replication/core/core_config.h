/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a core is configured with and what it counts. Both are plain values, shared by the subsystems and by whoever
 * runs the core.
 */
#ifndef KV_REPLICATION_CORE_CORE_CONFIG_H
#define KV_REPLICATION_CORE_CORE_CONFIG_H

#include "replication/core/core_limits.h"
#include "replication/core/step.h"
#include "replication/model/replica_took.h"

/** What a node without a map knows of the cluster that is to be formed. */
struct initial_cluster {
	uint32_t count;                     /* 0: only an operator forms it (cluster/founding.h) */
	struct slice nodes[JOIN_SEEDS_MAX]; /* peer addresses, in the same order on all nodes */
	struct slice name;                  /* these three as in struct msg_cluster_init */
	uint32_t partitions, replicas;
	uint32_t region_count; /* as in struct msg_cluster_init */
	struct map_region regions[REGIONS_MAX];
	bool barred;                    /* this is not its first installation */
	struct slice admin, admin_hash; /* its first user, whoever forms it; an empty hash: users are disabled */
};

/** What a core wants memory for (room.h). */
enum core_use {
	USE_CLIENT,    /* the values of a client's request */
	USE_UPDATE,    /* the stored value that one of them changes and does not return */
	USE_OPERATION, /* the values of a request that a node has sent, for its client or its transaction */
	USE_LOCK_WAIT, /* a write's value, while it waits for a lock whose holder may need USE_OPERATION */
	USE_PAGES,     /* all that one command holds of collections */
	USE_STORE,     /* a value for the disk */
	USE_POLL,      /* a watch or a wait, which stays as long as its client likes */
	USE_HISTORY,   /* what replicas remember of recent writes */
};

/** What a core is told once. Slices and the map are copied. */
struct core_config {
	uint64_t seed;  /* of the core's own random numbers */
	uint32_t shard; /* this core, below shard_count */
	uint32_t shard_count;
	struct uuid node;     /* durable identity */
	uint64_t incarnation; /* starts of this node, this one included: 1 or more */
	uint64_t boot_nonce;  /* random at each start */
	struct slice name, peer_address, client_address, region, zone; /* offered when a cluster is formed */
	uint32_t weight;
	bool keeps_spare;          /* sees to it that the cluster has a spare bucket (catalog/catalog_spare.h) */
	struct slice redis_bucket; /* name of Redis database 0, which accepts ACKS_ANY whatever its policy */
	uint64_t features;         /* what it can do, as a map's node has it */
	struct slice
		join_token; /* a node without a map asks SEEDS to be admitted with it; empty: it waits to be added */
	uint32_t seed_count;                /* at most JOIN_SEEDS_MAX */
	struct slice seeds[JOIN_SEEDS_MAX]; /* peer addresses of nodes of the cluster */
	struct initial_cluster initial;
	bool join_automatic;        /* asks to be admitted without a token, and admits nodes that do */
	hlc_t hlc_limit;            /* greatest limit any core of this node ever made durable; 0 on first start */
	const struct map_desc *map; /* durable map, or NULL before the node is part of a cluster */
	uint32_t value_size_max; /* 0 = VALUE_SIZE_DEFAULT_MAX. This and gc_grace_ms: until a map says otherwise */
	uint32_t new_value_size_max; /* of a cluster that this node forms; 0 = value_size_max */
	uint32_t ops_max;            /* client operations in flight; 0 = OPS_MAX */
	uint32_t slots_max;          /* keys with volatile state; 0 = SLOTS_MAX */
	size_t record_cache_bytes;   /* for records that stay in memory after use; 0: none do */
	uint32_t page_size;          /* of large collections; 0: none is converted, and no tree is swept */
	uint32_t collection_room;    /* bytes of a collection that is yet to get pages; 0 = coll_flush_room */
	uint64_t hints_max;          /* pending hints a target; 0 = HINT_KEYS_MAX */
	uint64_t transfer_rate;      /* of the node, for hints and moves; 0 = TRANSFER_RATE_DEFAULT */
	usec_t replica_timeout_us;   /* 0 = REPLICA_TIMEOUT_US */
	usec_t tick_us;              /* at least that often an EV_TICK; 0 = TICK_US */
	uint32_t checked_max;        /* keys whose own copy is known to be the newest; 0 = STALENESS_KEYS_MAX */
	usec_t move_stuck_us;        /* a move that gets no further for so long is given up; 0 = MOVE_STUCK_US */
	usec_t exchange_interval_us; /* between two comparisons with a node; 0 = EXCHANGE_INTERVAL_US */
	usec_t exchange_settle_us;   /* 0 = EXCHANGE_SETTLE_US */
	uint32_t gc_grace_ms;        /* least age of what is collected; 0 = GC_GRACE_MS */
	usec_t slow_us;              /* operations that take so long are told of; 0 = TRACE_SLOW_US */
	usec_t gc_interval_us; /* between two looks at a partition's tombstones; 0 = GC_INTERVAL_US or a quarter of it, if less */
	uint64_t feed_age_ms;   /* simulations only: replaces the time of every bucket's retention; 0 = no */
	usec_t sweep_round_us;  /* simulations only: 0 = SWEEPER_ROUND_US */
	uint64_t buggify_seed;  /* simulations only: unlikely paths are taken now and then; 0 = never */
	uint64_t restless;      /* simulations only: partitions below 64, by bit, whose rows change without need */
	uint32_t fresh_indexes; /* simulations only: node indexes are reused from so many on; 0: NODES_MAX */

	/* True if the core may hold SIZE bytes for USE. It may look at node_core_memory. NULL: always. */
	bool (*has_room)(void *host, enum core_use use, size_t size);
	void *host;

	bool one_read;                      /* makes and takes offers (replica/offer.h) */
	struct digest_secret digest_secret; /* for that: random at each start, and the same for all cores */
};

/** Counters since start and gauges of now. One table, so that names in status, metrics and docs agree. */
#define CORE_COUNTERS(X)                                                                                           \
	X(ops_started)    /* client operations coordinated here */                                                 \
	X(ops_strong)     /* of them strong */                                                                     \
	X(ops_limit)      /* gauge: how many may be under way */                                                   \
	X(ops_in_flight)  /* gauge */                                                                              \
	X(ops_overloaded) /* refused: too many in flight */                                                        \
	X(ops_unavailable)                                                                                         \
	X(ops_deadline)                                                                                            \
	X(ops_in_doubt)                                                                                            \
	X(ops_forwarded)    /* sent on to a replica */                                                             \
	X(ballots)          /* prepare rounds */                                                                   \
	X(ballot_retries)   /* of them after a rejected one */                                                     \
	X(ballots_ahead)    /* accepts by a ballot that was promised ahead, without a prepare */                   \
	X(ballots_queued)   /* strong writes that waited for their turn on a key */                                \
	X(ballots_combined) /* of them: joined the ballot of another write */                                      \
	X(txn_started)      /* transactions coordinated here */                                                    \
	X(txn_in_flight)    /* gauge */                                                                            \
	X(txn_committed)    /* of them that wrote */                                                               \
	X(txn_writes_lost)  /* committed, and not applied: see struct lost_write */                                \
	X(txn_given_up)     /* ended without a decision */                                                         \
	X(txn_restarts)     /* attempts that were aborted */                                                       \
	X(txn_grouped)      /* transactions that shared their locks and their decision with others */              \
	X(txn_helped)       /* locks and records that this core set out to end for their coordinator */            \
	X(txn_lock_queues)  /* gauge: those that it knows of */                                                    \
	X(txn_locks_stuck)  /* gauge: keys that are locked by a transaction whose record has no quorum */          \
	X(direct_puts)      /* accepts of strong puts and deletes without a ballot */                              \
	X(direct_failed)    /* of them that went on by ballots */                                                  \
	X(copies)           /* strong reads that wrote back */                                                     \
	X(identity_rounds)  /* strong reads that needed a ballot */                                                \
	X(read_hedges) /* quorum reads that asked more replicas than a majority, which had not answered in time */ \
	X(read_repairs)      /* pushes to replicas that a read found stale */                                      \
	X(reads_of_majority) /* gets and pages that clients asked for with replies=majority */                     \
	X(reads_of_region)   /* the same with replies=local */                                                     \
	X(reads_of_all)      /* the same with replies=all */                                                       \
	X(replica_requests)  /* served as a replica */                                                             \
	X(replica_rejects)                                                                                         \
	X(replica_expired) /* dropped: the deadline had passed */                                                  \
	X(replica_clock_refused)                                                                                   \
	X(replica_epoch_refused)                                                                                   \
	X(disk_reads)                                                                                              \
	X(disk_writes)            /* batches handed out */                                                         \
	X(slots)                  /* gauge: keys with volatile state */                                            \
	X(slots_evicted)          /* dropped early by raising a floor */                                           \
	X(records_cached)         /* gauge: keys whose record stays in memory */                                   \
	X(record_cache_bytes)     /* gauge: memory they take */                                                    \
	X(record_cache_bytes_max) /* gauge: how much they may */                                                   \
	X(record_cache_hits)      /* requests that found their record there */                                     \
	X(offers_taken)           /* disk reads that the coordinator's record has replaced */                      \
	X(offers_missed)          /* requests that waited for the disk in spite of an offer */                     \
	X(offers_wrong)           /* offers with an equal digest that the disk contradicted */                     \
	X(digests_ready)          /* gauge: partitions that have digests */                                        \
	X(hints_written)                                                                                           \
	X(hints_pending) /* gauge, all targets */                                                                  \
	X(hints_replayed)                                                                                          \
	X(hints_dropped) /* of nodes that are no members any more, or handed on */                                 \
	X(hints_expired)                                                                                           \
	X(hints_overflowed) /* keys not hinted; their partition is marked dirty */                                 \
	X(partitions_dirty) /* gauge, all targets */                                                               \
	X(rescues)          /* eventual writes saved from the record of a strong operation */                      \
	X(rescues_pending)  /* gauge: those that are not finished */                                               \
	X(held_writes)      /* gauge: writes with acks=any that wait here */                                       \
	X(held_bytes)       /* gauge: of their rows */                                                             \
	X(held_taken)       /* acknowledged as held */                                                             \
	X(held_landed)      /* handed over */                                                                      \
	X(held_dropped)     /* too old to be handed over */                                                        \
	X(held_losers)      /* gauge: losers that wait for an operator */                                          \
	X(held_conflicts)   /* yielded to a write that they had not seen */                                        \
	X(ledger_entries)   /* gauge: lost values that are kept */                                                 \
	X(ledger_added)     /* the sum of the next four */                                                         \
	X(ledger_base_changed)                                                                                     \
	X(ledger_late)                                                                                             \
	X(ledger_overwritten)                                                                                      \
	X(ledger_strong)                                                                                           \
	X(ledger_dropped) /* before their end: too many or too large */                                            \
	X(ledger_expired)                                                                                          \
	X(trees_building)  /* gauge: partitions whose hash tree is not ready */                                    \
	X(index_building)  /* gauge: partitions that the builds of both indexes have yet to read */                \
	X(due_building)    /* gauge: those of them that are for the due index */                                   \
	X(index_built)     /* rows that the build of the key index has written */                                  \
	X(index_unlisted)  /* rows removed after a stable deletion */                                              \
	X(index_rows_read) /* for ordered scans */                                                                 \
	X(range_pages)     /* of ordered scans coordinated here */                                                 \
	X(range_gets)      /* keys that those had to settle by a get */                                            \
	X(records_corrupt) /* stored records that do not match their checksum */                                   \
	X(probes)          /* times that others were asked about a silent node */                                  \
	X(comparisons)     /* with another node, of all that both hold */                                          \
	X(roots_sent)      /* of trees, to be compared */                                                          \
	X(exchanges)       /* begun */                                                                             \
	X(moves_in)        /* gauge: partitions being taken over */                                                \
	X(moves_opened)    /* a majority of the old members has answered */                                        \
	X(moves_done)      /* all is here */                                                                       \
	X(move_bytes_in)   /* pages */                                                                             \
	X(move_bytes_left) /* gauge: of moves under way, to be copied here still */                                \
	X(move_bytes_out)                                                                                          \
	X(move_rate)   /* gauge: bytes a second that may be copied each way */                                     \
	X(ranges_left) /* gauge: partitions of others that may have to be removed here */                          \
	X(ranges_removed)                                                                                          \
	X(exchanges_complete) /* of them: in step at their end */                                                  \
	X(exchange_leaves)    /* leaves that differed twice and were looked into */                                \
	X(records_repaired)   /* copies that exchanges brought up to date */                                       \
	X(records_scrubbed)   /* read again and found whole */                                                     \
	X(scrub_left)         /* gauge: partitions that the present pass has yet to read */                        \
	X(tree_leaves_mended) /* that scrubbing found to differ from the records */                                \
	X(gc_sessions)        /* partitions gone through for tombstones, with all their replicas */                \
	X(gc_aborted)         /* begun and not finished: a replica was missing, or the map changed */              \
	X(gc_purged)          /* records removed here: deletions, and values whose time had ended */               \
	X(gc_renewed)         /* weak copies that get a new version so that they can be removed later */           \
	X(gc_blocked)         /* gauge: partitions with old tombstones that cannot be removed */                   \
	X(feed_notes)         /* written to the journals of the change feed */                                     \
	X(feed_bytes)         /* gauge: of those that are kept */                                                  \
	X(watches)            /* gauge: served here */                                                             \
	X(waits)              /* gauge: gets that wait for a newer version */                                      \
	X(watch_reads)        /* strong reads for both */                                                          \
	X(watch_events)                                                                                            \
	X(watch_resyncs)                                                                                           \
	X(marks_taken)     /* for an archiver that polls here */                                                   \
	X(marks_failed)    /* attempts that paused transactions in vain */                                         \
	X(mark_pause_us)   /* time that the attempts have paused them */                                           \
	X(archived)        /* gauge, as are the next six, which only shard 0 fills: 1 or 0 */                      \
	X(archive_marked)  /* 1 if it has an archive mark */                                                       \
	X(archive_missing) /* 1 if it has none, and no archiver holds the lock */                                  \
	X(archive_interval_ms)                                                                                     \
	X(archive_age_ms)     /* of the newest archive mark; without one, since archiving began */                 \
	X(restore_incomplete) /* 1 or 0 */                                                                         \
	X(standby)            /* 1 or 0 */                                                                         \
	X(standby_age_ms)     /* of the newest archive mark that is applied; 0: none is */                         \
	X(clock_waits)        /* requests refused because the clock's limit was not durable yet */

enum { LOST_WRITES_KEPT = 8, TOLD_KEY_SIZE_MAX = 100 };

/** A key for the log. */
struct told_key {
	uint32_t bucket, size;
	uint8_t start[TOLD_KEY_SIZE_MAX];
};

static inline struct told_key told_key_of(uint32_t bucket, struct slice key)
{
	struct told_key told = {.bucket = bucket, .size = (uint32_t)MIN(key.size, (size_t)TOLD_KEY_SIZE_MAX)};
	memcpy(told.start, key.data, told.size);
	return told;
}

/** A committed write whose delta does not fit the locked value, because an unsafe recovery has lost the real lock. */
struct lost_write {
	struct version version;
	struct told_key key;
};

enum { DROPPED_BUCKETS_KEPT = 64 };

struct core_stats {
#define CORE_COUNTER_FIELD_(name) uint64_t name;
	CORE_COUNTERS(CORE_COUNTER_FIELD_)
#undef CORE_COUNTER_FIELD_
	/* Stored records, and the size of these and their keys, in the partitions whose hash tree is ready. */
	uint64_t record_count, record_bytes;
	uint64_t tombstone_count; /* of these records */
	uint64_t internal_count;  /* of the others, transaction records and hidden keys */
	struct partition_size {
		uint64_t partition, records, bytes;
	} largest;             /* of those partitions, by bytes; all 0 if they are empty */
	uint64_t held_age_ms;  /* no held write is older; 0 if there is none */
	uint64_t held_lead_ms; /* the most that the clock was found to be ahead of what is held */
	struct lost_write
		lost_writes[LOST_WRITES_KEPT]; /* the last of txn_writes_lost, by their number modulo the size */
	struct told_key stuck_key;             /* one of txn_locks_stuck */
	uint32_t dropped_buckets
		[DROPPED_BUCKETS_KEPT]; /* of the last of held_dropped, by their number modulo the size */
	uint32_t peer_count;
	bool starting;   /* it does not count in its quorums yet (replication/peers/rejoin.h) */
	node_id awaited; /* then a member that it waits for, or NODE_NONE */
	bool disk_stalled;
	uint32_t starved_intervals; /* health_starved_count */
	const char *form_obstacle;  /* founding_obstacle */
	struct status_peer peers[NODES_MAX];
	/* Of the peer at the same place, as last told; 0 before, and of this node. */
	uint64_t peer_epochs[NODES_MAX];
	int64_t peer_ahead_ms[NODES_MAX];         /* its clock minus ours */
	uint64_t peer_silent_ms[NODES_MAX];       /* detector_silent_ms */
	uint32_t peer_link_delays[NODES_MAX];     /* detector_link_delays */
	uint64_t peer_hints_elsewhere[NODES_MAX]; /* pending for it on other nodes */
	uint64_t peer_hints_age_ms[NODES_MAX];    /* hints_age_ms */
	bool peer_unsure[NODES_MAX]; /* it is starting, its disk has stalled, or its last heartbeat is overdue */

	bool peer_has_bad_link[NODES_MAX]; /* it reports that a live node does not respond to it */

	bool peer_building[NODES_MAX]; /* its Merkle trees or its key index */
	bool peer_backlog[NODES_MAX];  /* hints_have_backlog */
	struct replica_took peer_took[NODES_MAX][REPLICA_WORK_COUNT];
};

#endif

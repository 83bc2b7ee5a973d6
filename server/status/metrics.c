/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/metrics.h"

#define CORE(name)                    offsetof(struct status, core.name)
#define NUMBER(name)                  offsetof(struct status, numbers.name)
#define MODEL(name)                   offsetof(struct status, name)
#define PART(labels, at)              {labels, at, METRIC_ONE}
#define PLAIN(at, unit)               .samples = {{NULL, at, unit}}
#define COUNTER(name_, at, help_)     {.name = name_, .type = METRIC_COUNTER, .help = help_, PLAIN(at, METRIC_ONE)}
#define GAUGE(name_, at, unit, help_) {.name = name_, .type = METRIC_GAUGE, .help = help_, PLAIN(at, unit)}
#define PARTS(name_, type_, labels_, help_, ...)                                                                   \
	{                                                                                                          \
		.name = name_, .type = type_, .help = help_, .labels = labels_, .samples = { __VA_ARGS__ }         \
	}
#define WRITTEN(name_, type_, labels_, fn, help_)                                                                  \
	{.name = name_, .type = type_, .help = help_, .labels = labels_, .write = fn}
#define BY_REGION(name_, fn, help_)                                                                                \
	{.name = name_,                                                                                            \
	 .type = METRIC_GAUGE,                                                                                     \
	 .help = help_,                                                                                            \
	 .labels = "target_region",                                                                                \
	 .write = fn,                                                                                              \
	 .needs_regions = true}

static const struct metric metrics[] = {
	/* The node. */
	WRITTEN("kvd_build_info", METRIC_GAUGE, "version", metric_build_info,
		"Always 1; the label holds the version"),
	WRITTEN("kvd_node_info", METRIC_GAUGE, "node, zone, cluster", metric_node_info,
		"Always 1; the labels hold the node name, the zone and the cluster identity"),
	GAUGE("kvd_uptime_seconds", MODEL(uptime_us), METRIC_US, "Time since the process started"),
	COUNTER("kvd_starts_total", MODEL(incarnation), "Number of times this node has started"),
	GAUGE("kvd_consecutive_crashes", NUMBER(crash_streak), METRIC_ONE,
	      "Crashes in a row, each within 30 minutes of a start; 0 after a clean stop or 30 minutes of uptime"),
	WRITTEN("kvd_state", METRIC_GAUGE, "state", metric_flags,
		"1 for each state that applies: ready (as in /readyz), joined, draining, insecure, "
		"encrypted (TLS), encrypted_at_rest, starting, disk_stalled, writes_stalled, map_old, restart_blocked, settings_ignored, config_refused"),
	WRITTEN("kvd_certificate_remaining_seconds", METRIC_GAUGE, NULL, metric_certificate,
		"Time until the node's certificate or a CA in its chain expires; absent if connections are not encrypted"),
	WRITTEN("kvd_certificate_lifetime_seconds", METRIC_GAUGE, NULL, metric_certificate_lifetime,
		"Whole period of validity of that certificate; 0 if connections are not encrypted"),
	WRITTEN("kvd_certificate_ending_seconds", METRIC_GAUGE, NULL, metric_certificate_ending,
		"Time until a certificate of the node's chain expires that is in the last fifth of its own lifetime; absent if none is"),
	WRITTEN("kvd_client_certificate_remaining_seconds", METRIC_GAUGE, NULL, metric_client_certificate,
		"Time until the first certificate of a connected client expires; absent if none has one"),
	WRITTEN("kvd_client_certificate_overdue", METRIC_GAUGE, NULL, metric_client_overdue,
		"1 if the renewal of a connected client's certificate, or of a CA in its chain, is overdue"),
	WRITTEN("kvd_client_password_remaining_seconds", METRIC_GAUGE, NULL, metric_client_password,
		"Time until the first replaced password that a connected client uses expires; absent if none does"),
	WRITTEN("kvd_capacity_used", METRIC_GAUGE, "resource", metric_capacity_used,
		"Use of a resource with a fixed limit, measured every 10 seconds: memory_bytes, buffer_bytes, open_files, "
		"inodes, backups, nodes, buckets, bucket_numbers, users, roles, grants (of the largest role), catalog_bytes"),
	WRITTEN("kvd_capacity_max", METRIC_GAUGE, "resource", metric_capacity_max, "Limit of that resource"),
	WRITTEN("kvd_bucket_used_bytes", METRIC_GAUGE, "bucket", metric_bucket_used,
		"Size of the keys and values of a bucket with a quota, in the whole cluster"),
	WRITTEN("kvd_bucket_quota_bytes", METRIC_GAUGE, "bucket", metric_bucket_quota, "Quota of that bucket"),
	GAUGE("kvd_shards", MODEL(shards), METRIC_ONE, "Number of shards (request threads)"),
	/* The cluster as this node sees it. */
	GAUGE("kvd_map_epoch", MODEL(map_epoch), METRIC_ONE,
	      "Epoch of this node's cluster map; 0 until it has one"),
	WRITTEN("kvd_nodes", METRIC_GAUGE, "state", metric_nodes, "Nodes in the map by state"),
	WRITTEN("kvd_partitions", METRIC_GAUGE, "state", metric_partitions,
		"Partitions with a replica on this node, by state: settled or moving"),
	WRITTEN("kvd_partitions_without_quorum", METRIC_GAUGE, NULL, metric_without_quorum,
		"Partitions without a quorum of live replicas, as seen by this node"),
	BY_REGION("kvd_region_partitions_without_quorum", metric_region_without_quorum,
		  "Partitions without a local quorum in the region, as seen by this node"),
	WRITTEN("kvd_partitions_under_replicated", METRIC_GAUGE, NULL, metric_under_replicated,
		"Under-replicated partitions (at least one replica is down), as seen by this node"),
	WRITTEN("kvd_losable_nodes", METRIC_GAUGE, NULL, metric_losable,
		"Number of further node failures that every partition can tolerate without losing "
		"quorum, as seen by this node"),
	WRITTEN("kvd_peer_up", METRIC_GAUGE, "peer", metric_peer_up,
		"1 if the peer is up, 0.5 if it is suspect, 0 if it is down"),
	WRITTEN("kvd_peer_epoch", METRIC_GAUGE, "peer", metric_peer_epoch, "Latest map epoch reported by the peer"),
	WRITTEN("kvd_peer_round_trip_seconds", METRIC_GAUGE, "peer", metric_peer_round_trip,
		"Smoothed round-trip time of heartbeats"),
	WRITTEN("kvd_peer_link_bad", METRIC_GAUGE, "peer", metric_peer_link_bad,
		"1 if the peer is alive but unreachable from this node"),
	WRITTEN("kvd_peer_link_delays", METRIC_GAUGE, "peer", metric_peer_link_delays,
		"Times that the link delayed one of the peer's last 64 heartbeats by 150 ms or more; 64 for a steady 20 ms within a zone"),
	WRITTEN("kvd_peer_disk_slow", METRIC_GAUGE, "peer", metric_peer_disk_slow,
		"1 if the peer's disk is persistently slow"),
	WRITTEN("kvd_peer_disk_p99_seconds", METRIC_GAUGE, "peer", metric_peer_disk_p99,
		"99th percentile of commit latency, as reported by the peer"),
	WRITTEN("kvd_peer_clock_ahead_seconds", METRIC_GAUGE, "peer", metric_peer_clock,
		"The peer's clock minus this node's clock at the last heartbeat"),
	/* Requests. */
	WRITTEN("kvd_requests_total", METRIC_COUNTER, "op, level, result", metric_requests,
		"Client requests completed by this node; result is the status in lower case"),
	WRITTEN("kvd_request_duration_seconds", METRIC_HISTOGRAM, "op, level", metric_request_duration,
		"Latency of client requests, from arrival to response"),
	WRITTEN("kvd_request_latency_seconds", METRIC_GAUGE, "op, level, stat", metric_request_latency,
		"Latency of client requests over about the last 15 seconds, accurate to 3.2%; stat is "
		"p50, p99, p999 or max"),
	PARTS("kvd_operations_total", METRIC_COUNTER, "kind",
	      "Operations coordinated by this node; all includes strong", PART("kind=\"all\"", CORE(ops_started)),
	      PART("kind=\"strong\"", CORE(ops_strong)), PART("kind=\"forwarded\"", CORE(ops_forwarded))),
	PARTS("kvd_operations_failed_total", METRIC_COUNTER, "result", "Coordinated operations that failed",
	      PART("result=\"unavailable\"", CORE(ops_unavailable)),
	      PART("result=\"deadline\"", CORE(ops_deadline)), PART("result=\"in_doubt\"", CORE(ops_in_doubt))),
	GAUGE("kvd_inflight_operations", CORE(ops_in_flight), METRIC_ONE, "Operations in flight"),
	GAUGE("kvd_queue_limit", CORE(ops_limit), METRIC_ONE,
	      "Maximum number of operations in flight: limits.operations times the number of shards"),
	WRITTEN("kvd_queue_delay_seconds", METRIC_HISTOGRAM, "class", metric_queue_delay,
		"Time that a message waits before it is processed; class is the sender, client or peer"),
	WRITTEN("kvd_replica_duration_seconds", METRIC_SUMMARY, "peer, op", metric_replica_duration,
		"Time from the start of a round coordinated by this node to a replica's response; op is "
		"read, prepare or write"),
	COUNTER("kvd_requests_delayed_total", NUMBER(requests_delayed), "Requests that waited long for admission"),
	PARTS("kvd_shed_total", METRIC_COUNTER, "reason", "Requests and connections rejected because of a limit",
	      PART("reason=\"operations\"", CORE(ops_overloaded)),
	      PART("reason=\"connections\"", NUMBER(connections_refused)),
	      PART("reason=\"slow_reader\"", NUMBER(connections_overrun)),
	      PART("reason=\"clock\"", CORE(clock_waits))),
	WRITTEN("kvd_redis_errors_total", METRIC_COUNTER, "code", metric_redis_errors,
		"Error replies of the Redis port by their first word, also within the reply to EXEC; OTHER is a script's own code"),
	PARTS("kvd_throttled_total", METRIC_COUNTER, "limit",
	      "Requests refused or delayed by the rate limit of a user or of a bucket",
	      PART("limit=\"user\"", NUMBER(throttled_user)), PART("limit=\"bucket\"", NUMBER(throttled_bucket))),
	PARTS("kvd_audit_events_total", METRIC_COUNTER, "result",
	      "Events for the audit log: written, failed (the file could not be written), or suppressed (only "
	      "counted, in a flood)",
	      PART("result=\"written\"", NUMBER(audit_written)), PART("result=\"failed\"", NUMBER(audit_failed)),
	      PART("result=\"suppressed\"", NUMBER(audit_suppressed))),
	COUNTER("kvd_log_lines_dropped_total", NUMBER(log_lines_dropped),
		"Log lines that standard error did not take"),
	GAUGE("kvd_inflight_bytes", NUMBER(buffer_bytes), METRIC_ONE, "Memory held for clients and other nodes"),
	GAUGE("kvd_inflight_bytes_max", NUMBER(buffer_bytes_max), METRIC_ONE, "Limit of that (limits.memory)"),
	GAUGE("kvd_memory_waiting_requests", NUMBER(memory_waiting), METRIC_ONE,
	      "Requests that wait for that memory"),
	GAUGE("kvd_memory_bound_bytes", NUMBER(memory_bound_bytes), METRIC_ONE,
	      "The most memory that the node and its script processes take with these settings"),
	GAUGE("kvd_machine_memory_bytes", NUMBER(machine_memory_bytes), METRIC_ONE,
	      "Memory of the machine or container when the node started"),
	/* Strong operations. */
	PARTS("kvd_strong_rounds_total", METRIC_COUNTER, "kind",
	      "Paxos rounds of strong operations: fast (no prepare), full (with prepare), conflict "
	      "(retry), repair (write-back by a read)",
	      PART("kind=\"fast\"", CORE(direct_puts)), PART("kind=\"full\"", CORE(ballots)),
	      PART("kind=\"conflict\"", CORE(ballot_retries)), PART("kind=\"repair\"", CORE(copies))),
	COUNTER("kvd_strong_direct_failed_total", CORE(direct_failed), "Fast rounds that fell back to a prepare"),
	COUNTER("kvd_strong_ahead_total", CORE(ballots_ahead),
		"Writes that skipped the prepare by using a ballot promised in advance"),
	COUNTER("kvd_strong_queued_total", CORE(ballots_queued),
		"Strong writes that queued behind another write to the same key"),
	COUNTER("kvd_strong_combined_total", CORE(ballots_combined),
		"Queued writes that shared the ballot and the fsync of another write"),
	COUNTER("kvd_txn_total", CORE(txn_started), "Transactions coordinated by this node"),
	COUNTER("kvd_txn_committed_total", CORE(txn_committed), "Transactions that committed writes"),
	COUNTER("kvd_txn_given_up_total", CORE(txn_given_up), "Transactions that ended in an error or in doubt"),
	COUNTER("kvd_txn_writes_lost_total", CORE(txn_writes_lost),
		"Committed writes that could not be applied after an unsafe recovery"),
	COUNTER("kvd_txn_grouped_total", CORE(txn_grouped),
		"Transactions that shared their locks and their commit with others"),
	COUNTER("kvd_txn_restarts_total", CORE(txn_restarts),
		"Attempts of transactions that were aborted and repeated"),
	COUNTER("kvd_txn_helped_total", CORE(txn_helped),
		"Times this node set out to finish or abort a transaction that was in the way or left behind"),
	GAUGE("kvd_txn_in_flight", CORE(txn_in_flight), METRIC_ONE, "Transactions that this node is coordinating"),
	GAUGE("kvd_txn_locks", CORE(txn_lock_queues), METRIC_ONE,
	      "Locked keys and unfinished transactions that this node knows of"),
	GAUGE("kvd_txn_locks_stuck", CORE(txn_locks_stuck), METRIC_ONE,
	      "Keys that stay locked because their transaction lost a quorum while deciding"),
	COUNTER("kvd_strong_identity_rounds_total", CORE(identity_rounds), "Strong reads that needed a prepare"),
	PARTS("kvd_eventual_quorum_reads_total", METRIC_COUNTER, "replies",
	      "Eventual gets and scan pages for which clients asked this node to read several replicas",
	      PART("replies=\"majority\"", CORE(reads_of_majority)), PART("replies=\"all\"", CORE(reads_of_all)),
	      PART("replies=\"local\"", CORE(reads_of_region))),
	COUNTER("kvd_read_hedges_total", CORE(read_hedges),
		"Strong and majority reads that queried more replicas because the nearest quorum was not enough"),
	COUNTER("kvd_read_repairs_total", CORE(read_repairs), "Read repairs sent to stale replicas"),
	/* As a replica. */
	COUNTER("kvd_replica_requests_total", CORE(replica_requests),
		"Requests from coordinators that this node served as a replica"),
	PARTS("kvd_replica_refused_total", METRIC_COUNTER, "reason",
	      "Requests from coordinators that this node refused",
	      PART("reason=\"rejected\"", CORE(replica_rejects)), PART("reason=\"expired\"", CORE(replica_expired)),
	      PART("reason=\"clock\"", CORE(replica_clock_refused)),
	      PART("reason=\"epoch\"", CORE(replica_epoch_refused))),
	GAUGE("kvd_slots", CORE(slots), METRIC_ONE, "Keys with Paxos state in memory: promises and recent writes"),
	COUNTER("kvd_slots_evicted_total", CORE(slots_evicted),
		"Keys whose Paxos state was evicted early to free memory"),
	GAUGE("kvd_record_cache_records", CORE(records_cached), METRIC_ONE, "Records in the record cache"),
	GAUGE("kvd_record_cache_bytes", CORE(record_cache_bytes), METRIC_ONE, "Memory used by the record cache"),
	GAUGE("kvd_record_cache_bytes_max", CORE(record_cache_bytes_max), METRIC_ONE,
	      "Memory limit of the record cache (storage.record_cache_size)"),
	COUNTER("kvd_record_cache_hits_total", CORE(record_cache_hits),
		"Replica requests served from the record cache"),
	COUNTER("kvd_one_read_hits_total", CORE(offers_taken),
		"Disk reads saved, because this replica had the same record as the coordinator"),
	COUNTER("kvd_one_read_misses_total", CORE(offers_missed),
		"Replica requests that read the disk although the coordinator offered its record"),
	COUNTER("kvd_one_read_mismatches_total", CORE(offers_wrong),
		"Sampled offers that the disk contradicted; one suspends storage.one_read in the cluster"),
	GAUGE("kvd_one_read_partitions", CORE(digests_ready), METRIC_ONE,
	      "Partitions that have the digests for storage.one_read"),
	/* What replicas missed. */
	WRITTEN("kvd_hints_pending", METRIC_GAUGE, "target", metric_hints_pending,
		"Pending hints stored on this node for the target (hinted handoff)"),
	WRITTEN("kvd_partitions_dirty", METRIC_GAUGE, "target", metric_partitions_dirty,
		"Partitions marked for anti-entropy repair with the target because it missed too many "
		"writes"),
	BY_REGION("kvd_region_hints_pending", metric_region_hints, "Pending hints on this node for the region"),
	BY_REGION("kvd_region_backlog_age_seconds", metric_region_backlog_age,
		  "Upper bound on the age of the writes that this node owes the region"),
	COUNTER("kvd_hint_overflow_total", CORE(hints_overflowed),
		"Hints not stored because limits.hints was reached; the partition is marked for repair "
		"instead"),
	PARTS("kvd_hints_total", METRIC_COUNTER, "event", "Hints by event: written, replayed, dropped or expired",
	      PART("event=\"written\"", CORE(hints_written)), PART("event=\"replayed\"", CORE(hints_replayed)),
	      PART("event=\"dropped\"", CORE(hints_dropped)), PART("event=\"expired\"", CORE(hints_expired))),
	/* Values that lost. */
	COUNTER("kvd_rescues_total", CORE(rescues),
		"Eventual writes rescued before a strong operation overwrote them"),
	GAUGE("kvd_rescues_pending", CORE(rescues_pending), METRIC_ONE,
	      "Rescued eventual writes that are waiting for a quorum"),
	GAUGE("kvd_held_writes", CORE(held_writes), METRIC_ONE,
	      "Writes with acks=any that this node holds until it can hand them over"),
	GAUGE("kvd_held_bytes", CORE(held_bytes), METRIC_ONE, "Size of the held writes"),
	GAUGE("kvd_held_age_seconds", NUMBER(held_age_ms), METRIC_MS,
	      "Upper bound on the age of the oldest held write"),
	COUNTER("kvd_held_taken_total", CORE(held_taken), "Writes that were acknowledged as held"),
	COUNTER("kvd_held_landed_total", CORE(held_landed), "Held writes that were handed over to their replicas"),
	COUNTER("kvd_held_dropped_total", CORE(held_dropped),
		"Held writes that were dropped because they were older than deletes.keep"),
	COUNTER("kvd_held_conflicts_total", CORE(held_conflicts),
		"Held writes that yielded to a write that they had not seen; the conflict ledger has them"),
	GAUGE("kvd_held_losers", CORE(held_losers), METRIC_ONE,
	      "Writes that lost in an outage, and wait in the conflict ledger for an operator"),
	GAUGE("kvd_held_clock_lead_seconds", NUMBER(held_lead_ms), METRIC_MS,
	      "How far this node's clock was ahead when it took writes that it still holds"),
	GAUGE("kvd_ledger_entries", CORE(ledger_entries), METRIC_ONE, "Entries in the conflict ledger"),
	PARTS("kvd_ledger_added_total", METRIC_COUNTER, "cause",
	      "Eventual writes that lost a conflict, by cause; all is the sum",
	      PART("cause=\"all\"", CORE(ledger_added)), PART("cause=\"late\"", CORE(ledger_late)),
	      PART("cause=\"overwritten\"", CORE(ledger_overwritten)),
	      PART("cause=\"strong\"", CORE(ledger_strong)),
	      PART("cause=\"base_changed\"", CORE(ledger_base_changed))),
	PARTS("kvd_ledger_removed_total", METRIC_COUNTER, "reason", "Entries removed from the conflict ledger",
	      PART("reason=\"limit\"", CORE(ledger_dropped)), PART("reason=\"age\"", CORE(ledger_expired))),
	/* Moves. */
	GAUGE("kvd_moves_incoming", CORE(moves_in), METRIC_ONE, "Partitions currently moving to this node"),
	WRITTEN("kvd_moves_running", METRIC_GAUGE, NULL, metric_moves_running,
		"Partition moves in progress in the cluster"),
	WRITTEN("kvd_moves_waiting", METRIC_GAUGE, NULL, metric_moves_waiting,
		"Partition moves in the cluster that have not started yet"),
	PARTS("kvd_moves_total", METRIC_COUNTER, "event",
	      "Partition moves to this node: opened (started) or done (fully copied)",
	      PART("event=\"opened\"", CORE(moves_opened)), PART("event=\"done\"", CORE(moves_done))),
	PARTS("kvd_moves_bytes_total", METRIC_COUNTER, "direction", "Bytes copied by partition moves",
	      PART("direction=\"in\"", CORE(move_bytes_in)), PART("direction=\"out\"", CORE(move_bytes_out))),
	GAUGE("kvd_moves_left_bytes", CORE(move_bytes_left), METRIC_ONE,
	      "Bytes still to copy for the partitions currently moving to this node"),
	GAUGE("kvd_move_rate_bytes", CORE(move_rate), METRIC_ONE,
	      "Current rate limit for hints and moves in each direction, in bytes per second"),
	GAUGE("kvd_ranges_left", CORE(ranges_left), METRIC_ONE,
	      "Partitions that moved away and whose local data is not deleted yet"),
	COUNTER("kvd_ranges_removed_total", CORE(ranges_removed),
		"Partitions whose local data was deleted after they moved away"),
	/* Anti-entropy. */
	COUNTER("kvd_aae_comparisons_total", CORE(comparisons),
		"Anti-entropy comparisons of all shared partitions that this node started with a peer"),
	COUNTER("kvd_aae_exchanges_started_total", CORE(exchanges),
		"Anti-entropy exchanges started, each for one partition"),
	PARTS("kvd_aae_exchanges_total", METRIC_COUNTER, "result",
	      "Anti-entropy exchanges that ended with all replicas in sync",
	      PART("result=\"complete\"", CORE(exchanges_complete))),
	COUNTER("kvd_aae_roots_sent_total", CORE(roots_sent), "Merkle tree roots sent for comparison"),
	COUNTER("kvd_aae_leaves_differing_total", CORE(exchange_leaves),
		"Merkle tree leaves that differed twice and were compared key by key"),
	COUNTER("kvd_aae_keys_repaired_total", CORE(records_repaired), "Records updated by anti-entropy repair"),
	GAUGE("kvd_aae_trees_building", CORE(trees_building), METRIC_ONE,
	      "Partitions whose Merkle tree is not ready"),
	WRITTEN("kvd_aae_oldest_equal_seconds", METRIC_GAUGE, NULL, metric_oldest_equal,
		"Longest time since a local replica was verified to match another replica; the uptime if "
		"one has never been verified"),
	COUNTER("kvd_scrubbed_records_total", CORE(records_scrubbed),
		"Records that scrubbing read and found intact"),
	GAUGE("kvd_scrub_partitions_left", CORE(scrub_left), METRIC_ONE,
	      "Partitions that the running scrub has yet to read; 0 between scrubs"),
	COUNTER("kvd_tree_leaves_mended_total", CORE(tree_leaves_mended),
		"Merkle tree leaves that scrubbing found to differ from the records"),
	PARTS("kvd_corruption_total", METRIC_COUNTER, "where",
	      "Checksum failures, in a record on disk or a frame on the network",
	      PART("where=\"record\"", CORE(records_corrupt)), PART("where=\"frame\"", NUMBER(frames_bad))),
	/* The key index and ordered scans. */
	GAUGE("kvd_due_index_building", CORE(due_building), METRIC_ONE,
	      "The part of kvd_index_building that is for the index of expiries and purges"),
	GAUGE("kvd_index_building", CORE(index_building), METRIC_ONE,
	      "Partitions that the builds of the key index and the due index have yet to read"),
	COUNTER("kvd_index_rows_built_total", CORE(index_built),
		"Rows that the build of the key index has written"),
	COUNTER("kvd_index_rows_unlisted_total", CORE(index_unlisted),
		"Rows removed from the key index because a deletion reached a quorum"),
	COUNTER("kvd_index_rows_read_total", CORE(index_rows_read),
		"Rows of the key index that this node read for ordered scans"),
	COUNTER("kvd_range_pages_total", CORE(range_pages), "Pages of ordered scans that this node coordinated"),
	COUNTER("kvd_range_gets_total", CORE(range_gets),
		"Keys of those pages that needed a get, because their replicas differed"),
	/* Tombstones. */
	WRITTEN("kvd_tombstones", METRIC_GAUGE, NULL, metric_tombstones,
		"Tombstones kept on this node until all replicas agree"),
	PARTS("kvd_gc_sessions_total", METRIC_COUNTER, "result",
	      "Tombstone collection sessions, each covering one partition on all its replicas",
	      PART("result=\"done\"", CORE(gc_sessions)), PART("result=\"aborted\"", CORE(gc_aborted))),
	COUNTER("kvd_gc_purged_total", CORE(gc_purged), "Tombstones and expired values purged from this node"),
	COUNTER("kvd_gc_renewed_total", CORE(gc_renewed),
		"Weak copies that were given a new version so that they can be purged later"),
	GAUGE("kvd_gc_blocked_partitions", CORE(gc_blocked), METRIC_ONE,
	      "Partitions with old tombstones that cannot be purged"),
	WRITTEN("kvd_gc_watermark_age_seconds", METRIC_GAUGE, NULL, metric_watermark,
		"How long old tombstones have been waiting for a replica; 0 if none are waiting"),
	/* Watches. */
	GAUGE("kvd_watches", CORE(watches), METRIC_ONE, "Watches that this node serves"),
	GAUGE("kvd_waits", CORE(waits), METRIC_ONE, "Gets that are waiting for a newer version"),
	COUNTER("kvd_watch_events_total", CORE(watch_events), "Events sent to watchers"),
	COUNTER("kvd_watch_reads_total", CORE(watch_reads), "Strong reads made for watches and waiting gets"),
	COUNTER("kvd_watch_resyncs_total", CORE(watch_resyncs),
		"Times that a watch had lost its history and listed the present state"),
	COUNTER("kvd_feed_notes_total", CORE(feed_notes), "Changes written to this node's change feed"),
	GAUGE("kvd_feed_bytes", CORE(feed_bytes), METRIC_ONE, "Size of the change feed that this node retains"),
	/* The archive. */
	WRITTEN("kvd_archive_mark_age_seconds", METRIC_GAUGE, NULL, metric_mark_age,
		"Age of the newest stored mark, or of the archive if it has none; absent unless the cluster is archived"),
	GAUGE("kvd_archive_missing", CORE(archive_missing), METRIC_ONE,
	      "1 if the cluster is meant to be archived, but has no mark and no working archiver"),
	GAUGE("kvd_archive_interval_seconds", CORE(archive_interval_ms), METRIC_MS,
	      "Time between marks that the archiver intends; 0 unless the cluster is archived"),
	PARTS("kvd_archive_marks_total", METRIC_COUNTER, "result",
	      "Attempts at a mark that this node coordinated and that paused transactions: taken or failed",
	      PART("result=\"taken\"", CORE(marks_taken)), PART("result=\"failed\"", CORE(marks_failed))),
	{.name = "kvd_archive_pause_seconds_total",
	 .type = METRIC_COUNTER,
	 .help = "Time for which those attempts paused transactions",
	 PLAIN(CORE(mark_pause_us), METRIC_US)},
	GAUGE("kvd_restore_incomplete", CORE(restore_incomplete), METRIC_ONE,
	      "1 from the start of a full restore until all its keys are stored"),
	GAUGE("kvd_standby", CORE(standby), METRIC_ONE, "1 if the cluster is a standby, which refuses writes"),
	WRITTEN("kvd_standby_mark_age_seconds", METRIC_GAUGE, NULL, metric_standby_age,
		"Age of the newest mark that a standby has applied; absent before the first, and on other clusters"),
	/* Disk. */
	WRITTEN("kvd_wal_sync_duration_seconds", METRIC_HISTOGRAM, NULL, metric_sync,
		"Time to write and fsync one batch"),
	PARTS("kvd_commit_total", METRIC_COUNTER, "what",
	      "Group commit totals: batches, shard writes, rows and bytes",
	      PART("what=\"batches\"", NUMBER(commit_groups)), PART("what=\"writes\"", NUMBER(commit_writes)),
	      PART("what=\"rows\"", NUMBER(commit_records)), PART("what=\"bytes\"", NUMBER(commit_bytes))),
	COUNTER("kvd_commit_parallel_total", NUMBER(commit_split_groups),
		"Group commits that several threads wrote."),
	COUNTER("kvd_progress_marks_total", NUMBER(progress_marks),
		"Progress marks that this node has stored and announced, for rollback detection"),
	{.name = "kvd_commit_busy_seconds_total",
	 .type = METRIC_COUNTER,
	 .help = "Time that the storage engine spent on commits",
	 PLAIN(NUMBER(commit_busy_us), METRIC_US)},
	GAUGE("kvd_commit_longest_seconds", NUMBER(commit_group_us_max), METRIC_US,
	      "Duration of the slowest commit since the process started"),
	GAUGE("kvd_commit_rows_per_sync", NUMBER(commit_records_per_sync_milli), METRIC_MILLI,
	      "Mean number of rows per fsync since the process started"),
	PARTS("kvd_engine_total", METRIC_COUNTER, "what",
	      "Storage engine totals: batches, fsyncs, changes and reads",
	      PART("what=\"batches\"", NUMBER(store_batches)), PART("what=\"syncs\"", NUMBER(store_syncs)),
	      PART("what=\"changes\"", NUMBER(store_ops)), PART("what=\"reads\"", NUMBER(store_reads))),
	COUNTER("kvd_engine_reads_again_total", NUMBER(store_reads_again),
		"Reads that missed the memory of the storage engine and went to disk"),
	GAUGE("kvd_keys", NUMBER(keys), METRIC_ONE,
	      "Keys stored on this node, without tombstones; too low while kvd_aae_trees_building is above 0"),
	GAUGE("kvd_data_bytes", NUMBER(data_bytes), METRIC_ONE,
	      "Uncompressed size of the keys and records stored on this node, including tombstones"),
	GAUGE("kvd_largest_partition", NUMBER(largest_partition), METRIC_ONE,
	      "Number of the partition with the most data on this node"),
	GAUGE("kvd_largest_partition_records", NUMBER(largest_partition_records), METRIC_ONE,
	      "Records in this node's largest partition, including tombstones"),
	GAUGE("kvd_largest_partition_bytes", NUMBER(largest_partition_bytes), METRIC_ONE,
	      "The part of kvd_data_bytes that is in this node's largest partition"),
	GAUGE("kvd_engine_live_bytes", NUMBER(store_bytes_live), METRIC_ONE, "Estimated size of the live data"),
	GAUGE("kvd_block_cache_bytes", NUMBER(block_cache_bytes), METRIC_ONE,
	      "Memory used by the block cache, including the indexes and filters of the table files"),
	GAUGE("kvd_block_cache_bytes_max", NUMBER(block_cache_bytes_max), METRIC_ONE,
	      "Memory limit of the block cache (storage.cache_size)"),
	GAUGE("kvd_block_cache_pinned_bytes", NUMBER(block_cache_pinned_bytes), METRIC_ONE,
	      "Indexes and filters that the block cache cannot evict, even above its limit"),
	{.name = "kvd_background_read_seconds_total",
	 .type = METRIC_COUNTER,
	 .help = "Time spent in background scans of the store",
	 PLAIN(NUMBER(background_read_us), METRIC_US)},
	GAUGE("kvd_background_wait_seconds", NUMBER(background_wait_us), METRIC_US,
	      "How long the oldest queued background scan has waited for its turn"),
	GAUGE("kvd_compaction_backlog_bytes", NUMBER(compaction_backlog_bytes), METRIC_ONE,
	      "Estimated bytes of records that compactions have yet to rewrite"),
	{.name = "kvd_engine_write_delay_seconds_total",
	 .type = METRIC_COUNTER,
	 .help = "Time for which commits were delayed so that compactions keep up",
	 PLAIN(NUMBER(store_write_delay_us), METRIC_US)},
	GAUGE("kvd_engine_write_slowed", NUMBER(store_write_slowed), METRIC_ONE,
	      "1 if the storage engine is slowing writes, or has delayed a commit in the last 30 s"),
	GAUGE("kvd_engine_write_stopped", NUMBER(store_write_stopped), METRIC_ONE,
	      "1 while the storage engine has stopped writes"),
	GAUGE("kvd_disk_size_bytes", NUMBER(disk_size_bytes), METRIC_ONE,
	      "Size of the file system that holds the data directory"),
	GAUGE("kvd_disk_free_bytes", NUMBER(disk_free_bytes), METRIC_ONE, "Free space on that file system"),
	GAUGE("kvd_disk_reserve_bytes", NUMBER(disk_reserve_bytes), METRIC_ONE,
	      "Free space below which writes that need more are refused (limits.disk_reserve)"),
	GAUGE("kvd_disk_backup_bytes", NUMBER(disk_backup_bytes), METRIC_ONE,
	      "Disk space that only local backups hold"),
	GAUGE("kvd_disk_shared_bytes", NUMBER(disk_shared_bytes), METRIC_ONE,
	      "Files of the store that local backups hold too, so that no compaction frees them"),
	GAUGE("kvd_disk_missing_bytes", NUMBER(disk_missing_bytes), METRIC_ONE,
	      "Further free space that a compaction of obsolete data is waiting for"),
	GAUGE("kvd_disk_move_reserve_bytes", NUMBER(disk_move_reserve_bytes), METRIC_ONE,
	      "Free space below which partition moves to this node wait"),
	GAUGE("kvd_disk_live_bytes", NUMBER(disk_live_bytes), METRIC_ONE,
	      "Estimated disk space of the live records and their index"),
	GAUGE("kvd_disk_garbage_bytes", NUMBER(disk_garbage_bytes), METRIC_ONE,
	      "Estimated disk space of obsolete records, which a compaction frees"),
	GAUGE("kvd_disk_free_ratio", MODEL(disk_free_pct), METRIC_PCT,
	      "Free fraction of the bytes or inodes of the data disk, whichever is smaller; 0 until it is known"),
	PARTS("kvd_disk_requests_total", METRIC_COUNTER, "kind", "Reads and write batches requested by shards",
	      PART("kind=\"read\"", CORE(disk_reads)), PART("kind=\"write\"", CORE(disk_writes))),
	PARTS("kvd_reads_total", METRIC_COUNTER, "from",
	      "Reads served directly from memory, or from disk by reader threads",
	      PART("from=\"memory\"", NUMBER(reads_cached)), PART("from=\"disk\"", NUMBER(reads_pooled))),
	PARTS("kvd_traces_total", METRIC_COUNTER, "what",
	      "Traces of sampled, failed or slow operations: kept, slow, exported to the collector, or "
	      "dropped",
	      PART("what=\"kept\"", NUMBER(traces_kept)), PART("what=\"slow\"", NUMBER(traces_slow)),
	      PART("what=\"exported\"", NUMBER(traces_exported)), PART("what=\"dropped\"", NUMBER(traces_dropped))),
	COUNTER("kvd_script_runs_total", NUMBER(script_runs),
		"Runs and compilations of Lua scripts, retries included"),
	COUNTER("kvd_script_replays_total", NUMBER(script_replays),
		"Replays of runs that gave up their process while they waited"),
	PARTS("kvd_script_failures_total", METRIC_COUNTER, "reason",
	      "Scripts stopped at a limit, and script processes that crashed",
	      PART("reason=\"time\"", NUMBER(scripts_timed_out)),
	      PART("reason=\"memory\"", NUMBER(scripts_exhausted)),
	      PART("reason=\"processes\"", NUMBER(scripts_shed)),
	      PART("reason=\"crash\"", NUMBER(scripts_crashed))),
	COUNTER("kvd_script_refusals_total", NUMBER(scripts_refused),
		"Scripts refused because no confined process could start"),
	GAUGE("kvd_script_program_missing", NUMBER(script_program_missing), METRIC_ONE,
	      "1 if the Redis port is on and kvd-script is not installed"),
	GAUGE("kvd_script_processes", NUMBER(script_processes), METRIC_ONE, "Confined processes that run scripts"),
	COUNTER("kvd_script_process_starts_total", NUMBER(script_process_starts), "Script processes started"),
	/* Loops and network. */
	WRITTEN("kvd_event_loop_starved_intervals", METRIC_GAUGE, NULL, metric_starved,
		"Of the last 32 heartbeat intervals, those in which an event loop stood still for half of the time"),
	WRITTEN("kvd_event_loop_lag_seconds", METRIC_HISTOGRAM, NULL, metric_lag,
		"Event loop delay of the shards, sampled ten times per second"),
	PARTS("kvd_connections", METRIC_GAUGE, "kind", "Open connections from clients and from other nodes",
	      PART("kind=\"client\"", NUMBER(connections)), PART("kind=\"peer\"", NUMBER(connections_peer))),
	GAUGE("kvd_connections_plain", NUMBER(connections_plain), METRIC_ONE,
	      "Open client and peer connections that are not encrypted"),
	GAUGE("kvd_connections_max", NUMBER(connections_max), METRIC_ONE,
	      "Effective limit on client connections; at most limits.connections"),
	GAUGE("kvd_connections_wanted", NUMBER(connections_wanted), METRIC_ONE,
	      "Configured limits.connections; exceeds kvd_connections_max if the open file limit is "
	      "too low"),
	GAUGE("kvd_tcp_slow_start", NUMBER(tcp_slow_start), METRIC_ONE,
	      "1 if TCP restarts its slow start after a pause, and the peer address is not loopback"),
	GAUGE("kvd_open_files_max", NUMBER(open_files_max), METRIC_ONE, "Open file limit of the process"),
	GAUGE("kvd_wall_clock_seconds", NUMBER(wall_clock_ms), METRIC_MS, "This node's system clock, as Unix time"),
	GAUGE("kvd_clock_wait_seconds", NUMBER(clock_wait_ms), METRIC_MS,
	      "Time until this node accepts writes again after its clock went back"),
	GAUGE("kvd_clock_offset_seconds", NUMBER(clock_offset_ms), METRIC_MS,
	      "How far the cluster clock runs ahead of this node's system clock (clock.offset)"),
	COUNTER("kvd_connections_accepted_total", NUMBER(connections_accepted), "Connections accepted"),
	COUNTER("kvd_connections_timed_out_total", NUMBER(connections_timed_out),
		"Connections closed by a timeout: no HELLO, a stalled reader, or an unfinished large frame"),
	PARTS("kvd_frames_total", METRIC_COUNTER, "direction", "Frames on accepted connections",
	      PART("direction=\"in\"", NUMBER(frames_received)), PART("direction=\"out\"", NUMBER(frames_sent))),
	PARTS("kvd_network_bytes_total", METRIC_COUNTER, "direction", "Bytes on accepted connections",
	      PART("direction=\"in\"", NUMBER(bytes_received)), PART("direction=\"out\"", NUMBER(bytes_sent))),
	PARTS("kvd_requests_received_total", METRIC_COUNTER, "kind",
	      "Key requests received from clients, including retries, whatever their result",
	      PART("kind=\"read\"", NUMBER(requests_read)), PART("kind=\"write\"", NUMBER(requests_write))),
	COUNTER("kvd_requests_crossed_total", NUMBER(requests_crossed), "Messages passed to another shard"),
	GAUGE("kvd_peer_foreign_cluster", NUMBER(foreign_cluster), METRIC_ONE,
	      "1 if this node has met a node of another cluster in the last minute"),
	PARTS("kvd_peer_links_total", METRIC_COUNTER, "event",
	      "Connections to other nodes that were established, or that failed or broke",
	      PART("event=\"connected\"", NUMBER(peer_connects)), PART("event=\"failed\"", NUMBER(peer_failures))),
	PARTS("kvd_peer_messages_total", METRIC_COUNTER, "result", "Messages sent to other nodes",
	      PART("result=\"sent\"", NUMBER(peer_messages_sent)),
	      PART("result=\"dropped\"", NUMBER(peer_messages_dropped))),
	COUNTER("kvd_probes_total", CORE(probes),
		"Indirect probes: times that this node asked others about an unresponsive peer"),
};

const struct metric *metrics_list(size_t *ret_count)
{
	*ret_count = ARRAY_SIZE(metrics);
	return metrics;
}

const char *metric_type_name(enum metric_type type)
{
	static const char *const names[] = {"gauge", "counter", "histogram", "summary"};
	return names[type];
}

static void write_number(uint64_t value, enum metric_unit unit, struct buf *out)
{
	static const uint64_t parts[] = {[METRIC_ONE] = 1,
					 [METRIC_US] = 1000000,
					 [METRIC_MS] = 1000,
					 [METRIC_PCT] = 100,
					 [METRIC_MILLI] = 1000};
	static const int digits[] = {[METRIC_US] = 6, [METRIC_MS] = 3, [METRIC_PCT] = 2, [METRIC_MILLI] = 3};
	buf_printf(out, "%llu", (unsigned long long)(value / parts[unit]));
	if (unit != METRIC_ONE)
		buf_printf(out, ".%0*llu", digits[unit], (unsigned long long)(value % parts[unit]));
}

static void write_samples(const struct metric *m, const struct status *s, struct buf *out)
{
	for (size_t i = 0; i < METRIC_SAMPLES_MAX && m->samples[i].offset != 0; i++) {
		const struct metric_sample *sample = &m->samples[i];
		uint64_t value;
		memcpy(&value, (const char *)s + sample->offset, sizeof value);
		buf_append_str(out, m->name);
		if (sample->labels)
			buf_printf(out, "{%s}", sample->labels);
		buf_append_str(out, " ");
		write_number(value, sample->unit, out);
		buf_append_str(out, "\n");
	}
}

void metrics_write(const struct metrics_view *view, struct buf *out)
{
	for (size_t i = 0; i < ARRAY_SIZE(metrics); i++) {
		const struct metric *m = &metrics[i];
		if (m->needs_regions && !status_has_regions(view->now))
			continue;

		buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", m->name, m->help, m->name,
			   metric_type_name(m->type));
		if (m->write)
			m->write(m, view, out);
		else
			write_samples(m, view->now, out);
	}
}

static enum metric_type type_implied_by(const char *name)
{
	const char *last_word = strrchr(name, '_');
	return strcmp(last_word, "_total") == 0 ? METRIC_COUNTER : METRIC_GAUGE;
}

void metrics_document(struct buf *out)
{
	buf_append_str(
		out,
		"<!-- Written from the table in server/status/metrics.c by: build/tests/test_metrics --write docs/reference/metrics.md -->\n"
		"# Metrics\n"
		"\n"
		"Each node serves its own metrics at `http://<listen.http>/metrics`, in Prometheus text format. Sum over the nodes\n"
		"for cluster-wide rates. Units are seconds and bytes. Labels never name a key or a client.\n"
		"[Alerts](alerts.md) lists the alert rules and useful queries.\n"
		"\n"
		"A name that ends in `_total` is a counter, and any other is a gauge, unless its row names a type. Labels are in braces.\n"
		"\n"
		"| name | meaning |\n"
		"| --- | --- |\n");
	for (size_t i = 0; i < ARRAY_SIZE(metrics); i++) {
		const struct metric *m = &metrics[i];
		buf_printf(out, "| `%s`", m->name);
		if (m->labels)
			buf_printf(out, " {%s}", m->labels);
		if (m->type != type_implied_by(m->name))
			buf_printf(out, ", a %s", metric_type_name(m->type));
		buf_printf(out, " | %s |\n", m->help);
	}
}

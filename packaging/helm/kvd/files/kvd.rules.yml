# Alerts for kvd clusters, each scraped under its own job: "kvd", "kvd-orders" (docs/reference/alerts.md).
groups:
  - name: kvd
    rules:
      - alert: KvdClusterDown
        expr: 2 * sum by (job) (up{job=~"kvd.*"}) <= count by (job) (up{job=~"kvd.*"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'at least half of the nodes of {{ $labels.job }} are not responding'
          description: Strong requests need a quorum. Start the nodes. If they are running, check that Prometheus can reach them.
      # Service discovery has no target for a pod without an address, so its `up` is absent instead of 0.
      - alert: KvdNoTargets
        expr: >-
          (group by (job) (present_over_time(up{job=~"kvd.*"}[1d])) unless group by (job) (up{job=~"kvd.*"}))
          or absent_over_time(up{job=~"kvd.*"}[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus finds no node of {{ or $labels.job "any kvd cluster" }}'
          description: Check whether the pods are pending or evicted, and that the scrape configuration selects them. If you have removed the cluster, silence this alert for a day.
      # An isolated node sees all others as down, so a majority of the reporting nodes must agree.
      - alert: KvdNodeDown
        expr: up{job=~"kvd.*"} == 0 or avg by (job, peer) (kvd_peer_up == bool 0) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'node {{ or $labels.peer $labels.instance }} is down'
          description: Start the node; it catches up automatically. The other nodes keep hints for it for three hours. If it refuses to start because of a damaged record, replace it (kvctl node replace NODE ADDRESS).
      - alert: KvdQuorumLost
        expr: min by (job) (kvd_partitions_without_quorum and on (job, instance) kvd_map_epoch > 0) > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.job }} have no quorum'
          description: Strong requests for their keys are refused until nodes come back.
      - alert: KvdRegionQuorumLost
        expr: min by (job, target_region) (kvd_region_partitions_without_quorum) > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} partitions have no local quorum in region {{ $labels.target_region }}'
          description: Local requests in that region, and writes with acks=each, are refused until its nodes come back.
      - alert: KvdNoNodeToLose
        expr: >-
          min by (job) (kvd_losable_nodes and on (job, instance) kvd_map_epoch > 0) == 0
          and min by (job) (kvd_partitions_under_replicated and on (job, instance) kvd_map_epoch > 0) > 0
          and min by (job) (kvd_partitions_without_quorum and on (job, instance) kvd_map_epoch > 0) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'one more node failure would cause a loss of quorum in {{ $labels.job }}'
          description: Some partitions have been under-replicated for ten minutes. Start the node, or replace it with kvctl node replace.
      - alert: KvdRequestsFail
        expr: >-
          sum by (job) (rate(kvd_requests_total{result=~"unavailable|deadline|in_doubt|clock|internal|io|corrupt|no_space"}[5m]))
          / sum by (job) (rate(kvd_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail'
          description: Requests fail because of server-side errors. See kvctl status and the logs.
      - alert: KvdSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(kvd_request_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'p99 request latency at {{ $labels.instance }} is {{ $value | humanizeDuration }}'
          description: Check kvd_wal_sync_duration_seconds for a slow disk and kvd_event_loop_lag_seconds for a lack of CPU.
      - alert: KvdOverloaded
        expr: sum by (job, instance, reason) (rate(kvd_shed_total[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses {{ $value | humanize }} requests per second ({{ $labels.reason }})'
          description: A limit is reached. Add nodes, raise the limit or slow the clients down.
      - alert: KvdDiskFull
        expr: kvd_disk_free_ratio > 0 and kvd_disk_free_ratio < 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left'
          description: Free disk space or inodes, or add nodes. Below limits.disk_reserve, writes that need more space are refused. If the disk still fills up, the node stops to protect acknowledged writes.
      - alert: KvdDiskSlow
        expr: max by (job, peer) (kvd_peer_disk_slow) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.peer }} is slow'
          description: Requests prefer other replicas until the disk recovers. Check the disk.
      - alert: KvdCpuSlow
        expr: >-
          kvd_event_loop_starved_intervals >= 20
          and kvd_event_loop_starved_intervals >= on (job) group_left () 4 * quantile by (job) (0.5, kvd_event_loop_starved_intervals)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is short of CPU'
          description: Unlike the other nodes, it stands still most of the time. Check its CPU limit, swapping, and what else runs there.
      - alert: KvdLinkSlow
        expr: min by (job, peer) (avg_over_time(kvd_peer_link_delays[5m])) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the link of {{ $labels.peer }} is slow'
          description: It keeps delaying heartbeats from all other nodes. Check its network for packet loss and saturation.
      - alert: KvdHintsPile
        expr: sum by (job, target) (kvd_hints_pending) > 1000 and deriv(sum by (job, target) (kvd_hints_pending)[15m:1m]) >= 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} hints are pending for {{ $labels.target }} and the backlog is not shrinking'
          description: Check that the node is up and that the other nodes can reach it. After three hours, anti-entropy repair replaces hinted handoff.
      - alert: KvdWritesHeld
        expr: kvd_held_age_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} holds writes that it cannot hand over'
          description: They are on its disk only. Let it reach the other nodes before deletes.keep has passed, and do not replace it.
      - alert: KvdHeldWritesDropped
        expr: increase(kvd_held_dropped_total[1h]) > 0 or (kvd_held_dropped_total > 0 and kvd_uptime_seconds < 3600)
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has dropped acknowledged writes that it held for longer than deletes.keep'
          description: Find them with kvctl ledger ls, and write those again that still matter.
      - alert: KvdHeldWritesLost
        expr: kvd_held_losers > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps {{ $value }} acknowledged writes that could not merge after an outage'
          description: List them with kvctl ledger ls, then use kvctl ledger restore or kvctl ledger dismiss.
      - alert: KvdUnverified
        expr: kvd_aae_oldest_equal_seconds > 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'replicas at {{ $labels.instance }} have not been verified by anti-entropy for {{ $value | humanizeDuration }}'
          description: kvctl repair status lists them. A replica that is down cannot be verified.
      - alert: KvdDeletesWait
        expr: kvd_gc_watermark_age_seconds > 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'tombstones at {{ $labels.instance }} have been waiting to be purged for {{ $value | humanizeDuration }}'
          description: Tombstones are purged once all replicas agree. A replica is missing; start or replace it.
      - alert: KvdCorruption
        expr: increase(kvd_corruption_total{where="record"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has a damaged record'
          description: An inspection (kvctl explain) found the record. The node will stop when a request needs it, because its Paxos promises may be lost. Replace the node with an empty one.
      - alert: KvdOneReadMismatch
        expr: kvd_one_read_mismatches_total > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} found that its own store or that of a peer returned a wrong record'
          description: Reads may have been outdated. Run kvctl repair run --scrub, and replace the node whose kvd_tree_leaves_mended_total grows. One read stays suspended until the reporting node restarts, so restart it last.
      - alert: KvdClock
        expr: abs(kvd_peer_clock_ahead_seconds) > 0.5
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'the clocks of {{ $labels.instance }} and {{ $labels.peer }} differ by {{ $value | humanizeDuration }}'
          description: A node whose clock disagrees with the majority refuses to coordinate writes. Fix its time synchronization (NTP).
      - alert: KvdCertificateEnds
        expr: kvd_certificate_ending_seconds < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the certificate of {{ $labels.instance }} or its CA expires in {{ $value | humanizeDuration }}'
          description: A node without a valid certificate cannot make or accept connections. Install a new one; the node reloads it by itself.
      - alert: KvdMoveStuck
        expr: max by (job) (kvd_moves_waiting + kvd_moves_running) > 0 and sum by (job) (rate(kvd_moves_bytes_total[15m])) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.job }} need to move, but no data is being copied'
          description: kvctl move ls shows what they are waiting for. Check whether moves are paused or a new node is down.
      - alert: KvdTransactionsFail
        expr: sum by (job) (rate(kvd_txn_given_up_total[5m])) / sum by (job) (rate(kvd_txn_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the transactions in {{ $labels.job }} fail or end in doubt'
          description: Failed conditions do not count. If kvd_txn_restarts_total rises too, transactions contend for the same keys; otherwise see kvctl status.
      # One resync is normal for a consumer that was away for long.
      - alert: KvdWatchesResync
        expr: sum by (job) (increase(kvd_watch_resyncs_total[15m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'watches in {{ $labels.job }} keep losing their history'
          description: Each resync lists all watched keys again. Speed the consumers up, or give the bucket more history (kvctl bucket set --retention and --retention-size).
      - alert: KvdIndexBuildStuck
        expr: kvd_index_building > 0 and changes(kvd_index_building[15m]) == 0 and rate(kvd_index_rows_built_total[15m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the key index build at {{ $labels.instance }} has stopped with {{ $value }} partitions left'
          description: Until it finishes, scans may read the whole store. Check the free disk space and the log of the node.
      # A node that is cut off has not heard of the newest marks, so the youngest counts.
      - alert: KvdArchiveStale
        expr: min by (job) (kvd_archive_mark_age_seconds) > 3 * max by (job) (kvd_archive_interval_seconds) + 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the newest mark in the archive of {{ $labels.job }} is {{ $value | humanizeDuration }} old'
          description: Later writes cannot be restored. Check the log of kvctl archive run. If the cluster is not to be archived any more, run kvctl archive end.
      - alert: KvdArchiveMissing
        expr: min by (job) (kvd_archive_missing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} is meant to be archived, but has no mark and no working archiver'
          description: Check the log of kvctl archive run. A restored or promoted cluster needs a new URL. If the cluster needs no archive, run kvctl archive end.
      - alert: KvdRestoreIncomplete
        expr: min by (job) (kvd_restore_incomplete) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the restore of {{ $labels.job }} is incomplete'
          description: Keys may be missing. Unless the restore is still running, run it again without --share. To keep the cluster as it is, run kvctl backup abandon.
      - alert: KvdStandbyBehind
        expr: min by (job) (kvd_standby_mark_age_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the standby {{ $labels.job }} is {{ $value | humanizeDuration }} behind'
          description: A failover would lose the writes since then. Check kvctl archive restore --follow, and the archiver of the primary.
      - alert: KvdDiskFills
        expr: >-
          kvd_disk_free_bytes < kvd_disk_reserve_bytes + 0.05 * kvd_disk_size_bytes
          or (predict_linear(kvd_disk_free_bytes[6h], 86400) < kvd_disk_reserve_bytes and kvd_disk_free_ratio < 0.4)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.instance }} is near its reserve, or will reach it within a day'
          description: At the reserve, writes that need more space are refused. kvctl doctor shows what holds the space.
      - alert: KvdCompactionBlocked
        expr: kvd_disk_missing_bytes > 0 and kvd_disk_free_ratio < 0.25
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} lacks the disk space to compact deleted data'
          description: Deleting keys frees nothing. Copy local backups away and remove them, remove other files, or grow the disk.
      - alert: KvdQuotaFills
        expr: >-
          max by (job, bucket) (kvd_bucket_used_bytes / kvd_bucket_quota_bytes) >= 0.9
          or (max by (job, bucket) (kvd_bucket_used_bytes / kvd_bucket_quota_bytes) > 0.5
          and on (job, bucket) predict_linear(kvd_bucket_used_bytes[1h], 4 * 3600) > kvd_bucket_quota_bytes)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'bucket {{ $labels.bucket }} of {{ $labels.job }} has used {{ $value | humanizePercentage }} of its quota'
          description: At the quota, writes that make it grow are refused. Delete keys, or raise it with kvctl bucket set --quota.
      - alert: KvdNearLimit
        expr: kvd_capacity_used / kvd_capacity_max >= 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its limit on {{ $labels.resource }}'
          description: Whatever needs more than the limit fails. kvctl doctor says what to do.
      - alert: KvdConnectionsNearLimit
        expr: kvd_connections{kind="client"} / ignoring (kind) kvd_connections_max > 0.9
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its client connections'
          description: Find their owner with kvctl client ls, or raise limits.connections.
      - alert: KvdRateLimited
        expr: sum by (job, limit) (rate(kvd_throttled_total[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'a {{ $labels.limit }} of {{ $labels.job }} keeps exceeding its rate limit'
          description: The log event rate.exceeded names it. Slow it down, or raise its rate.
      - alert: KvdReplicaBehind
        expr: sum by (job, target) (kvd_partitions_dirty) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.target }} has missed writes that hints do not cover'
          description: It needs anti-entropy repair. Check that it is up and has disk space, and see kvctl repair status.
      - alert: KvdAuditFails
        expr: increase(kvd_audit_events_total{result="failed"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot write its audit log'
          description: Check the free space and the permissions of audit.dir.
      - alert: KvdClientCertificateEnds
        expr: >-
          min_over_time(kvd_client_certificate_remaining_seconds[15m]) < 14 * 86400
          unless max_over_time(kvd_client_certificate_overdue[15m]) == 0
        labels: {severity: warning}
        annotations:
          summary: 'the certificate of a client of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: Its renewal, or that of its CA, is overdue. kvctl doctor and the log event client.certificate_ends name the client.
      - alert: KvdClientPasswordEnds
        expr: kvd_client_password_remaining_seconds < 86400
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'a client of {{ $labels.instance }} uses a replaced password that expires in {{ $value | humanizeDuration }}'
          description: kvctl doctor names it. Give it the new password.
      - alert: KvdCrashLoop
        expr: max_over_time(kvd_consecutive_crashes[5m]) >= 5
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has crashed {{ $value }} times in a row'
          description: Read its log, and look for the OOM killer in the kernel's log.
      - alert: KvdCannotRestart
        expr: kvd_state{state="restart_blocked"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} could not start again'
          description: Fix what the log event restart.blocked names, and do not stop the node before that.

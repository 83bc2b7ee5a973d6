# Each alert of conf/prometheus/kvd.rules.yml fires where it should, and not beside it: promtool test rules.
rule_files: [RULES]
evaluation_interval: 1m
tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x60'}
      - {series: 'kvd_peer_up{job="kvd",instance="a",peer="n2"}', values: '1x60'}
      - {series: 'kvd_partitions_without_quorum{job="kvd",instance="a"}', values: '0x60'}
      - {series: 'kvd_partitions_under_replicated{job="kvd",instance="a"}', values: '0x60'}
      - {series: 'kvd_losable_nodes{job="kvd",instance="a"}', values: '1x60'}
      - {series: 'kvd_corruption_total{job="kvd",instance="a",where="frame"}', values: '0+1x60'}
      - {series: 'kvd_losable_nodes{job="kvd",instance="empty"}', values: '0x60'}
      - {series: 'kvd_map_epoch{job="kvd",instance="a"}', values: '3x60'}
      - {series: 'kvd_map_epoch{job="kvd",instance="empty"}', values: '0x60'}
      - {series: 'kvd_requests_total{job="kvd",instance="a",result="ok"}', values: '0+100x60'}
      - {series: 'kvd_requests_total{job="kvd",instance="a",result="unavailable"}', values: '0x60'}
      - {series: 'kvd_shed_total{job="kvd",instance="a",reason="operations"}', values: '0x60'}
      - {series: 'kvd_disk_free_ratio{job="kvd",instance="a"}', values: '0.5x60'}
      - {series: 'kvd_peer_disk_slow{job="kvd",instance="a",peer="n2"}', values: '0x60'}
      - {series: 'kvd_hints_pending{job="kvd",instance="a",target="n2"}', values: '5000-80x60'}
      - {series: 'kvd_held_age_seconds{job="kvd",instance="a"}', values: '30x60'}
      - {series: 'kvd_held_dropped_total{job="kvd",instance="a"}', values: '2x60'}
      - {series: 'kvd_aae_oldest_equal_seconds{job="kvd",instance="a"}', values: '60x60'}
      - {series: 'kvd_gc_watermark_age_seconds{job="kvd",instance="a"}', values: '60x60'}
      - {series: 'kvd_corruption_total{job="kvd",instance="a",where="record"}', values: '0x60'}
      - {series: 'kvd_one_read_mismatches_total{job="kvd",instance="a"}', values: '0x60'}
      - {series: 'kvd_peer_clock_ahead_seconds{job="kvd",instance="a",peer="n2"}', values: '0.01x60'}
      - {series: 'kvd_certificate_remaining_seconds{job="kvd",instance="a"}', values: '9000000-60x60'}
      - {series: 'kvd_moves_running{job="kvd",instance="a"}', values: '8x60'}
      - {series: 'kvd_moves_waiting{job="kvd",instance="a"}', values: '3x60'}
      - {series: 'kvd_moves_bytes_total{job="kvd",instance="a",direction="in"}', values: '0+1000x60'}
      - {series: 'kvd_txn_total{job="kvd",instance="a"}', values: '0+1000x60'}
      - {series: 'kvd_txn_given_up_total{job="kvd",instance="a"}', values: '0+10x60'}
      - {series: 'kvd_watch_resyncs_total{job="kvd",instance="a"}', values: '0x40 1x20'}
      - {series: 'kvd_index_building{job="kvd",instance="a"}', values: '5x60'}
      - {series: 'kvd_index_rows_built_total{job="kvd",instance="a"}', values: '0+1000x60'}
      - {series: 'kvd_index_building{job="kvd",instance="b"}', values: '100-1x60'}
      - {series: 'kvd_index_rows_built_total{job="kvd",instance="b"}', values: '0x60'}
      - {series: 'kvd_index_building{job="kvd",instance="empty"}', values: '0x60'}
      - {series: 'kvd_index_rows_built_total{job="kvd",instance="empty"}', values: '0x60'}
      - {series: 'kvd_archive_mark_age_seconds{job="kvd",instance="a"}', values: '3700x60'}
      - {series: 'kvd_archive_mark_age_seconds{job="kvd",instance="b"}', values: '90000x60'}
      - {series: 'kvd_archive_missing{job="kvd",instance="a"}', values: '0x60'}
      - {series: 'kvd_archive_missing{job="kvd",instance="b"}', values: '1x60'}
      - {series: 'kvd_archive_interval_seconds{job="kvd",instance="a"}', values: '3600x60'}
      - {series: 'kvd_standby_mark_age_seconds{job="kvd",instance="a"}', values: '15x60'}
    alert_rule_test:
      - {eval_time: 50m, alertname: KvdClusterDown, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdNoTargets, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdNodeDown, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdQuorumLost, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdRegionQuorumLost, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdNoNodeToLose, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdRequestsFail, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdSlow, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdOverloaded, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdDiskFull, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdDiskSlow, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdCpuSlow, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdLinkSlow, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdHintsPile, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdWritesHeld, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdHeldWritesDropped, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdHeldWritesLost, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdUnverified, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdDeletesWait, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdCorruption, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdOneReadMismatch, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdClock, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdCertificateEnds, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdMoveStuck, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdTransactionsFail, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdWatchesResync, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdIndexBuildStuck, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdArchiveMissing, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdArchiveStale, exp_alerts: []}
      - {eval_time: 50m, alertname: KvdStandbyBehind, exp_alerts: []}
  - name: one node is slow, or a whole cluster is busy
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x1000'}
      - {series: 'kvd_event_loop_starved_intervals{job="kvd",instance="a"}', values: '0x20'}
      - {series: 'kvd_event_loop_starved_intervals{job="kvd",instance="b"}', values: '2x20'}
      - {series: 'kvd_event_loop_starved_intervals{job="kvd",instance="c"}', values: '32x20'}
      - {series: 'kvd_event_loop_starved_intervals{job="kvd-busy",instance="d"}', values: '25x20'}
      - {series: 'kvd_event_loop_starved_intervals{job="kvd-busy",instance="e"}', values: '32x20'}
      - {series: 'kvd_peer_link_delays{job="kvd",instance="a",peer="n2"}', values: '9x20'}
      - {series: 'kvd_peer_link_delays{job="kvd",instance="c",peer="n2"}', values: '7x20'}
      - {series: 'kvd_peer_link_delays{job="kvd",instance="b",peer="n1"}', values: '9x20'}
      - {series: 'kvd_peer_link_delays{job="kvd",instance="c",peer="n1"}', values: '0x20'}
    promql_expr_test:
      - expr: count by (alertname, instance, peer) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KvdCpuSlow",instance="c"}', value: 1}
          - {labels: '{alertname="KvdLinkSlow",peer="n2"}', value: 1}
  - name: a node is down
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x20'}
      - {series: 'kvd_peer_up{job="kvd",instance="a",peer="n2"}', values: '1x5 0x15'}
      - {series: 'kvd_partitions_without_quorum{job="kvd",instance="a"}', values: '0x20'}
      - {series: 'kvd_partitions_under_replicated{job="kvd",instance="a"}', values: '0x5 16x15'}
      - {series: 'kvd_losable_nodes{job="kvd",instance="a"}', values: '1x5 0x15'}
      - {series: 'kvd_map_epoch{job="kvd",instance="a"}', values: '3x20'}
    alert_rule_test:
      - eval_time: 8m
        alertname: KvdNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: kvd, peer: n2}
            exp_annotations:
              summary: node n2 is down
              description: Start the node; it catches up automatically. The other nodes keep hints for it for three hours. If it refuses to start because of a damaged record, replace it (kvctl node replace NODE ADDRESS).
      - {eval_time: 8m, alertname: KvdNoNodeToLose, exp_alerts: []}
      - eval_time: 17m
        alertname: KvdNoNodeToLose
        exp_alerts:
          - exp_labels: {severity: warning, job: kvd}
            exp_annotations:
              summary: one more node failure would cause a loss of quorum in kvd
              description: Some partitions have been under-replicated for ten minutes. Start the node, or replace it with kvctl node replace.
  - name: nobody answers any more
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x5 0x15'}
      - {series: 'up{job="kvd",instance="b"}', values: '1x5 0x15'}
      - {series: 'up{job="kvd",instance="c"}', values: '1x5 0x15'}
      - {series: 'up{job="kvd-other",instance="d"}', values: '1x20'}
      - {series: 'kvd_partitions_without_quorum{job="kvd",instance="a"}', values: '0x5 stale'}
    alert_rule_test:
      - eval_time: 8m
        alertname: KvdClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: kvd}
            exp_annotations:
              summary: at least half of the nodes of kvd are not responding
              description: Strong requests need a quorum. Start the nodes. If they are running, check that Prometheus can reach them.
  - name: all pods of one cluster are pending, and one pod of another is replaced
    interval: 1m
    input_series:
      - {series: 'up{job="kvd.shop",instance="a"}', values: '1x5 stale'}
      - {series: 'up{job="kvd.shop",instance="b"}', values: '1x5 stale'}
      - {series: 'up{job="kvd.other",instance="c"}', values: '1x5 stale'}
      - {series: 'up{job="kvd.other",instance="d"}', values: '_x5 1x60'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="KvdNoTargets", job="kvd.shop"}', value: 1}]
  - name: no pod has ever run
    interval: 1m
    input_series:
      - {series: 'up{job="prometheus",instance="a"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 10m
        alertname: KvdNoTargets
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus finds no node of any kvd cluster
              description: Check whether the pods are pending or evicted, and that the scrape configuration selects them. If you have removed the cluster, silence this alert for a day.
  - name: one node of three is cut off and holds the others for down
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x20'}
      - {series: 'up{job="kvd",instance="b"}', values: '1x20'}
      - {series: 'up{job="kvd",instance="c"}', values: '1x20'}
      - {series: 'kvd_map_epoch{job="kvd",instance="a"}', values: '3x20'}
      - {series: 'kvd_map_epoch{job="kvd",instance="b"}', values: '3x20'}
      - {series: 'kvd_partitions_without_quorum{job="kvd",instance="a"}', values: '16x20'}
      - {series: 'kvd_partitions_without_quorum{job="kvd",instance="b"}', values: '0x20'}
      - {series: 'kvd_peer_up{job="kvd",instance="a",peer="n2"}', values: '0x20'}
      - {series: 'kvd_peer_up{job="kvd",instance="a",peer="n3"}', values: '0x20'}
      - {series: 'kvd_peer_up{job="kvd",instance="b",peer="n1"}', values: '0x20'}
      - {series: 'kvd_peer_up{job="kvd",instance="b",peer="n3"}', values: '1x20'}
      - {series: 'kvd_peer_up{job="kvd",instance="c",peer="n1"}', values: '0x20'}
      - {series: 'kvd_peer_up{job="kvd",instance="c",peer="n2"}', values: '1x20'}
    promql_expr_test:
      - expr: count by (alertname, peer) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KvdNodeDown", peer="n1"}', value: 1}
  - name: a cluster of one node has none to lose
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x30'}
      - {series: 'kvd_map_epoch{job="kvd",instance="a"}', values: '3x30'}
      - {series: 'kvd_losable_nodes{job="kvd",instance="a"}', values: '0x30'}
      - {series: 'kvd_partitions_under_replicated{job="kvd",instance="a"}', values: '0x30'}
      - {series: 'kvd_partitions_without_quorum{job="kvd",instance="a"}', values: '0x30'}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 25m, exp_samples: []}
  - name: the node that partitions move to has died
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x1000'}
      - {series: 'kvd_moves_running{job="kvd",instance="a"}', values: '7x60'}
      - {series: 'kvd_moves_waiting{job="kvd",instance="a"}', values: '0x60'}
      - {series: 'kvd_moves_bytes_total{job="kvd",instance="a",direction="out"}', values: '5000x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="KvdMoveStuck"}', value: 1}]
  - name: transactions fail, watches fall behind and the index build stands still
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x1000'}
      - {series: 'kvd_txn_total{job="kvd",instance="a"}', values: '0+1000x60'}
      - {series: 'kvd_txn_given_up_total{job="kvd",instance="a"}', values: '0+100x60'}
      - {series: 'kvd_watch_resyncs_total{job="kvd",instance="a"}', values: '0+1x60'}
      - {series: 'kvd_index_building{job="kvd",instance="a"}', values: '5x60'}
      - {series: 'kvd_index_rows_built_total{job="kvd",instance="a"}', values: '900x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="KvdIndexBuildStuck"}', value: 1}
          - {labels: '{alertname="KvdTransactionsFail"}', value: 1}
          - {labels: '{alertname="KvdWatchesResync"}', value: 1}
  - name: the archiver and the follower of a standby are dead
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x1000'}
      - {series: 'kvd_archive_mark_age_seconds{job="kvd",instance="a"}', values: '5+60x30'}
      - {series: 'kvd_archive_interval_seconds{job="kvd",instance="a"}', values: '10x30'}
      - {series: 'kvd_archive_missing{job="restored",instance="c"}', values: '1x30'}
      - {series: 'kvd_restore_incomplete{job="restored",instance="c"}', values: '1x30'}
      - {series: 'kvd_standby_mark_age_seconds{job="standby",instance="b"}', values: '5+60x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KvdArchiveMissing"}', value: 1}
          - {labels: '{alertname="KvdArchiveStale"}', value: 1}
          - {labels: '{alertname="KvdRestoreIncomplete"}', value: 1}
          - {labels: '{alertname="KvdStandbyBehind"}', value: 1}
  - name: what fires by itself
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x1000'}
      - {series: 'kvd_map_epoch{job="kvd",instance="a"}', values: '3x200'}
      - {series: 'kvd_partitions_without_quorum{job="kvd",instance="a"}', values: '7x200'}
      - {series: 'kvd_requests_total{job="kvd",instance="a",result="ok"}', values: '0+90x200'}
      - {series: 'kvd_requests_total{job="kvd",instance="a",result="clock"}', values: '0+10x200'}
      - {series: 'kvd_request_duration_seconds_bucket{job="kvd",instance="a",le="0.5"}', values: '0+50x200'}
      - {series: 'kvd_request_duration_seconds_bucket{job="kvd",instance="a",le="1"}', values: '0+100x200'}
      - {series: 'kvd_request_duration_seconds_bucket{job="kvd",instance="a",le="+Inf"}', values: '0+100x200'}
      - {series: 'kvd_shed_total{job="kvd",instance="a",reason="operations"}', values: '0+600x200'}
      - {series: 'kvd_disk_free_ratio{job="kvd",instance="a"}', values: '0.05x200'}
      - {series: 'kvd_peer_disk_slow{job="kvd",instance="a",peer="n2"}', values: '1x200'}
      - {series: 'kvd_hints_pending{job="kvd",instance="a",target="n2"}', values: '2000+10x200'}
      - {series: 'kvd_held_age_seconds{job="kvd",instance="a"}', values: '0+60x200'}
      - {series: 'kvd_held_dropped_total{job="kvd",instance="a"}', values: '0x100 1x100'}
      - {series: 'kvd_held_losers{job="kvd",instance="a"}', values: '0x100 3x100'}
      - {series: 'kvd_aae_oldest_equal_seconds{job="kvd",instance="a"}', values: '100000x200'}
      - {series: 'kvd_gc_watermark_age_seconds{job="kvd",instance="a"}', values: '700000x200'}
      - {series: 'kvd_corruption_total{job="kvd",instance="a",where="record"}', values: '0x100 1x100'}
      - {series: 'kvd_one_read_mismatches_total{job="kvd",instance="a"}', values: '0x5 1x195'}
      - {series: 'kvd_peer_clock_ahead_seconds{job="kvd",instance="a",peer="n2"}', values: '-2x200'}
      - {series: 'kvd_certificate_ending_seconds{job="kvd",instance="a"}', values: '1000000-60x200'}
      - {series: 'kvd_moves_running{job="kvd",instance="a"}', values: '0x200'}
      - {series: 'kvd_moves_waiting{job="kvd",instance="a"}', values: '3x200'}
      - {series: 'kvd_moves_bytes_total{job="kvd",instance="a",direction="in"}', values: '5000x200'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 110m
        exp_samples:
          - {labels: '{alertname="KvdCertificateEnds"}', value: 1}
          - {labels: '{alertname="KvdClock"}', value: 1}
          - {labels: '{alertname="KvdCorruption"}', value: 1}
          - {labels: '{alertname="KvdOneReadMismatch"}', value: 1}
          - {labels: '{alertname="KvdDeletesWait"}', value: 1}
          - {labels: '{alertname="KvdDiskFull"}', value: 1}
          - {labels: '{alertname="KvdDiskSlow"}', value: 1}
          - {labels: '{alertname="KvdHintsPile"}', value: 1}
          - {labels: '{alertname="KvdWritesHeld"}', value: 1}
          - {labels: '{alertname="KvdHeldWritesDropped"}', value: 1}
          - {labels: '{alertname="KvdHeldWritesLost"}', value: 1}
          - {labels: '{alertname="KvdMoveStuck"}', value: 1}
          - {labels: '{alertname="KvdOverloaded"}', value: 1}
          - {labels: '{alertname="KvdQuorumLost"}', value: 1}
          - {labels: '{alertname="KvdRequestsFail"}', value: 1}
          - {labels: '{alertname="KvdSlow"}', value: 1}
          - {labels: '{alertname="KvdUnverified"}', value: 1}
  - name: west has lost its local quorum, and east is only out of its reach
    interval: 1m
    input_series:
      - {series: 'kvd_region_partitions_without_quorum{job="kvd",instance="a",target_region="east"}', values: '0x9'}
      - {series: 'kvd_region_partitions_without_quorum{job="kvd",instance="a",target_region="west"}', values: '16x9'}
      - {series: 'kvd_region_partitions_without_quorum{job="kvd",instance="b",target_region="east"}', values: '16x9'}
      - {series: 'kvd_region_partitions_without_quorum{job="kvd",instance="b",target_region="west"}', values: '16x9'}
    promql_expr_test:
      - expr: count by (target_region) (ALERTS{alertname="KvdRegionQuorumLost", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{target_region="west"}', value: 1}
  - name: much is used, but nothing runs out
    interval: 1m
    input_series:
      - {series: 'kvd_disk_size_bytes{job="kvd",instance="a"}', values: '1000x90'}
      - {series: 'kvd_disk_reserve_bytes{job="kvd",instance="a"}', values: '50x90'}
      - {series: 'kvd_disk_free_bytes{job="kvd",instance="a"}', values: '240x90'}
      - {series: 'kvd_disk_free_ratio{job="kvd",instance="a"}', values: '0.2x90'}
      - {series: 'kvd_disk_missing_bytes{job="kvd",instance="a"}', values: '0x90'}
      - {series: 'kvd_bucket_quota_bytes{job="kvd",instance="a",bucket="b"}', values: '1000x90'}
      - {series: 'kvd_bucket_used_bytes{job="kvd",instance="a",bucket="b"}', values: '850x90'}
      - {series: 'kvd_capacity_max{job="kvd",instance="a",resource="backups"}', values: '64x90'}
      - {series: 'kvd_capacity_used{job="kvd",instance="a",resource="backups"}', values: '57x90'}
      - {series: 'kvd_connections_max{job="kvd",instance="a"}', values: '100x90'}
      - {series: 'kvd_connections{job="kvd",instance="a",kind="client"}', values: '90x90'}
      - {series: 'kvd_throttled_total{job="kvd",instance="a",limit="user"}', values: '0+10x90'}
      - {series: 'kvd_partitions_dirty{job="kvd",instance="a",target="n2"}', values: '0x50 3x40'}
      - {series: 'kvd_audit_events_total{job="kvd",instance="a",result="failed"}', values: '4x90'}
      - {series: 'kvd_client_certificate_remaining_seconds{job="kvd",instance="a"}', values: '2000000x90'}
      - {series: 'kvd_client_password_remaining_seconds{job="kvd",instance="a"}', values: '90000x90'}
      - {series: 'kvd_state{job="kvd",instance="a",state="restart_blocked"}', values: '0x90'}
      - {series: 'kvd_consecutive_crashes{job="kvd",instance="a"}', values: '4x90'}
      - {series: 'kvd_restore_incomplete{job="kvd",instance="a"}', values: '0x70 1x20'}
    alert_rule_test:
      - {eval_time: 80m, alertname: KvdDiskFills, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdCompactionBlocked, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdQuotaFills, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdNearLimit, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdConnectionsNearLimit, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdRateLimited, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdReplicaBehind, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdAuditFails, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdClientCertificateEnds, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdClientPasswordEnds, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdCannotRestart, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdCrashLoop, exp_alerts: []}
      - {eval_time: 80m, alertname: KvdRestoreIncomplete, exp_alerts: []}
  - name: short-lived certificates that are renewed in time on a, and not on b, which also keeps crashing
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x1000'}
      - {series: 'kvd_certificate_lifetime_seconds{job="kvd",instance="a"}', values: '86400x20'}
      - {series: 'kvd_certificate_lifetime_seconds{job="kvd",instance="b"}', values: '86400x20'}
      - {series: 'kvd_certificate_remaining_seconds{job="kvd",instance="a"}', values: '30000x20'}
      - {series: 'kvd_certificate_ending_seconds{job="kvd",instance="b"}', values: '9000x20'}
      - {series: 'kvd_client_certificate_remaining_seconds{job="kvd",instance="a"}', values: '9000x20'}
      - {series: 'kvd_client_certificate_remaining_seconds{job="kvd",instance="b"}', values: '9000x20'}
      - {series: 'kvd_client_certificate_overdue{job="kvd",instance="a"}', values: '0x20'}
      - {series: 'kvd_client_certificate_overdue{job="kvd",instance="b"}', values: '1x20'}
      - {series: 'kvd_consecutive_crashes{job="kvd",instance="a"}', values: '1x20'}
      - {series: 'kvd_consecutive_crashes{job="kvd",instance="b"}', values: '5x20'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KvdCertificateEnds",instance="b"}', value: 1}
          - {labels: '{alertname="KvdClientCertificateEnds",instance="b"}', value: 1}
          - {labels: '{alertname="KvdCrashLoop",instance="b"}', value: 1}
  - name: a CA ends beside a fresh short-lived certificate on a, and has a year left on b
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x1000'}
      - {series: 'kvd_certificate_lifetime_seconds{job="kvd",instance="a"}', values: '86400x20'}
      - {series: 'kvd_certificate_remaining_seconds{job="kvd",instance="a"}', values: '80000x20'}
      - {series: 'kvd_certificate_ending_seconds{job="kvd",instance="a"}', values: '260000x20'}
      - {series: 'kvd_certificate_ending_seconds{job="kvd",instance="b"}', values: '31000000x20'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KvdCertificateEnds",instance="a"}', value: 1}
  - name: everything is about to run out
    interval: 1m
    input_series:
      - {series: 'up{job="kvd",instance="a"}', values: '1x1000'}
      - {series: 'kvd_disk_size_bytes{job="kvd",instance="a"}', values: '1000x90'}
      - {series: 'kvd_disk_reserve_bytes{job="kvd",instance="a"}', values: '50x90'}
      - {series: 'kvd_disk_free_bytes{job="kvd",instance="a"}', values: '240-1x90'}
      - {series: 'kvd_disk_free_ratio{job="kvd",instance="a"}', values: '0.2x90'}
      - {series: 'kvd_disk_missing_bytes{job="kvd",instance="a"}', values: '9x90'}
      - {series: 'kvd_bucket_quota_bytes{job="kvd",instance="a",bucket="b"}', values: '1000x90'}
      - {series: 'kvd_bucket_used_bytes{job="kvd",instance="a",bucket="b"}', values: '500+2x90'}
      - {series: 'kvd_capacity_max{job="kvd",instance="a",resource="backups"}', values: '64x90'}
      - {series: 'kvd_capacity_used{job="kvd",instance="a",resource="backups"}', values: '58x90'}
      - {series: 'kvd_connections_max{job="kvd",instance="a"}', values: '100x90'}
      - {series: 'kvd_connections{job="kvd",instance="a",kind="client"}', values: '91x90'}
      - {series: 'kvd_throttled_total{job="kvd",instance="a",limit="user"}', values: '0+100x90'}
      - {series: 'kvd_partitions_dirty{job="kvd",instance="a",target="n2"}', values: '3x90'}
      - {series: 'kvd_audit_events_total{job="kvd",instance="a",result="failed"}', values: '0+1x90'}
      - {series: 'kvd_client_certificate_remaining_seconds{job="kvd",instance="a"}', values: '1000000x90'}
      - {series: 'kvd_client_password_remaining_seconds{job="kvd",instance="a"}', values: '80000x90'}
      - {series: 'kvd_state{job="kvd",instance="a",state="restart_blocked"}', values: '1x90'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="KvdDiskFills"}', value: 1}
          - {labels: '{alertname="KvdCompactionBlocked"}', value: 1}
          - {labels: '{alertname="KvdQuotaFills"}', value: 1}
          - {labels: '{alertname="KvdNearLimit"}', value: 1}
          - {labels: '{alertname="KvdConnectionsNearLimit"}', value: 1}
          - {labels: '{alertname="KvdRateLimited"}', value: 1}
          - {labels: '{alertname="KvdReplicaBehind"}', value: 1}
          - {labels: '{alertname="KvdAuditFails"}', value: 1}
          - {labels: '{alertname="KvdClientCertificateEnds"}', value: 1}
          - {labels: '{alertname="KvdClientPasswordEnds"}', value: 1}
          - {labels: '{alertname="KvdCannotRestart"}', value: 1}

replication_lib = static_library('replication',
  'acceptor.c', 'actions.c', 'ahead.c', 'answer.c', 'change.c', 'cluster_map.c', 'core.c', 'detector.c', 'disk_watch.c', 'driver.c',
  'exchange.c', 'exchange_keys.c', 'explain.c', 'fate.c', 'form.c', 'gc.c', 'gc_member.c', 'gc_session.c', 'health.c', 'hello.c',
  'hint_credit.c', 'hint_hand.c', 'hint_push.c', 'hint_replay.c', 'hints.c', 'inbox.c', 'leaving.c', 'ledger.c',
  'ledger_row.c', 'level.c', 'map_acceptor.c', 'map_draft.c', 'map_image.c', 'map_register.c', 'map_spread.c',
  'membership.c', 'membership_rules.c', 'memory.c', 'move.c', 'move_copy.c', 'move_source.c', 'move_status.c',
  'nearest.c', 'newcomer.c', 'node_core.c', 'op.c', 'op_decide.c', 'op_direct.c', 'op_forward.c', 'op_get.c', 'op_heard.c', 'op_internal.c', 'op_ledger.c',
  'op_put.c', 'op_row.c', 'op_scan.c', 'op_trace.c', 'op_update.c', 'pace.c', 'page.c', 'partition.c', 'placement.c',
  'prediction.c', 'probe.c', 'receipt.c', 'record.c', 'record_cache.c', 'relocation.c', 'repair.c', 'replica.c', 'request.c', 'rescue.c',
  'scrub.c', 'served.c', 'session.c', 'setback.c', 'slot.c', 'staleness.c', 'timeline.c', 'tree.c', 'tree_load.c', 'tree_rows.c', 'tree_serve.c', 'turn.c', 'voters.c',
  include_directories: root_inc, dependencies: [base_dep], pic: true)
replication_dep = declare_dependency(link_with: replication_lib, include_directories: root_inc, dependencies: [base_dep])

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'behind', 'suite': 'unit', 'sources': files('test_behind.c', '../core_cluster.c'),
  'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'change_collection', 'suite': 'unit', 'sources': files('test_change_collection.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'change_update', 'suite': 'unit', 'sources': files('test_change_update.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'combine', 'suite': 'unit', 'sources': files('paxos/test_combine.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'core_regions', 'suite': get_option('mutants') ? 'mutants' : 'unit',
  'sources': files('test_regions.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'core_strong', 'suite': 'unit', 'sources': files('test_core_strong.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'fate', 'suite': 'unit', 'sources': files('paxos/test_fate.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'hints', 'suite': 'unit', 'sources': files('test_hints.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'joint', 'suite': 'unit', 'sources': files('test_joint.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'levels', 'suite': 'unit', 'sources': files('test_levels.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'local', 'suite': 'unit', 'sources': files('test_local.c', '../core_cluster.c', '../move_story.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'no_sync', 'suite': 'unit', 'sources': files('test_no_sync.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'op_trace', 'suite': 'unit', 'sources': files('test_op_trace.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'outcome', 'suite': 'unit', 'sources': files('paxos/test_outcome.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'prepare', 'suite': 'unit', 'sources': files('paxos/test_prepare.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'replies', 'suite': 'unit', 'sources': files('test_replies.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'staleness', 'suite': 'unit', 'sources': files('test_staleness.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'strong_reads', 'suite': 'unit', 'sources': files('test_strong_reads.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'update', 'suite': 'unit', 'sources': files('paxos/test_update.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'packed_reply', 'suite': 'unit', 'sources': files('paxos/test_packed_reply.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'watermark', 'suite': 'unit', 'sources': files('test_watermark.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'reap', 'suite': 'unit', 'sources': files('test_reap.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

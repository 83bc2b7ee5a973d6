# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'core_txn', 'suite': get_option('mutants') ? 'mutants' : 'unit',
  'sources': files('test_txn.c', 'bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'core_new_bucket', 'suite': get_option('mutants') ? 'mutants' : 'unit',
  'sources': files('test_new_bucket.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'core_commit', 'suite': get_option('mutants') ? 'mutants' : 'unit',
  'sources': files('test_commit.c', 'bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'batch_read', 'suite': 'unit',
  'sources': files('test_batch_read.c', 'bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'txn_rows', 'suite': 'unit',
  'sources': files('test_txn_rows.c', 'bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'origins', 'suite': 'unit',
  'sources': files('test_origins.c', 'bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'large_values', 'suite': 'unit',
  'sources': files('test_large_values.c', 'bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'locks', 'suite': 'unit',
  'sources': files('test_locks.c', 'bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'gc', 'suite': 'unit', 'sources': files('test_gc.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'gc_indexed', 'suite': 'unit', 'sources': files('test_gc.c', '../core_cluster.c'), 'args': ['--due-index'],
  'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'due', 'suite': get_option('mutants') ? 'mutants' : 'unit',
  'sources': files('test_due.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'unfinished', 'suite': get_option('mutants') ? 'mutants' : 'unit',
  'sources': files('test_unfinished.c', '../txn/bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

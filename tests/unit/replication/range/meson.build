# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'range', 'suite': get_option('mutants') ? 'mutants' : 'unit',
  'sources': files('test_range.c', '../core_cluster.c'),
  'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'strong_scans', 'suite': 'unit', 'sources': files('test_strong_scans.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

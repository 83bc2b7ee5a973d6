# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'cluster_map', 'suite': 'unit', 'sources': files('test_cluster_map.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'quorum', 'suite': 'unit', 'sources': files('test_quorum.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'record', 'suite': 'unit', 'sources': files('test_record.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'catalog', 'suite': 'unit', 'sources': files('test_catalog.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'merge', 'suite': 'unit', 'sources': files('test_merge.c', 'merge_sides.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'merge_histories', 'suite': 'unit', 'timeout': 300, 'deps': [replication_dep, cmocka_dep],
  'sources': files('test_merge_histories.c', 'merge_orders.c', 'merge_sides.c')}
kv_tests += {'name': 'clock_periods', 'suite': 'unit', 'sources': files('test_clock_periods.c'), 'deps': [replication_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'detector', 'suite': 'unit', 'sources': files('test_detector.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'nearest', 'suite': 'unit', 'sources': files('test_nearest.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'backlog', 'suite': 'unit', 'sources': files('test_backlog.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'transfer', 'suite': 'unit', 'sources': files('test_transfer.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'revert_detector', 'suite': 'unit', 'sources': files('test_revert_detector.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'window', 'suite': 'unit', 'sources': files('test_window.c'), 'deps': [replication_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'tree_usage', 'suite': 'unit', 'sources': files('test_tree_usage.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'tree', 'suite': ['unit', 'threads'], 'sources': files('test_tree.c', '../ledger_bench.c'), 'deps': [server_dep, storage_rocks_dep, cmocka_dep], 'timeout': 60}

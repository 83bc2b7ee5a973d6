# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'gc', 'suite': 'unit', 'sources': files('test_gc.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

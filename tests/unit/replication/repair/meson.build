# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'exchange', 'suite': 'unit', 'sources': files('test_exchange.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep], 'timeout': 120}

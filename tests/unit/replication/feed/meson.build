# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'expiry', 'suite': 'unit', 'sources': files('test_expiry.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

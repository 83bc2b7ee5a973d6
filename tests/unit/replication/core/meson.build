# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'disk_watch', 'suite': 'unit', 'sources': files('test_disk_watch.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'pace', 'suite': 'unit', 'sources': files('test_pace.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'page', 'suite': 'unit', 'sources': files('test_page.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'setback', 'suite': 'unit', 'sources': files('test_setback.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

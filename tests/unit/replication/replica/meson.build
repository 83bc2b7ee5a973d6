# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'acceptor', 'suite': 'unit', 'sources': files('test_acceptor.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'evidence', 'suite': 'unit', 'sources': files('test_evidence.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'ledger', 'suite': 'unit', 'sources': files('test_ledger.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'ledger_pages', 'suite': 'unit', 'sources': files('test_ledger_pages.c', '../ledger_bench.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'ledger_steps', 'suite': 'unit', 'sources': files('test_ledger_steps.c', '../ledger_bench.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'offer', 'suite': 'unit', 'sources': files('test_offer.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'partition', 'suite': 'unit', 'sources': files('test_partition.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'record_cache', 'suite': 'unit', 'sources': files('test_record_cache.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'rescue', 'suite': 'unit', 'sources': files('test_rescue.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'slot', 'suite': 'unit', 'sources': files('test_slot.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'held', 'suite': 'unit', 'sources': files('test_held.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

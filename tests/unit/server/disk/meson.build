# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'brake', 'suite': 'server', 'sources': files('test_brake.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'commit', 'suite': 'server', 'sources': files('test_commit.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'diskkey', 'suite': 'unit', 'sources': files('test_diskkey.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'identity', 'suite': 'unit', 'sources': files('test_identity.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'lives', 'suite': ['unit', 'server'], 'sources': files('test_lives.c'), 'deps': [server_dep, storage_dep, cmocka_dep]}
kv_tests += {'name': 'reclaim', 'suite': 'server', 'sources': files('test_reclaim.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'packer', 'suite': 'server', 'sources': files('test_packer.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'savings', 'suite': 'server', 'sources': files('test_savings.c'), 'deps': [server_dep, cmocka_dep]}

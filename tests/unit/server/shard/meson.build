# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'admission', 'suite': 'unit', 'sources': files('test_admission.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'dispatch', 'suite': 'unit', 'sources': files('test_dispatch.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'memory_bound', 'suite': 'unit', 'sources': files('test_memory_bound.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'parcel', 'suite': 'unit', 'sources': files('test_parcel.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'poll_room', 'suite': 'unit', 'sources': files('test_poll_room.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'shard_memory', 'suite': 'server', 'sources': files('test_shard_memory.c'), 'deps': [server_dep, cmocka_dep, jemalloc_dep]}
kv_tests += {'name': 'shard_sched', 'suite': 'server', 'sources': files('test_shard_sched.c'), 'deps': [server_dep, cmocka_dep]}

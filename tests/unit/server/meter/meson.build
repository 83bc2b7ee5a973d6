# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'hot_keys', 'suite': 'unit', 'sources': files('test_hot_keys.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'latency_window', 'suite': 'unit', 'sources': files('test_latency_window.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'traces', 'suite': 'unit', 'sources': files('test_traces.c'), 'deps': [server_dep, cmocka_dep]}

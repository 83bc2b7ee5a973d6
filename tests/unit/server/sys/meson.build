# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'address', 'suite': 'unit', 'sources': files('test_address.c'), 'deps': [config_dep, cmocka_dep]}
kv_tests += {'name': 'chores', 'suite': 'server', 'sources': files('test_chores.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'listener', 'suite': 'server', 'sources': files('test_listener.c', '../../../support/wire.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'loop', 'suite': 'server', 'sources': files('test_loop.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'mpsc', 'suite': 'server', 'sources': files('test_mpsc.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'unit_sandbox', 'suite': 'server', 'sources': files('test_unit_sandbox.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'workspace', 'suite': 'unit', 'sources': files('test_workspace.c'), 'deps': [budget_dep, cmocka_dep]}

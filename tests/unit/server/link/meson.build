# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'conn', 'suite': 'server', 'sources': files('test_conn.c', '../../../support/wire.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'conn_round', 'suite': 'server', 'sources': files('test_conn_round.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'outq', 'suite': 'unit', 'sources': files('test_outq.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'flow', 'suite': 'unit', 'sources': files('test_flow.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'pages', 'suite': 'unit', 'sources': files('test_pages.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'peer', 'suite': 'server', 'sources': files('test_peer.c', '../../../support/resolver.c', '../../../support/wire.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'peerq', 'suite': 'unit', 'sources': files('test_peerq.c'), 'deps': [server_dep, cmocka_dep]}

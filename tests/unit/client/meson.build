# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'client', 'suite': ['unit', 'threads'], 'sources': files('test_client.c', '../../support/bed.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep], 'timeout': 120}
kv_tests += {'name': 'client_cluster', 'suite': ['unit', 'threads'], 'sources': files('test_client_cluster.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_ledger', 'suite': ['unit', 'threads'], 'sources': files('test_client_ledger.c', '../../support/bed.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_session', 'suite': ['unit', 'threads'], 'sources': files('test_client_session.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_trace', 'suite': 'unit', 'sources': files('test_client_trace.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_updates', 'suite': ['unit', 'threads'], 'sources': files('test_client_updates.c', '../../support/bed.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep], 'timeout': 120}
kv_tests += {'name': 'cluster_clock', 'suite': 'unit', 'sources': files('test_cluster_clock.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'congestion', 'suite': 'unit', 'sources': files('test_congestion.c'), 'deps': [client_dep, cmocka_dep]}
# Not in the suite threads: the thread sanitizer allows no new thread after a fork.
kv_tests += {'name': 'fork', 'suite': 'unit', 'sources': files('test_fork.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep], 'timeout': 120}
kv_tests += {'name': 'link', 'suite': ['unit', 'threads'], 'sources': files('test_link.c', '../../support/fake_server.c', '../../support/fake_store.c', '../../support/resolver.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'options', 'suite': 'unit', 'sources': files('test_options.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'route', 'suite': 'unit', 'sources': files('test_route.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'progress', 'suite': 'unit', 'sources': files('test_progress.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'snitch', 'suite': 'unit', 'sources': files('test_snitch.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'suspend', 'suite': ['unit', 'threads'], 'sources': files('test_suspend.c', '../../support/bed.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep],
  'link_args': '-Wl,--wrap=clock_gettime'}
kv_tests += {'name': 'write_id', 'suite': 'unit', 'sources': files('test_write_id.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'scan_sort', 'suite': 'unit', 'sources': files('test_scan_sort.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_txn', 'suite': ['unit', 'threads'], 'sources': files('test_txn.c', '../../support/bed.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_watch', 'suite': ['unit', 'threads'], 'sources': files('test_watch.c', '../../support/bed.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_order', 'suite': ['unit', 'threads'], 'sources': files('test_order.c', '../../support/bed.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_guest', 'suite': ['unit', 'threads'], 'sources': files('test_guest.c', '../../support/bed.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep],
  'link_args': '-Wl,--wrap=malloc,--wrap=realloc'}
kv_tests += {'name': 'client_types', 'suite': 'unit', 'sources': files('test_types.c'), 'deps': [client_dep, cmocka_dep]}
kv_tests += {'name': 'client_faults', 'suite': ['unit', 'threads'], 'sources': files('test_faults.c', '../../support/fake_server.c', '../../support/fake_store.c'), 'deps': [client_dep, cmocka_dep],
  'link_args': '-Wl,--wrap=clock_gettime', 'timeout': 120}

# SPDX-License-Identifier: Apache-2.0
kv_tests_before = kv_tests
kv_tests = []
subdir('model')
subdir('plan')
subdir('core')
subdir('peers')
subdir('tree')
subdir('replica')
subdir('op')
subdir('held')
subdir('repair')
subdir('gc')
subdir('range')
subdir('move')
subdir('cluster')
subdir('txn')
subdir('pages')
subdir('feed')

kv_tests += {'name': 'core_explain', 'suite': 'unit', 'sources': files('test_core_explain.c', 'core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'core_peers', 'suite': 'unit', 'sources': files('test_core_peers.c', 'core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'core_steps', 'suite': 'unit', 'sources': files('test_core_steps.c', 'core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}
kv_tests += {'name': 'full_disks', 'suite': 'unit', 'sources': files('test_full_disks.c', 'core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

# Any of these may run cores on tests/support/host.h.
foreach t : kv_tests
  kv_tests_before += t + {'deps': t['deps'] + [host_dep]}
endforeach
kv_tests = kv_tests_before

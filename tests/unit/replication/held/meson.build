# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'held_writes', 'suite': 'unit',
  'sources': files('test_held_writes.c', '../txn/bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'flusher', 'suite': 'unit',
  'sources': files('test_flusher.c', '../txn/bank.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep]}

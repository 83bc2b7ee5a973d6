# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'leaving', 'suite': 'unit', 'sources': files('test_leaving.c', '../move_story.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep], 'timeout': 120}
kv_tests += {'name': 'move', 'suite': 'unit', 'sources': files('test_move.c', '../move_story.c', '../core_cluster.c'), 'deps': [replication_dep, proto_dep, cmocka_dep], 'timeout': 120}

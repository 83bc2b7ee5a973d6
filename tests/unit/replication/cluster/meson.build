# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'driver', 'suite': 'unit', 'sources': files('test_driver.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'map_register', 'suite': get_option('mutants') ? 'mutants' : 'unit', 'sources': files('test_map_register.c', '../map_world.c'), 'deps': [replication_dep, cmocka_dep], 'timeout': 300}
kv_tests += {'name': 'membership', 'suite': 'unit', 'sources': files('test_membership.c', '../map_world.c', '../member_bed.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'relocation', 'suite': 'unit', 'sources': files('test_relocation.c', '../map_world.c', '../member_bed.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'shape', 'suite': 'unit', 'sources': files('test_shape.c'), 'deps': [replication_dep, cmocka_dep]}

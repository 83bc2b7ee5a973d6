# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'coll_encoding', 'suite': 'unit', 'sources': files('test_encoding.c'), 'deps': [collection_dep, cmocka_dep]}
kv_tests += {'name': 'coll_command', 'suite': 'unit', 'sources': files('test_command.c'), 'deps': [collection_dep, cmocka_dep]}
kv_tests += {'name': 'coll_groups', 'suite': 'unit', 'sources': files('test_groups.c', '../../support/paged.c'), 'deps': [collection_dep, cmocka_dep]}
kv_tests += {'name': 'coll_tree', 'suite': 'unit', 'sources': files('test_tree.c', '../../support/paged.c'), 'deps': [collection_dep, cmocka_dep]}
kv_tests += {'name': 'coll_salvage', 'suite': 'unit', 'sources': files('test_salvage.c', '../../support/paged.c'), 'deps': [collection_dep, cmocka_dep]}
kv_tests += {'name': 'coll_field_expiry', 'suite': 'unit', 'sources': files('test_field_expiry.c', '../../support/paged.c'), 'deps': [collection_dep, cmocka_dep]}

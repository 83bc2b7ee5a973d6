# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'placement', 'suite': 'unit', 'sources': files('test_placement.c'), 'deps': [replication_dep, cmocka_dep]}

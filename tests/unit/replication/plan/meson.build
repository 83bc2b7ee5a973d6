# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'placement', 'suite': 'unit', 'sources': files('test_placement.c'), 'deps': [replication_dep, cmocka_dep]}
kv_tests += {'name': 'plan_regions', 'suite': 'unit', 'sources': files('test_regions.c', '../../../support/msg_diff.c', '../../../support/msg_diff_change.c'), 'deps': [replication_dep, cmocka_dep]}

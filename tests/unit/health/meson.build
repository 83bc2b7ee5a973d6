# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'cluster_health', 'suite': 'unit', 'sources': files('test_cluster_health.c'), 'deps': [health_dep, cmocka_dep]}
kv_tests += {'name': 'skew', 'suite': 'unit', 'sources': files('test_skew.c'), 'deps': [health_dep, cmocka_dep]}

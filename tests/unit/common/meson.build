# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'backup_dir', 'suite': 'unit', 'sources': files('test_backup_dir.c'), 'deps': [common_dep, cmocka_dep],
  'link_args': '-Wl,--wrap=readdir64'}
kv_tests += {'name': 'cluster_health', 'suite': 'unit', 'sources': files('test_cluster_health.c'), 'deps': [common_dep, cmocka_dep]}
kv_tests += {'name': 'skew', 'suite': 'unit', 'sources': files('test_skew.c'), 'deps': [common_dep, cmocka_dep]}

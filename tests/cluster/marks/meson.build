# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'cluster_marks', 'suite': ['cluster'], 'sources': files('test_marks.c'),
  'deps': [cluster_dep, cmocka_dep], 'args': [kvd, kvd_preload], 'timeout': 300}

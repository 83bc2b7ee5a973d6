# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'cluster_regions', 'suite': ['cluster'], 'sources': files('test_regions.c'),
  'deps': [cluster_dep, cmocka_dep], 'args': [kvd, kvd_preload], 'timeout': 300}
kv_tests += {'name': 'cluster_near_regions', 'suite': ['cluster'], 'sources': files('test_near_regions.c'),
  'deps': [cluster_dep, cmocka_dep], 'args': [kvd, kvd_preload], 'timeout': 300}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'cluster_scripts', 'suite': ['cluster', 'threads'], 'sources': files('test_scripts.c'),
  'deps': [cluster_dep, cmocka_dep, hiredis_dep], 'args': [kvd, kvd_preload], 'timeout': 300}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'keyspace', 'suite': 'unit', 'sources': files('test_keyspace.c'), 'deps': [storage_dep, cmocka_dep]}
kv_tests += {'name': 'omap', 'suite': 'unit', 'sources': files('test_omap.c'), 'deps': [storage_dep, cmocka_dep]}
kv_tests += {'name': 'row_read', 'suite': 'unit', 'sources': files('test_row_read.c'), 'deps': [storage_dep, cmocka_dep]}
kv_tests += {'name': 'wal_check', 'suite': 'unit', 'sources': files('test_wal_check.c'), 'deps': [storage_dep, cmocka_dep]}
kv_tests += {'name': 'cipher', 'suite': 'unit', 'sources': files('test_cipher.c'), 'deps': [storage_cipher_dep, threads_dep, cmocka_dep]}
kv_tests += {'name': 'cache_admission', 'suite': 'unit', 'sources': files('test_cache_admission.c'), 'deps': [storage_dep, cmocka_dep]}
kv_tests += {'name': 'packed_row', 'suite': 'unit', 'sources': files('test_packed_row.c'), 'deps': [storage_packed_dep, cmocka_dep]}
kv_tests += {'name': 'throttle_policy', 'suite': 'unit', 'sources': files('test_throttle_policy.c'), 'deps': [storage_dep, cmocka_dep]}
if isal_dep.found()
  kv_tests += {'name': 'rocks_crc', 'suite': 'unit', 'sources': files('test_rocks_crc.c'), 'deps': [rocks_crc_dep, base_dep, cmocka_dep]}
endif

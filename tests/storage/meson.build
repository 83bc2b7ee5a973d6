# One suite, two engines.
storage_suite = files('conformance.c', 'numbered.c')
kv_tests += {'name': 'conformance_mem', 'suite': 'storage', 'deps': [storage_dep, cmocka_dep],
  'sources': [storage_suite, files('test_conformance_mem.c')]}
kv_tests += {'name': 'conformance_rocks', 'suite': 'storage', 'deps': [storage_rocks_dep, cmocka_dep],
  'sources': [storage_suite, files('test_conformance_rocks.c')], 'timeout': 180, 'priority': 1}
kv_tests += {'name': 'damage', 'suite': 'storage', 'deps': [storage_rocks_dep, cmocka_dep],
  'sources': files('numbered.c', 'test_damage.c'), 'timeout': 180}
kv_tests += {'name': 'encrypted', 'suite': 'storage', 'deps': [storage_rocks_dep, cmocka_dep],
  'sources': [storage_suite, files('test_encrypted.c')], 'timeout': 180}
kv_tests += {'name': 'partition_scans', 'suite': 'storage', 'deps': [storage_rocks_dep, storage_dep, cmocka_dep],
  'sources': files('test_partition_scans.c'), 'timeout': 180}
kv_tests += {'name': 'memtables', 'suite': 'storage', 'deps': [storage_rocks_dep, cmocka_dep],
  'sources': files('test_memtables.c'), 'timeout': 180}
kv_tests += {'name': 'visibility', 'suite': 'storage', 'deps': [storage_rocks_dep, cmocka_dep],
  'sources': files('test_visibility.c')}

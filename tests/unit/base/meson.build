# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'arena', 'suite': 'unit', 'sources': files('test_arena.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'aside', 'suite': ['unit', 'threads'], 'sources': files('test_aside.c'), 'deps': [base_dep, cmocka_dep, threads_dep]}
kv_tests += {'name': 'base64', 'suite': 'unit', 'sources': files('test_base64.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'blob', 'suite': 'unit', 'sources': files('test_blob.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'buf', 'suite': 'unit', 'sources': files('test_buf.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'bytes', 'suite': 'unit', 'sources': files('test_bytes.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'clock', 'suite': 'unit', 'sources': files('test_clock.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'cover', 'suite': 'unit', 'sources': files('test_cover.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'decimal', 'suite': 'unit', 'sources': files('test_decimal.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'fd', 'suite': 'unit', 'sources': files('test_fd.c'), 'deps': [base_dep, cmocka_dep, threads_dep]}
kv_tests += {'name': 'hash', 'suite': 'unit', 'sources': files('test_hash.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'hist', 'suite': 'unit', 'sources': files('test_hist.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'hlc', 'suite': 'unit', 'sources': files('test_hlc.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'hmap', 'suite': 'unit', 'sources': files('test_hmap.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'iheap', 'suite': 'unit', 'sources': files('test_iheap.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'ilist', 'suite': 'unit', 'sources': files('test_ilist.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'jsonw', 'suite': 'unit', 'sources': files('test_jsonw.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'klog', 'suite': ['unit', 'threads'], 'sources': files('test_klog.c'), 'deps': [base_dep, cmocka_dep, jansson_dep, threads_dep]}
kv_tests += {'name': 'machine', 'suite': 'unit', 'sources': files('test_machine.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'panic', 'suite': 'unit', 'sources': files('test_panic.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'key_place', 'suite': 'unit', 'sources': files('test_key_place.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'pool', 'suite': 'unit', 'sources': files('test_pool.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'rng', 'suite': 'unit', 'sources': files('test_rng.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'status', 'suite': 'unit', 'sources': files('test_status.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'uuid', 'suite': 'unit', 'sources': files('test_uuid.c'), 'deps': [base_dep, cmocka_dep]}
kv_tests += {'name': 'striped', 'suite': ['unit', 'threads'], 'sources': files('test_striped.c'), 'deps': [base_dep, cmocka_dep, threads_dep]}
lz4_dep = dependency('liblz4', required: false) # comes with RocksDB on Debian
if lz4_dep.found()
  kv_tests += {'name': 'sample_value', 'suite': 'unit', 'sources': files('test_sample_value.c'), 'deps': [base_dep, lz4_dep, cmocka_dep]}
endif
kv_tests += {'name': 'region_list', 'suite': 'unit', 'sources': files('test_region_list.c'), 'deps': [base_dep, cmocka_dep]}

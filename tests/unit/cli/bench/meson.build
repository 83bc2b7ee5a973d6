# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'bench_tally', 'suite': 'unit', 'sources': files('test_bench_tally.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'zipf', 'suite': 'unit', 'sources': files('test_zipf.c'), 'deps': [cli_dep, cmocka_dep]}

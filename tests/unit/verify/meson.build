# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'shorten', 'suite': 'unit', 'sources': files('test_shorten.c'), 'deps': [verify_dep, cmocka_dep]}

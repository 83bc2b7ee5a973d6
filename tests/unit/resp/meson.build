# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'resp_failure', 'suite': 'unit', 'sources': files('test_resp_failure.c'), 'deps': [resp_dep, cmocka_dep]}
kv_tests += {'name': 'resp_glob', 'suite': 'unit', 'sources': files('test_resp_glob.c'), 'deps': [resp_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'doctor', 'suite': 'unit', 'sources': files('test_doctor.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'explain', 'suite': 'unit', 'sources': files('test_explain.c'), 'deps': [cli_dep, cmocka_dep]}

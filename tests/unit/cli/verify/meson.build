# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'verify_example', 'suite': 'unit', 'sources': files('test_verify_example.c'), 'deps': [cli_dep, verify_dep, jansson_dep, cmocka_dep]}
kv_tests += {'name': 'verify_plan', 'suite': 'unit', 'sources': files('test_verify_plan.c'), 'deps': [cli_dep, verify_dep, cmocka_dep]}
kv_tests += {'name': 'verify_customer', 'suite': 'unit', 'sources': files('test_verify_customer.c'), 'deps': [cli_dep, verify_dep, cmocka_dep]}

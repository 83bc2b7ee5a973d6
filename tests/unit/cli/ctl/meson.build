# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'args', 'suite': 'unit', 'sources': files('test_args.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'session_file', 'suite': 'unit', 'sources': files('test_session_file.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'output', 'suite': 'unit', 'sources': files('test_output.c'), 'deps': [cli_dep, cmocka_dep]}

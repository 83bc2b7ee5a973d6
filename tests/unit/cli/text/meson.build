# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'numeral', 'suite': 'unit', 'sources': files('test_numeral.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'rows', 'suite': 'unit', 'sources': files('test_rows.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'rows_header', 'suite': 'unit', 'sources': files('test_rows_header.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'terminal', 'suite': 'unit', 'sources': files('test_terminal.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'text', 'suite': 'unit', 'sources': files('test_text.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'words', 'suite': 'unit', 'sources': files('test_words.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'timestamp', 'suite': 'unit', 'sources': files('test_timestamp.c'), 'deps': [cli_dep, cmocka_dep]}

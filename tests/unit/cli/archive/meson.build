# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'archive_replay', 'suite': 'unit', 'sources': files('test_replay.c'), 'deps': [cli_dep, cmocka_dep]}
kv_tests += {'name': 'redo_log', 'suite': 'unit', 'sources': files('test_redo_log.c'), 'deps': [cli_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'backup_cover', 'suite': 'unit', 'sources': files('test_backup_cover.c'), 'deps': [cli_dep, cmocka_dep]}

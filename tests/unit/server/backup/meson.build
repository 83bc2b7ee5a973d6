# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'backup_merge', 'suite': 'unit', 'sources': files('test_backup_merge.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'backups', 'suite': 'server', 'sources': files('test_backups.c'), 'deps': [server_dep, cmocka_dep],
  'link_args': '-Wl,--wrap=unlinkat'}
kv_tests += {'name': 'recovery', 'suite': 'server', 'sources': files('test_recovery.c'), 'deps': [server_dep, cmocka_dep]}

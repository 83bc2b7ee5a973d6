# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'backup_dir', 'suite': 'unit', 'sources': files('test_backup_dir.c'), 'deps': [backup_dep, cmocka_dep],
  'link_args': '-Wl,--wrap=readdir64'}

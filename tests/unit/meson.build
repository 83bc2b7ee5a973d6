# SPDX-License-Identifier: Apache-2.0
# The folders mirror the source tree.
subdir('base')
subdir('resp')
subdir('collection')
subdir('backup')
subdir('health')
subdir('net')
subdir('verify')
subdir('proto')
subdir('replication')
subdir('storage')
subdir('server')
subdir('client')
subdir('cli')

kv_tests += {'name': 'environment', 'suite': 'unit', 'sources': files('test_environment.c'), 'deps': [base_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
subdir('sys')
subdir('config')
subdir('disk')
subdir('backup')
subdir('meter')
subdir('access')
subdir('link')
subdir('redis')
subdir('script')
subdir('shard')
subdir('status')

kv_tests += {'name': 'server', 'suite': 'server', 'sources': files('test_server.c', '../../support/wire.c'), 'deps': [server_dep, cmocka_dep], 'timeout': 180}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'resp_room', 'suite': 'server', 'sources': files('test_resp_room.c'), 'deps': [server_dep, cmocka_dep]}

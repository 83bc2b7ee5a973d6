# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'access_check', 'suite': 'unit', 'deps': [server_dep, cmocka_dep],
  'sources': files('test_check.c', '../../../support/msg_gen.c', '../../../support/msg_gen_change.c')}
kv_tests += {'name': 'login', 'suite': 'unit', 'sources': files('test_login.c'), 'deps': [server_dep, cmocka_dep],
  'link_args': ['-Wl,--wrap=password_verify', '-Wl,--wrap=clock_mono_us']}
kv_tests += {'name': 'password', 'suite': 'unit', 'sources': files('test_password.c'), 'deps': [server_dep, cmocka_dep],
  'link_args': ['-Wl,--wrap=EVP_PBE_scrypt']}
kv_tests += {'name': 'rate', 'suite': 'unit', 'sources': files('test_rate.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'audit', 'suite': 'unit', 'deps': [server_dep, cmocka_dep], 'link_args': ['-Wl,--wrap=audit_file_append'],
  'sources': files('test_audit.c', '../../../support/msg_gen.c', '../../../support/msg_gen_change.c')}

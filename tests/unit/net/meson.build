# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'tls', 'suite': 'unit', 'sources': files('test_tls.c', '../../support/certs.c'), 'deps': [net_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'dev_node', 'suite': 'unit', 'sources': files('test_dev_node.c'), 'deps': [cli_dep, cmocka_dep]}

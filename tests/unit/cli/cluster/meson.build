# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'disk_forecast', 'suite': 'unit', 'sources': files('test_disk_forecast.c'), 'deps': [cli_dep, cmocka_dep]}

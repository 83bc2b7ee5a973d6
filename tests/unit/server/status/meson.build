# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'exporter', 'suite': 'server', 'sources': files('test_exporter.c', '../../../support/resolver.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'http_request', 'suite': 'unit', 'sources': files('test_http_request.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'metrics', 'suite': 'unit', 'sources': files('test_metrics.c'), 'deps': [server_dep, cmocka_dep], 'args': [files('../../../../docs/reference/metrics.md')]}
kv_tests += {'name': 'trend', 'suite': 'unit', 'sources': files('test_trend.c'), 'deps': [server_dep, cmocka_dep]}

# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'config', 'suite': 'unit', 'sources': files('test_config.c'), 'deps': [config_dep, cmocka_dep, declare_dependency(compile_args: '-DSOURCE_ROOT="@0@"'.format(meson.project_source_root()))]}
kv_tests += {'name': 'join', 'suite': 'server', 'sources': files('test_join.c'), 'deps': [server_dep, cmocka_dep]}
kv_tests += {'name': 'settings', 'suite': 'unit', 'sources': files('test_settings.c'), 'deps': [server_dep, cmocka_dep]}

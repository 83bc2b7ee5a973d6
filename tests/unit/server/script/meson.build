# SPDX-License-Identifier: Apache-2.0
script_loop_sources = files('../../../../server/sys/loop.c', '../../../../server/sys/mpsc.c')
script_probe = executable('script_probe', 'probe.c', script_confine_sources, include_directories: root_inc,
  c_args: script_unsanitized, link_args: script_unsanitized)
kv_tests += {'name': 'script', 'suite': 'server', 'sources': files('test_script.c', 'fixture.c') + script_loop_sources,
  'deps': [script_dep, cmocka_dep], 'args': [kvd_script, script_probe], 'timeout': 120}
kv_tests += {'name': 'script_redis', 'suite': 'server', 'sources': files('test_script_redis.c', 'fixture.c') + script_loop_sources,
  'deps': [script_dep, resp_dep, cmocka_dep], 'args': [kvd_script, files('cases.txt')]}

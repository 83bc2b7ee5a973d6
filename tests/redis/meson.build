# SPDX-License-Identifier: Apache-2.0
# The Redis port of real nodes. tests/cli/meson.build registers these with its own, in the suite cli.
redis_tests = {}
foreach name : ['redis_bitmaps', 'redis_blocking', 'redis_channels', 'redis_clients', 'redis_collections',
  'redis_costs', 'redis_deletions', 'redis_diff', 'redis_diff_scripts', 'redis_gate', 'redis_groups', 'redis_info', 'redis_large',
  'redis_multi', 'redis_order', 'redis_port', 'redis_scripts', 'redis_sizes', 'redis_stranded', 'redis_streams']
  redis_tests += {name: [files(name + '.py'), kvctl, kvd]}
endforeach

test('redis_bitop', find_program('/usr/bin/python3'), args: ['-B', files('redis_bitop.py'), kvctl, kvd], suite: 'slow',
  protocol: 'tap', timeout: 400, is_parallel: false, priority: -1, depends: [kvctl, kvd])

# SPDX-License-Identifier: Apache-2.0
# The Redis port of real nodes.

python_tests += {
  'redis_bitmaps': {'args': [files('redis_bitmaps.py'), kvctl, kvd]},
  'redis_bitop': {'args': [files('redis_bitop.py'), kvctl, kvd], 'suite': 'slow', 'is_parallel': false,
    'priority': -1},
  'redis_blocking': {'args': [files('redis_blocking.py'), kvctl, kvd], 'suite': ['cli', 'sanitized']},
  'redis_channels': {'args': [files('redis_channels.py'), kvctl, kvd], 'suite': ['cli', 'sanitized']},
  'redis_clients': {'args': [files('redis_clients.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'redis_collections': {'args': [files('redis_collections.py'), kvctl, kvd], 'suite': ['cli', 'sanitized']},
  'redis_costs': {'args': [files('redis_costs.py'), kvctl, kvd]},
  'redis_deletions': {'args': [files('redis_deletions.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'redis_diff': {'args': [files('redis_diff.py'), kvctl, kvd]},
  'redis_diff_scripts': {'args': [files('redis_diff_scripts.py'), kvctl, kvd]},
  'redis_gate': {'args': [files('redis_gate.py'), kvctl, kvd]},
  'redis_groups': {'args': [files('redis_groups.py'), kvctl, kvd]},
  'redis_info': {'args': [files('redis_info.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'redis_large': {'args': [files('redis_large.py'), kvctl, kvd], 'suite': ['cli', 'sanitized'],
    'is_parallel': parallel_unless_sanitized},
  'redis_multi': {'args': [files('redis_multi.py'), kvctl, kvd]},
  'redis_order': {'args': [files('redis_order.py'), kvctl, kvd]},
  'redis_port': {'args': [files('redis_port.py'), kvctl, kvd], 'suite': ['cli', 'sanitized']},
  'redis_scripts': {'args': [files('redis_scripts.py'), kvctl, kvd], 'suite': ['cli', 'sanitized'],
    'is_parallel': parallel_unless_sanitized},
  'redis_sizes': {'args': [files('redis_sizes.py'), kvctl, kvd]},
  'redis_stranded': {'args': [files('redis_stranded.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'redis_streams': {'args': [files('redis_streams.py'), kvctl, kvd]},
}

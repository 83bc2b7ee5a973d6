# SPDX-License-Identifier: Apache-2.0
# What works while nodes are down, cut off or far apart.

python_tests += {
  'available': {'args': [files('available.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'catching_up': {'args': [files('catching_up.py'), kvctl, kvd]},
  'distant': {'args': [files('distant.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'firewall': {'args': [files('firewall.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'held_guards': {'args': [files('held_guards.py'), kvctl, kvd]},
  'held_tools': {'args': [files('held_tools.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'helper_keys': {'args': [files('helper_keys.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'last_node': {'args': [files('last_node.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'lone_region': {'args': [files('lone_region.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'long_sessions': {'args': [files('long_sessions.py'), kvctl, kvd]},
  'merging': {'args': [files('merging.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'one_down': {'args': [files('one_down.py'), kvctl, kvd]},
  'readiness': {'args': [files('readiness.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'shop': {'args': [files('shop.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'slow_link': {'args': [files('slow_link.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'timelines': {'args': [files('timelines.py'), kvctl, kvd, files('../../docs/guide/availability.md')]},
  'two_of_five': {'args': [files('two_of_five.py'), kvctl, kvd]},
}

# SPDX-License-Identifier: Apache-2.0
# A node's files: damage, power cuts, full disks and encryption at rest.

python_tests += {
  'compression': {'args': [files('compression.py'), kvctl, kvd, plant_record], 'suite': ['cli', 'slow']},
  'disks': {'args': [files('disks.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'encryption': {'args': [files('encryption.py'), kvctl, kvd]},
  # Filling the disks six times takes minutes, so the quick tests follow one way out.
  'full_disks_backup': {'args': [files('full_disks.py'), kvctl, kvd], 'suite': ['cli', 'slow'], 'timeout': 900,
    'priority': 2, 'env': {'KV_TEST_FILTER': 'removing_*'}},
  'full_disks_ways_out': {'args': [files('full_disks.py'), kvctl, kvd], 'suite': 'slow', 'timeout': 900,
    'priority': 2, 'env': {'KV_TEST_FILTER': '*'}},
  'inodes': {'args': [files('inodes.py'), kvctl, kvd]},
  'later_formats': {'args': [files('later_formats.py'), kvctl, kvd, kvd_next, plant_record]},
  'one_read': {'args': [files('one_read.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'overwrites': {'args': [files('overwrites.py'), kvctl, kvd]},
  'power': {'args': [files('power.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'revert': {'args': [files('revert.py'), kvctl, kvd]},
  'stored_kinds': {'args': [files('stored_kinds.py'), kvctl, kvd, list_kinds], 'suite': ['cli', 'slow']},
}

# SPDX-License-Identifier: Apache-2.0
# Starting nodes, changing the membership, and keeping a cluster in service.

python_tests += {
  'checks': {'args': [files('checks.py'), kvctl, kvd]},
  'initial': {'args': [files('initial.py'), kvctl, kvd], 'suite': 'insight'},
  'kvctl_plans': {'args': [files('plans.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'kvctl_shape': {'args': [files('shape.py'), kvctl, kvd]},
  'kvctl_zones': {'args': [files('zones.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'life_cycle': {'args': [files('life_cycle.py'), kvctl, kvd, files('../../common/proto/opcodes.h')],
    'suite': ['cli', 'sanitized'], 'is_parallel': parallel_unless_sanitized},
  'lost_region': {'args': [files('lost_region.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'mistakes': {'args': [files('mistakes.py'), kvctl, kvd, kvd_preload], 'suite': ['insight', 'slow']},
  'own_files': {'args': [files('own_files.py'), kvctl, kvd]},
  'platforms': {'args': [files('platforms.py'), kvctl, kvd, meson.project_source_root()], 'suite': 'insight',
    'timeout': 300},
  'pressure': {'args': [files('pressure.py'), kvctl, kvd], 'timeout': 300},
  'region_changes': {'args': [files('region_changes.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'renewal': {'args': [files('renewal.py'), kvctl, kvd]},
  'reports': {'args': [files('reports.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'running': {'args': [files('running.py'), kvctl, kvd, kvd_preload], 'suite': ['insight', 'slow']},
  'running_out': {'args': [files('running_out.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'source_ports': {'args': [files('source_ports.py'), kvctl, kvd]},
  'stalled_readers': {'args': [files('stalled_readers.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
}

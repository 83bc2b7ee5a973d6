# SPDX-License-Identifier: Apache-2.0
# Buckets, quotas, scans, transactions and watches.

python_tests += {
  'databases': {'args': [files('databases.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'kvctl_buckets': {'args': [files('buckets.py'), kvctl, kvd]},
  'kvctl_scan': {'args': [files('scan.py'), kvctl, kvd]},
  'quota': {'args': [files('quota.py'), kvctl, kvd]},
  'txn': {'args': [files('txn.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  # It keeps every core busy, so it runs alone, and in one phase only.
  'txn_large': {'args': [files('txn_large.py'), kvctl, kvd], 'suite': 'slow', 'is_parallel': false,
    'priority': -1},
  'finding': {'args': [files('finding.py'), kvctl, kvd]},
  'watch': {'args': [files('watch.py'), kvctl, kvd, follow_config]},
}

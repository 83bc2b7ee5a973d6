# SPDX-License-Identifier: Apache-2.0
# Backups, archives, restores and standbys.

python_tests += {
  'kvctl_archive': {'args': [files('archive.py'), kvctl, kvd]},
  'kvctl_archive_faults': {'args': [files('archive_faults.py'), kvctl, kvd], 'suite': 'slow', 'timeout': 900,
    'priority': 1},
  'kvctl_archive_status': {'args': [files('archive_status.py'), kvctl, kvd]},
  'kvctl_archive_storage': {'args': [files('archive_storage.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'kvctl_backup_checks': {'args': [files('backup_checks.py'), kvctl, kvd]},
  'kvctl_backup_txn': {'args': [files('backup_txn.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'kvctl_replaced': {'args': [files('replaced.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'kvctl_restore': {'args': [files('restore.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'kvctl_restore_expired': {'args': [files('restore_expired.py'), kvctl, kvd]},
  'kvctl_restore_shares': {'args': [files('restore_shares.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'kvctl_restore_state': {'args': [files('restore_state.py'), kvctl, kvd], 'suite': ['cli', 'slow']},
  'kvctl_wrong_clock': {'args': [files('wrong_clock.py'), kvctl, kvd]},
  'standby': {'args': [files('standby.py'), kvctl, kvd, files('../../common/proto/opcodes.h')]},
}

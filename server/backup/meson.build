# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'backup_catalog.c',
  'backup_deletions.c',
  'backup_hold.c',
  'backup_locks.c',
  'backup_merge.c',
  'backup_read.c',
  'backup_waiting.c',
  'backups.c',
  'encryption.c',
  'recovery.c',
  'recovery_order.c',
  'salvage.c',
  'salvage_catalog.c',
)

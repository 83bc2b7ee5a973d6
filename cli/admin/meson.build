# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'archive_intent.c',
  'backup_cover.c',
  'cmd_backup.c',
  'cmd_bucket.c',
  'cmd_change.c',
  'cmd_config.c',
  'cmd_restore.c',
  'cmd_role.c',
  'cmd_user.c',
  'new_bucket.c',
  'restore.c',
  'restore_buckets.c',
  'restore_catalog.c',
  'restore_login.c',
  'restore_settings.c',
)

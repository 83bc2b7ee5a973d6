# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'backup_cover.c',
  'cmd_backup.c',
  'cmd_bucket.c',
  'cmd_change.c',
  'cmd_config.c',
  'cmd_region.c',
  'cmd_restore.c',
  'cmd_role.c',
  'cmd_user.c',
  'listing.c',
)

# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'archive_intent.c',
  'restore.c',
  'restore_buckets.c',
  'restore_catalog.c',
  'restore_lease.c',
  'restore_login.c',
  'restore_progress.c',
  'restore_rows.c',
  'restore_sample.c',
  'restore_settings.c',
  'restore_target.c',
)

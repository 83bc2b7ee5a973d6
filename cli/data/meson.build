# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'cmd_data.c',
  'cmd_del_prefix.c',
  'cmd_export.c',
  'cmd_ledger.c',
  'cmd_load.c',
  'cmd_lock.c',
  'cmd_scan.c',
  'cmd_update.c',
  'hold.c',
  'job.c',
  'job_guard.c',
  'redis_bucket.c',
  'redis_source.c',
  'redis_url.c',
  'scan_options.c',
)

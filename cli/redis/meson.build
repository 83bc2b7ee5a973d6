# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'delta.c',
  'redis_changes.c',
  'redis_check.c',
  'redis_dump.c',
  'redis_fields.c',
  'redis_follow.c',
  'redis_groups.c',
  'redis_info.c',
  'redis_link.c',
  'redis_source.c',
  'redis_sync.c',
  'redis_url.c',
)

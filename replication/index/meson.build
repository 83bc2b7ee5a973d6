# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'due.c',
  'due_build.c',
  'expired_bytes.c',
  'index.c',
  'index_build.c',
  'lock_row.c',
  'unfinished.c',
  'unfinished_row.c',
)

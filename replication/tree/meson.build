# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'digest.c',
  'scrub.c',
  'tree.c',
  'tree_journal.c',
  'tree_load.c',
  'tree_rows.c',
  'tree_usage.c',
)

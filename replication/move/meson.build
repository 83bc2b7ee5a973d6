# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'leaving.c',
  'move.c',
  'move_copy.c',
  'move_invariants.c',
  'move_source.c',
)

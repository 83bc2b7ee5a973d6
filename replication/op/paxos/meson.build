# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'ballot.c',
  'combine.c',
  'decide.c',
  'direct.c',
  'doubt.c',
  'fate.c',
  'large_value.c',
  'op_delegate.c',
  'op_land.c',
  'op_rewrite.c',
  'recall.c',
  'rival.c',
  'turn.c',
)

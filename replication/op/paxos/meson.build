# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'ballot.c',
  'combine.c',
  'decide.c',
  'direct.c',
  'fairness.c',
  'fate.c',
  'in_doubt_changes.c',
  'large_value.c',
  'op_delegate.c',
  'op_land.c',
  'op_rewrite.c',
  'packed_reply.c',
  'retry_response.c',
  'turn.c',
)

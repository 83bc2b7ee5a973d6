# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'gc.c',
  'gc_invariants.c',
  'gc_member.c',
  'gc_session.c',
  'prune.c',
)

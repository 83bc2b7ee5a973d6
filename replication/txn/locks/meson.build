# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'acquire.c',
  'apply.c',
  'apply_serve.c',
  'late_copy.c',
  'debt.c',
  'fanout.c',
  'fate.c',
  'hold.c',
  'journal.c',
  'lock_serve.c',
  'locks.c',
  'look.c',
  'visit.c',
)

# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'acceptor.c',
  'acceptor_invariants.c',
  'ahead.c',
  'answer.c',
  'due_walk.c',
  'ledger.c',
  'ledger_row.c',
  'losers.c',
  'memory.c',
  'partition.c',
  'read_many.c',
  'record_cache.c',
  'replica.c',
  'rescue.c',
  'served.c',
  'slot.c',
)

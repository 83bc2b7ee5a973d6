# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'held.c',
  'held_clock.c',
  'held_expiry.c',
  'held_gate.c',
  'held_invariants.c',
  'held_store.c',
  'holder.c',
  'holder_write.c',
  'landing.c',
  'waiting_writes.c',
)

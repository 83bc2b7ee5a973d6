# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'derivation.c',
  'held.c',
  'held_gate.c',
  'held_invariants.c',
  'held_store.c',
  'landing.c',
  'waiting.c',
)

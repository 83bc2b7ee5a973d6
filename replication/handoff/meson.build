# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'hint_credit.c',
  'hint_hand.c',
  'hint_map.c',
  'hint_push.c',
  'hint_replay.c',
)

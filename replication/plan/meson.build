# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'first_layout.c',
  'layout.c',
  'map_draft.c',
  'map_image.c',
  'membership_rules.c',
  'placement.c',
  'region_rules.c',
  'shard_spread.c',
  'staged.c',
  'voters.c',
)

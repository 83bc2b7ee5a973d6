# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'map_draft.c',
  'map_image.c',
  'membership_rules.c',
  'placement.c',
  'voters.c',
)

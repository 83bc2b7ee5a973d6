# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'listing.c',
  'range.c',
  'range_held.c',
  'range_plan.c',
  'tidy.c',
)

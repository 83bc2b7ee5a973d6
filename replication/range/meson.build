# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'index_cleanup.c',
  'listing.c',
  'range.c',
  'range_held.c',
  'range_plan.c',
)

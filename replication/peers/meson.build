# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'backlog.c',
  'detector.c',
  'distance.c',
  'health.c',
  'map_spread.c',
  'nearest.c',
  'obstacle.c',
  'one_read.c',
  'probe.c',
  'reply.c',
  'transfer.c',
  'welcome.c',
  'witness.c',
)

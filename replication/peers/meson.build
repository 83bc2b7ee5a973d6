# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'backlog.c',
  'catch_up.c',
  'detector.c',
  'distance.c',
  'health.c',
  'isolation.c',
  'map_spread.c',
  'nearest.c',
  'one_read.c',
  'probe.c',
  'rejoin.c',
  'reply_clock.c',
  'revert_detector.c',
  'standing.c',
  'transfer.c',
  'window.c',
)

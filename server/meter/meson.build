# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'hot_keys.c',
  'latency_window.c',
  'map_log.c',
  'opstats.c',
  'process.c',
  'slow_ops.c',
  'traces.c',
)

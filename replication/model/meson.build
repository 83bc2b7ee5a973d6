# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'cluster_map.c',
  'record.c',
  'session.c',
)

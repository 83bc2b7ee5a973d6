# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'census.c',
  'overwrite.c',
  'policy.c',
  'quota.c',
  'sweep.c',
)

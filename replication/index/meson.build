# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'index.c',
  'index_build.c',
)

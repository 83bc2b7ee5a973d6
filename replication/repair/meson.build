# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'exchange.c',
  'exchange_keys.c',
  'repair.c',
  'tree_serve.c',
)

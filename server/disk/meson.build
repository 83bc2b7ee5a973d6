# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'catalog_store.c',
  'commit.c',
  'commit_group.c',
  'diskkey.c',
  'fatal.c',
  'identity.c',
  'lives.c',
  'map_store.c',
  'reclaim.c',
  'tree_store.c',
  'unfinished_replay.c',
  'watchdog.c',
)

# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'backup_space.c',
  'brake.c',
  'catalog_store.c',
  'commit.c',
  'commit_group.c',
  'disk_room.c',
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

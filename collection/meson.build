# SPDX-License-Identifier: Apache-2.0
# Hashes, sets, sorted sets and lists: their encoding and their commands, as pure functions.
collection_sources = files(
  'builder.c',
  'call.c',
  'cmd_combine.c',
  'cmd_hash.c',
  'cmd_list.c',
  'cmd_pick.c',
  'cmd_set.c',
  'cmd_zrange.c',
  'cmd_zset.c',
  'command.c',
  'draft.c',
  'edit.c',
  'encoding.c',
  'flush.c',
  'json.c',
  'node.c',
  'operand.c',
  'order.c',
  'page.c',
  'parts.c',
  'patch.c',
  'rewrite.c',
  'rope.c',
  'run.c',
  'tree.c',
  'view.c',
  'walk.c',
)
collection_lib = static_library('collection', collection_sources, include_directories: root_inc, dependencies: base_dep, pic: true)
collection_dep = declare_dependency(link_with: collection_lib, dependencies: base_dep)

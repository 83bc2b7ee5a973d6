# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'admin_reset.c',
  'admission.c',
  'dispatch.c',
  'doors.c',
  'gate.c',
  'intake.c',
  'node.c',
  'node_disk.c',
  'poll_room.c',
  'server_state.c',
  'shard.c',
  'shard_memory.c',
  'shard_route.c',
  'shard_sched.c',
  'throttle.c',
  'upkeep.c',
)

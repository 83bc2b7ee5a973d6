# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'bound_socket.c',
  'chores.c',
  'crash.c',
  'crash_streak.c',
  'file_watch.c',
  'files.c',
  'listener.c',
  'log_queue.c',
  'loop.c',
  'mpsc.c',
  'notify.c',
  'reader.c',
  'redis_errors.c',
  'release.c',
  'socket_owner.c',
)
budget_sources += files(
  'budget.c',
  'workspace.c',
)
config_sources += files(
  'address.c',
  'unit_sandbox.c',
)

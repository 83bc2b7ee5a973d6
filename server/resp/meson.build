# SPDX-License-Identifier: Apache-2.0
resp_syntax_sources += files(
  'resp_parse.c',
)
server_sources += files(
  'cmd_change.c',
  'cmd_connection.c',
  'cmd_login.c',
  'cmd_multi.c',
  'cmd_read.c',
  'cmd_rename.c',
  'cmd_scan.c',
  'cmd_server.c',
  'cmd_set.c',
  'cmd_subscribe.c',
  'cmd_walk.c',
  'resp_access.c',
  'resp_bucket.c',
  'resp_call.c',
  'resp_commands.c',
  'resp_cursors.c',
  'resp_level.c',
  'resp_notify.c',
  'resp_port.c',
  'resp_session.c',
  'resp_task.c',
  'resp_txn.c',
  'resp_update.c',
)

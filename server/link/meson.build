# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'conn.c',
  'conn_ahead.c',
  'conn_input.c',
  'conn_memory.c',
  'conn_presence.c',
  'conn_set.c',
  'conn_socket.c',
  'flow.c',
  'outq.c',
  'pages.c',
  'peer.c',
  'peerq.c',
)

# SPDX-License-Identifier: Apache-2.0
client_sources += files(
  'cluster_clock.c',
  'defaults.c',
  'engine.c',
  'fork.c',
  'hedge.c',
  'long_poll.c',
  'order.c',
  'pick.c',
  'recheck.c',
  'request.c',
  'request_send.c',
  'roll_call.c',
  'route.c',
  'session.c',
  'work.c',
)

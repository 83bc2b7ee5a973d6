# SPDX-License-Identifier: Apache-2.0
client_sources += files(
  'congestion.c',
  'credentials.c',
  'link.c',
  'link_bypass.c',
  'link_cluster.c',
  'link_connect.c',
  'link_distance.c',
  'link_health.c',
  'link_lag.c',
  'link_receive.c',
  'link_renewal.c',
  'link_send.c',
  'link_survey.c',
  'loop.c',
  'snitch.c',
)

# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'checkup.c',
  'cmd_client.c',
  'cmd_doctor.c',
  'cmd_explain.c',
  'cmd_top.c',
  'cmd_trace.c',
  'doctor.c',
  'doctor_cluster.c',
  'doctor_drift.c',
  'doctor_limits.c',
  'doctor_node.c',
  'doctor_places.c',
  'explain.c',
  'screen.c',
)

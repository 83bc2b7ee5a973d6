# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'archive_health.c',
  'change.c',
  'change_start.c',
  'cmd_cluster.c',
  'cmd_health.c',
  'cmd_move.c',
  'cmd_status.c',
  'cmd_upgrade.c',
  'disk_forecast.c',
  'each_node.c',
  'own_setting.c',
  'repair_sum.c',
  'staged.c',
  'survey.c',
  'survey_health.c',
  'zones.c',
)

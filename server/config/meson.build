# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'join.c',
  'settings.c',
)
config_sources += files(
  'config.c',
  'config_check.c',
  'config_value.c',
  'config_yaml.c',
)

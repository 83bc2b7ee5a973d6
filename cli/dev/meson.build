# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'cmd_dev.c',
  'cmd_dev_change.c',
  'dev.c',
  'dev_node.c',
  'relay.c',
)

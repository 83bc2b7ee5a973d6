# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'cmd_setup.c',
  'folder.c',
  'host_list.c',
  'node_config.c',
  'pki.c',
  'regions.c',
  'site.c',
)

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
cli_sources += custom_target('deploy_script', input: 'deploy.sh', output: 'deploy_script.inc', capture: true,
  command: [find_program('/usr/bin/python3'), '-c', 'import sys; print(*open(sys.argv[1], "rb").read(), sep=",")', '@INPUT@'])

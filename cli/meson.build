# SPDX-License-Identifier: Apache-2.0
cli_sources = files(
  'cmd_ctx.c',
  'commands.c',
  'commands_find.c',
  'complete.c',
  'completion.c',
  'editor.c',
  'help.c',
  'history_file.c',
  'man.c',
  'run.c',
  'shell.c',
)
# Lowest first; tests/lint/layers.py says which may use which.
subdir('text')
subdir('ctl')
subdir('cluster')
subdir('data')
subdir('redis')
subdir('load')
subdir('dev')
subdir('setup')
subdir('restore')
subdir('admin')
subdir('objstore')
subdir('archive')
subdir('inspect')
subdir('bench')
subdir('verify')

# What can be tested without a cluster is a library; kvctl is that and main.
cli_lib = static_library('cli', cli_sources,
  include_directories: root_inc, dependencies: [base_dep, collection_dep, backup_dep, health_dep, client_dep, verify_dep, event_dep, jansson_dep, csv_dep, zlib_dep, smartcols_dep, yaml_tree_dep, edit_dep, hiredis_dep, openssl_dep, threads_dep, math_dep, archive_deps])
cli_dep = declare_dependency(link_with: cli_lib,
  dependencies: [base_dep, collection_dep, backup_dep, health_dep, client_dep, verify_dep, event_dep, jansson_dep, csv_dep, zlib_dep, smartcols_dep, yaml_tree_dep, edit_dep, hiredis_dep, openssl_dep, threads_dep, math_dep, archive_deps])

kvctl = executable('kvctl', 'main.c', dependencies: cli_dep, include_directories: root_inc, install: true)

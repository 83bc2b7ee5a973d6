# SPDX-License-Identifier: Apache-2.0
# A backup as files, which kvd writes and kvctl checks.
backup_lib = static_library('backup', 'backup_dir.c', 'backup_list.c', 'backup_parts.c', include_directories: root_inc,
  dependencies: base_dep)
backup_dep = declare_dependency(link_with: backup_lib, dependencies: base_dep)
